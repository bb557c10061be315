package library

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/library/download"
)

// Files on the shared volume or in v1's layout are protected: they outlive this machine, and may be
// the owner's originals. The leader remembers their checksums, and says when to read or replace one.

// protects reports whether a path is in a protected folder.
func (l *Library) protects(at string) bool {
	return slices.ContainsFunc(workflow.ModelRoots(l.cfg.Dirs), func(root string) bool {
		return (root == l.cfg.Volume || filepath.Base(root) == workflow.V1SharedModels) && strings.HasPrefix(at, root+"/")
	})
}

// modified is never 0, which means "no file" in Fetch.Replace.
func modified(s stamp) int64 { return cmp.Or(s.Modified, 1) }

// mayReplace reports whether a download may take the place of whatever is at a path now.
func (l *Library) mayReplace(o Fetch, at string) bool {
	info, err := os.Stat(at)
	return err != nil || o.ID.Owner != "" || !l.protects(at) || modified(stampOf(info)) == o.Replace
}

// partName returns the name to download under, avoiding another program's unfinished file.
func partName(at string) string {
	part, err := os.Lstat(at + download.Ending)
	if _, unmapped := os.Lstat(at + download.Ending + ".map"); err == nil && part.Size() > 0 && unmapped != nil {
		return at + ".comfyume"
	}
	return at
}

// measureVolume returns the zero value unless the shared volume is mounted.
func (l *Library) measureVolume() (v catalogue.Volume) {
	if l.cfg.Volume != "" && !l.cfg.Unavailable() {
		v.Capacity, v.Spare = folder.Space(l.cfg.Volume)
	}
	return v
}

// followChecks applies the orders for a protected file that has been reported. The lock is held.
func (l *Library) followChecks(f *file, o Orders) {
	wasUsable := f.usable()
	if i := slices.IndexFunc(o.Known, f.SameFile); i >= 0 && f.SHA256 == "" && f.Trouble == "" {
		f.SHA256, f.Verified, f.Inherited, l.dirty = o.Known[i].SHA256, o.Known[i].Verified, true, true
		signal(l.news)
	}
	f.ordered = slices.ContainsFunc(o.Verify, func(c catalogue.Copy) bool { return c.ID == f.ID })
	f.released = !slices.Contains(o.Withhold, f.ID)
	l.changed = l.changed || f.usable() != wasUsable
}

// usable reports whether jobs may load the file.
func (f *file) usable() bool {
	return f.Trouble == "" && !f.Wrong && !f.denied && (!f.Protected || f.released)
}

// linkOriginal gives a protected file a second name, in place of a copy. It reports whether it did.
func (l *Library) linkOriginal(o Fetch, places []string) (bool, error) {
	original := ""
	l.mu.Lock()
	for at, f := range l.files {
		if f.Protected && f.Trouble == "" && f.SHA256 != "" && f.SHA256 == o.SHA256 && o.ID.Owner == "" {
			original = at
		}
	}
	l.mu.Unlock()
	if original == "" {
		return false, nil
	}
	original, err := filepath.EvalSymlinks(original)
	if err != nil {
		return false, err
	}
	for _, at := range places {
		link := filepath.Join(filepath.Dir(at), ".link-"+rand.Text())
		// A hard link survives the removal of the first name, but can't cross disks.
		if os.Link(original, link) == nil || os.Symlink(original, link) == nil {
			err := l.install(o, at, func(at string) error { return os.Rename(link, at) })
			_ = os.Remove(link) // It only remains after a failure.
			return true, err
		}
	}
	return false, catalogue.Unwritable
}

// makeRoom empties a truncated file that the instructor is replacing, if only that lets the new one
// fit. Its name and time stay, so that an interrupted download resumes without asking again.
func (l *Library) makeRoom(ctx context.Context, o Fetch, at string) error {
	old, err := os.Lstat(at)
	if err != nil || modified(stampOf(old)) != o.Replace || !old.Mode().IsRegular() || old.Sys().(*syscall.Stat_t).Nlink > 1 ||
		look(at, old.Size()) != catalogue.CutOff || !folder.HasRoom(at, o.Size-old.Size()) {
		return catalogue.DiskFull
	}
	ctx, cancel := context.WithTimeout(ctx, restAfter)
	defer cancel()
	body, _, err := l.source(o)(ctx, 0, 1) // The file stays unless its source is answering.
	if err != nil {
		return err
	}
	_ = body.Close()
	return errors.Join(os.Truncate(at, 0), os.Chtimes(at, old.ModTime(), old.ModTime()))
}
