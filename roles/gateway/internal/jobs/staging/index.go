package staging

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
)

// entry is a user's file and its workspace-relative path.
type entry struct {
	path string
	files.File
}

// index holds a user's files, sorted by path.
type index []entry

func newIndex(all []files.File) index {
	x := make(index, len(all))
	for i, f := range all {
		x[i] = entry{string(f.Place.Area) + "/" + f.Place.Path(), f}
	}
	slices.SortFunc(x, func(a, b entry) int { return strings.Compare(a.path, b.path) })
	return x
}

func (x index) search(p string) (int, bool) {
	return slices.BinarySearchFunc(x, p, func(e entry, p string) int { return strings.Compare(e.path, p) })
}

// file returns the file at p, or nothing.
func (x index) file(p string) index {
	i, ok := x.search(p)
	if !ok {
		return nil
	}
	return x[i : i+1]
}

func (x index) withPrefix(prefix string) index {
	from, _ := x.search(prefix)
	to, _ := x.search(prefix + "\xff") // sorts after all valid UTF-8
	return x[from:to]
}

// folder returns the files in p and its subfolders.
func (x index) folder(p string) index { return x.withPrefix(p + "/") }

func (x index) filter(keep func(entry) bool) (out index) {
	for _, e := range x {
		if keep(e) {
			out = append(out, e)
		}
	}
	return out
}

// fits reports whether the files are within MaxFiles and MaxInferredBytes.
func (x index) fits() bool { return len(x) <= MaxFiles && x.size() <= MaxInferredBytes }

func (x index) size() (bytes int64) {
	for _, e := range x {
		bytes += e.Size
	}
	return bytes
}
