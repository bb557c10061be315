package library

import (
	"cmp"
	"slices"
)

// Location is where a model file is on this machine.
type Location struct {
	Path string
	Size int64
}

// Locate returns the usable files of a model, named as in jobs; unless the name is qualified, several folders can
// have one. It only looks the name up among the files of the last scan, so any name is safe.
func (l *Library) Locate(name string) (found []Location) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at, f := range l.files {
		if f.Trouble == "" && !f.denied && f.Matches(name) {
			found = append(found, Location{at, f.Size})
		}
	}
	slices.SortFunc(found, func(a, b Location) int { return cmp.Compare(a.Path, b.Path) })
	return found
}

// HasRead reports whether the library has downloaded or hashed a file, which may have left it cached.
func (l *Library) HasRead(at Location) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.files[at.Path]
	return f != nil && f.SHA256 != "" && !f.Inherited
}
