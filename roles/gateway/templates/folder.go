package templates

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/written"
)

// folder is a folder of workflows as it was at a look. It does not change.
type folder struct {
	dir   string
	files map[string]file
	over  int // files that were left out: there are too many
	// duplicates were left out because another file differs only in the case of its extension.
	duplicates []string
}

// file is one of them.
type file struct {
	size  int64
	mod   time.Time
	since time.Time // when it was first seen so
	good  *Template // what was read of it last that can be used, nil = nothing yet
	wrong error     // why what stands there now cannot
}

// settled is how long a file must have been left alone to be done: one that is being
// written is not complained about, and the clocks of file systems are coarse.
const settled = 3 * time.Second

// look is the folder dir as it is now, of which f was seen before. What has not changed is
// not read again; a file that cannot be used leaves what stood under its name. An error is
// that of the folder: nothing is known of it then.
func (f folder) look(dir string, now time.Time) (folder, error) {
	next := folder{dir: dir, files: map[string]file{}}
	if dir == "" {
		return next, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return next, err
	}
	for _, e := range entries {
		extension := filepath.Ext(e.Name())
		if !strings.EqualFold(extension, ".json") || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		name := strings.TrimSuffix(e.Name(), extension) + ".json" // ComfyUI lists only this spelling
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		switch {
		case err != nil || !info.Mode().IsRegular():
			continue // it has just gone, or is a folder
		case name != e.Name() && (has(entries, name) || !next.files[name].since.IsZero()):
			next.duplicates = append(next.duplicates, e.Name())
			continue
		case len(next.files) >= classroom.MaxTemplates:
			next.over++
			continue
		}
		one := file{since: now}
		if f.dir == dir {
			one = f.files[name]
		}
		if !info.ModTime().Equal(one.mod) || info.Size() != one.size {
			one.size, one.mod, one.since = info.Size(), info.ModTime(), now
		}
		if now.Sub(one.since) <= 2*settled {
			one.read(name, path)
		}
		next.files[name] = one
	}
	return next, nil
}

func has(entries []os.DirEntry, name string) bool {
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == name })
}

// read takes the file as it is now.
func (f *file) read(name, path string) {
	raw, err := readFile(path)
	if err == nil && f.good != nil && bytes.Equal(raw, f.good.source) {
		f.wrong = nil
		return
	}
	var t *Template
	if err == nil {
		t, err = newTemplate(name, raw, f.mod)
	}
	if f.wrong = err; err == nil {
		f.good = t
	}
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, classroom.MaxTemplate+1))
	if len(raw) > classroom.MaxTemplate {
		return nil, fmt.Errorf("the file is larger than %d MB", classroom.MaxTemplate>>20)
	}
	if err != nil {
		return nil, err
	}
	text, err := written.Text(raw)
	if err != nil {
		return nil, errors.New(cluster.MessageOf(err))
	}
	return []byte(text), nil
}

// good are the templates that can be used, by the names of their files.
func (f folder) good() map[string]*Template {
	out := map[string]*Template{}
	for name, one := range f.files {
		if one.good != nil {
			out[name] = one.good
		}
	}
	return out
}

// wrong names the files that cannot be used or open incorrectly, and why. It skips those being written.
func (f folder) wrong(now time.Time) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(f.files)) {
		switch one := f.files[name]; {
		case now.Sub(one.since) < settled:
		case one.wrong != nil:
			out = append(out, fmt.Sprintf("%s: %v", cluster.Plain(name, 100), one.wrong))
		case one.good != nil && len(one.good.problems) > 0:
			out = append(out, fmt.Sprintf("%s opens with values in the wrong fields: %s. Open it, correct that node's fields and export it again",
				cluster.Plain(name, 100), cluster.Plain(one.good.problems[0], 300)))
		}
	}
	for _, name := range f.duplicates {
		out = append(out, cluster.Plain(name, 100)+" was skipped because another template has the same name. Rename or remove one of them")
	}
	if f.over > 0 {
		out = append(out, fmt.Sprintf("%s skipped, because a templates folder can contain at most %d workflows", english.Plural(f.over, "file", ""), classroom.MaxTemplates))
	}
	return out
}
