package sandbox

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Access limits the files that a program and its children can open. It is enforced with Landlock,
// so it may only be set where CheckLandlock returns nil.
//
// Everything outside the hidden folders stays readable, because GPU drivers, compilers and Python
// environments are installed in too many places to list. Ordinary file permissions still apply.
type Access struct {
	Hidden []string // folders that can be neither listed nor read, except for what Read and Write name
	Read   []string // readable even inside a hidden folder; hidden folders inside them stay hidden
	Write  []string // folders in which anything may be created, changed and removed
}

// readable returns the files and folders that together cover everything a program may read.
// Landlock can only grant whole trees, so a folder that contains a hidden one is replaced by its
// other entries. Entries that are added to such a folder later are not readable.
func (a *Access) readable() []string {
	hidden := resolveAll(a.Hidden)
	var granted []string
	var grant func(path string)
	grant = func(path string) {
		if slices.Contains(hidden, path) {
			return
		}
		if !slices.ContainsFunc(hidden, func(h string) bool { return isInside(h, path) }) {
			granted = append(granted, path)
			return
		}
		entries, _ := os.ReadDir(path) // A folder that the agent cannot list stays closed.
		for _, entry := range entries {
			if entry.Type()&os.ModeSymlink == 0 { // Landlock judges a link by its target.
				grant(filepath.Join(path, entry.Name()))
			}
		}
	}
	for _, path := range resolveAll(append([]string{"/"}, a.Read...)) {
		grant(path)
	}
	slices.Sort(granted)
	return slices.Compact(granted)
}

// resolveAll follows the symbolic links in paths and drops the paths that do not exist.
func resolveAll(paths []string) []string {
	var resolved []string
	for _, path := range paths {
		if target, err := filepath.EvalSymlinks(path); err == nil && filepath.IsAbs(target) {
			resolved = append(resolved, target)
		}
	}
	return resolved
}

func isInside(path, dir string) bool {
	return strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
