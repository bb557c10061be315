package workspace

import (
	"errors"
	"io/fs"
	"os"
	"slices"
)

// ErrRemounted means that ComfyUI has to be restarted to read a model folder. A Landlock rule belongs
// to the folder that existed at the start, not to a volume that is mounted in its place later.
var ErrRemounted = errors.New("a model folder has been mounted or replaced since ComfyUI started")

// identify returns what is at each path now, or nil where there is nothing.
func identify(dirs []string) []fs.FileInfo {
	found := make([]fs.FileInfo, len(dirs))
	for i, dir := range dirs {
		if info, err := os.Stat(dir); err == nil {
			found[i] = info
		}
	}
	return found
}

// checkMounts returns ErrRemounted if a model folder is not the one that Landlock was told about.
func (r *run) checkMounts() error {
	unchanged := func(before, now fs.FileInfo) bool { return now == nil || before != nil && os.SameFile(before, now) }
	if r.Landlock && !slices.EqualFunc(r.modelDirs, identify(r.ModelDirs), unchanged) {
		return ErrRemounted
	}
	return nil
}
