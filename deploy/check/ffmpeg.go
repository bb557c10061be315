package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// newFFmpegVariable names the folder that holds ffmpeg and ffprobe, version 8 or later.
const newFFmpegVariable = "COMFYUME_NEW_FFMPEG"

// ffmpeg8Library is the major version of libavformat in ffmpeg 8. Unlike ffmpeg's own version, it is
// also a number in development builds.
const ffmpeg8Library = 62

var (
	libraryVersion = regexp.MustCompile(`(?m)^libavformat +(\d+)\.`)
	usesFFmpeg     = regexp.MustCompile(`roles/mediatest"|"ffmpeg"`)
	needsTag       = regexp.MustCompile(`(?m)^//go:build .*\b(e2e|browser|real|compat|emulated)\b`)
)

// newFFmpeg repeats the media tests, which the rest stage runs with the machine's own ffmpeg.
func newFFmpeg(j *job) error {
	dir := os.Getenv(newFFmpegVariable)
	if dir == "" {
		return fmt.Errorf("%w: new-ffmpeg, because %s doesn't name a folder with ffmpeg 8 or later", errNotRun, newFFmpegVariable)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	for _, name := range []string{"ffmpeg", "ffprobe"} {
		if program := filepath.Join(dir, name); !isFFmpeg8OrLater(program) {
			return fmt.Errorf("%w: new-ffmpeg, because %s is missing or older than version 8", errNotRun, program)
		}
	}
	tests, err := findMediaTests(".")
	if err != nil {
		return err
	}
	j = lessGC(j).with(shortBench, "PATH="+dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
	return j.namedTests("", tests, "-short", "-p", testsPerStage(), "-timeout", "20m")
}

func isFFmpeg8OrLater(program string) bool {
	text, err := output(program, "-version")
	match := libraryVersion.FindStringSubmatch(text)
	if err != nil || match == nil {
		return false
	}
	major, err := strconv.Atoi(match[1])
	return err == nil && major >= ffmpeg8Library
}

// findMediaTests lists the unit tests under roles whose files use ffmpeg or the mediatest package.
func findMediaTests(root string) ([]taggedTest, error) {
	var tests []taggedTest
	err := walkSources(root, "_test.go", func(name string, text []byte) {
		if !strings.HasPrefix(name, "roles/") || needsTag.Match(text) || !usesFFmpeg.Match(text) {
			return
		}
		for _, match := range testFunction.FindAllSubmatch(text, -1) {
			tests = append(tests, taggedTest{dir: path.Dir(name), name: string(match[1])})
		}
	})
	if err == nil && len(tests) == 0 {
		err = fmt.Errorf("no test under %s uses ffmpeg", filepath.Join(root, "roles"))
	}
	return tests, err
}
