package parcel

import (
	"path"
	"strconv"
	"strings"
)

// PortablePaths returns, for each of the paths, one that Windows, macOS and Linux can all write
// without overwriting another. Call it before writing anything that refers to the files.
//
// A valid name is kept unless an earlier path has the same one; it is never given up for a name
// that had to be changed. Folders that differ only in case keep their spellings, and their
// contents get distinct names, since some systems merge them.
func PortablePaths(paths []string) []string {
	split := make([][]string, len(paths))
	for i, p := range paths {
		split[i] = strings.Split(p, "/")
	}
	renameLevel(split, 0)
	out := make([]string, len(paths))
	for i, parts := range split {
		out[i] = strings.Join(parts, "/")
	}
	return out
}

// entry is a file or subfolder of one folder.
type entry struct {
	name   string
	folder bool
	paths  [][]string // that lead to it or through it
}

// renameLevel rewrites paths, which share a folder, from their component at depth on.
func renameLevel(paths [][]string, depth int) {
	var entries []*entry
	folders := map[string]*entry{}
	for _, parts := range paths {
		e := &entry{name: parts[depth], folder: depth < len(parts)-1}
		if e.folder {
			key := Fold(e.name)
			if same := folders[key]; same != nil {
				same.paths = append(same.paths, parts)
				continue
			}
			folders[key] = e
		}
		e.paths = [][]string{parts}
		entries = append(entries, e)
	}

	taken := map[string]bool{}
	var renamed []*entry
	for _, e := range entries {
		if key := Fold(e.name); e.valid(depth) && !taken[key] {
			taken[key] = true
		} else {
			renamed = append(renamed, e)
		}
	}
	copies := map[string]int{} // the last number tried for a name
	for _, e := range renamed {
		base := Name(e.name)
		name, key := base, Fold(base)
		for taken[Fold(name)] {
			copies[key] = max(copies[key], 1) + 1
			name = numbered(base, copies[key], e.folder)
		}
		taken[Fold(name)] = true
		for _, parts := range e.paths {
			parts[depth] = name
		}
	}
	for _, e := range entries {
		if e.folder {
			renameLevel(e.paths, depth+1)
		}
	}
}

// valid reports whether every spelling of the entry's name can be kept.
func (e *entry) valid(depth int) bool {
	for i, parts := range e.paths {
		if (i == 0 || parts[depth] != e.name) && Name(parts[depth]) != parts[depth] {
			return false
		}
	}
	return true
}

// numbered returns "name (n).ext".
func numbered(name string, n int, folder bool) string {
	ext := path.Ext(name)
	if folder || ext == name {
		ext = ""
	}
	return strings.TrimSuffix(name, ext) + " (" + strconv.Itoa(n) + ")" + ext
}
