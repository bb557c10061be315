package install

import (
	"bytes"
	_ "embed" // startup.py
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
)

//go:embed startup.py
var startupSource string

const startupModule = "comfyume_startup"

// writeStartup makes a Python with the given site-packages folder run startup.py before anything else.
func writeStartup(sitePackages string, packs []operations.Pin, usesEXR bool) error {
	var names []string
	for _, p := range packs {
		names = append(names, strconv.Quote(p.Name))
	}
	exr := "False"
	if usesEXR {
		exr = "True"
	}
	files := map[string]string{
		startupModule + ".py":          fmt.Sprintf("%s\n\ninstall([%s], %s)\n", startupSource, strings.Join(names, ", "), exr),
		"00_" + startupModule + ".pth": "import " + startupModule + "\n",
	}
	for name, text := range files {
		path := filepath.Join(sitePackages, name)
		// A library's file of the same name would be a hard link into uv's cache.
		if err := errors.Join(os.RemoveAll(path), os.WriteFile(path, []byte(text), 0o644), os.Chmod(path, 0o644)); err != nil {
			return err
		}
	}
	return nil
}

// mentionsEXR reports whether a pack in dir expects OpenCV's EXR codec, which is off by default.
func mentionsEXR(dir string) (found bool, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || found || !d.Type().IsRegular() || filepath.Ext(path) != ".py" {
			return err
		}
		source, err := os.ReadFile(path)
		found = bytes.Contains(source, []byte("OPENCV_IO_ENABLE_OPENEXR"))
		return err
	})
	return found, err
}

// ImportLog is the output of one ComfyUI run in an environment, divided among the packs.
type ImportLog struct {
	// Interrupted is the pack that was still being imported when the output ended, if any.
	Interrupted string
	// TimedOut means that the interrupted import reached its time limit.
	TimedOut bool
	// Failed are the packs whose import raised an exception.
	Failed []string

	sections map[string][]string
}

var (
	importEvent = regexp.MustCompile(`^\[comfyume\] node pack (\S+): (loading|loaded|failed|continuing)$`)
	// ComfyUI's last line about a pack that raised an exception or has no nodes.
	importError = regexp.MustCompile(`(?:Cannot import|Skip) .*?([^/]+) module for custom nodes`)
	// The first line of a stack dump by Python's faulthandler.
	dumpHeader = regexp.MustCompile(`^(Fatal Python error: |Timeout \(\d+:)`)
	// Lines of a traceback that only take up room.
	noise = regexp.MustCompile(`^\s*[~^]*$|File "<frozen |` + startupModule + `\.py|super\(\)\.exec_module|^Extension modules: |^\[comfyume\] `)
	// The folders above a pack or a library, which would push the file's name off the line.
	parentFolders = regexp.MustCompile(`File "/[^"]*/(custom_nodes|site-packages)/`)
)

// ParseImportLog reads the lines that startup.py adds to ComfyUI's output.
func ParseImportLog(output string) ImportLog {
	log := ImportLog{sections: map[string][]string{}}
	current := ""
	for line := range strings.SplitSeq(output, "\n") {
		event := importEvent.FindStringSubmatch(line)
		switch {
		case event != nil && event[2] == "loading":
			current, log.Interrupted, log.TimedOut = event[1], event[1], false
			delete(log.sections, current) // the output of its prestartup script
		case event != nil:
			current, log.Interrupted, log.TimedOut = event[1], "", false
			if event[2] == "failed" {
				log.Failed = append(log.Failed, current)
			}
		case strings.Contains(line, "times for custom nodes:"):
			current = ""
		default:
			log.sections[current] = append(log.sections[current], line)
			if m := importError.FindStringSubmatch(line); m != nil && log.Interrupted == "" {
				section := log.sections[current] // under "" if the pack's first line is no longer in the log
				delete(log.sections, current)
				log.sections[m[1]], current = section, ""
			}
			if strings.HasPrefix(line, "Timeout (") && log.Interrupted != "" {
				log.TimedOut = true
			}
		}
	}
	return log
}

// Traceback returns the most useful lines, at most limit, that were printed while a pack was imported.
func (l ImportLog) Traceback(pack string, limit int) []string {
	lines := l.sections[pack]
	if at := slices.IndexFunc(lines, dumpHeader.MatchString); at >= 0 {
		dump := shorten(append([]string{lines[at]}, importingThread(lines[at+1:])...))
		return dump[:min(len(dump), limit)] // a dump has the most recent call first
	}
	lines = shorten(lines)
	return lines[max(0, len(lines)-limit):]
}

// importingThread returns the frames of a stack dump that belong to the pack's import.
func importingThread(dump []string) []string {
	start := 0
	for i, line := range dump {
		if strings.HasSuffix(line, "(most recent call first):") {
			start = i
		} else if strings.Contains(line, startupModule+".py") {
			return dump[start:i]
		}
	}
	return dump
}

func shorten(lines []string) (out []string) {
	for _, line := range lines {
		if !noise.MatchString(line) {
			out = append(out, parentFolders.ReplaceAllString(line, `File "`))
		}
	}
	return out
}
