package library

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/weights"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/library/download"
)

// file is one that ComfyUI would load by its name.
type file struct {
	catalogue.Copy
	Stamp  stamp
	Wrong  bool      // see Orders
	verify int64     // it is read again if this is neither 0 nor Verified
	broke  time.Time // when reading it failed behind its header

	denied    bool      // ComfyUI's user may not read it
	permitted time.Time // when that was last checked

	// These apply to a protected file.
	Inherited bool // its checksum came from the leader
	ordered   bool // the leader wants it read now
	released  bool // jobs need not wait for its checksum
}

// stamp is the same as long as nobody has written to a file, or put another in its place.
type stamp struct {
	Size, Modified int64
	Inode          uint64
}

func stampOf(info os.FileInfo) stamp {
	return stamp{info.Size(), info.ModTime().UnixNano(), info.Sys().(*syscall.Stat_t).Ino}
}

// byName has people's own first: they must not fall off the end of a long list.
func byName(a, b catalogue.Copy) int {
	return cmp.Or(cmp.Compare(b.Owner, a.Owner), cmp.Compare(a.Folder, b.Folder), cmp.Compare(a.Name, b.Name))
}

// walk calls found for each model file, in the order of the folders. It follows links, as ComfyUI does.
// It returns the bytes that unfinished downloads have reserved in protected folders.
func (l *Library) walk(found func(id catalogue.ID, at string, s stamp)) (reserved int64) {
	var into func(root, below string, above []os.FileInfo)
	into = func(root, below string, above []os.FileInfo) {
		entries, _ := os.ReadDir(filepath.Join(root, below)) // a share may come later
		for _, e := range entries {
			name := path.Join(below, e.Name())
			at := filepath.Join(root, name)
			switch info, err := os.Stat(at); {
			case err != nil || e.Name()[0] == '.' || workflow.IsV1Folder(name) || slices.ContainsFunc(above, func(o os.FileInfo) bool { return os.SameFile(o, info) }):
			case info.IsDir():
				into(root, name, append(above, info))
			case strings.HasSuffix(at, download.Ending):
				download.Abandon(strings.TrimSuffix(at, download.Ending), 7*24*time.Hour)
				if _, err := os.Stat(at + ".map"); err == nil && l.protects(at) { // Other programs' .part files have none.
					reserved += info.Size()
				}
			case ownerArchived(l.cfg.Rooms, name): // It is no longer reported, so the leader cannot have it removed.
				_ = os.Remove(at) // The next scan tries again.
			case info.Mode().IsRegular() && info.Size() <= catalogue.MaxSize:
				if id, ok := l.idOf(name); ok {
					found(id, l.migrateEmbedding(id, at), stampOf(info))
				}
			}
		}
	}
	for _, dir := range workflow.ModelRoots(l.cfg.Dirs) {
		into(dir, "", nil)
	}
	return reserved
}

// migrateEmbedding renames a user's embedding that an earlier release stored under its plain name,
// where anyone's prompt could find it. It returns the file's path.
func (l *Library) migrateEmbedding(id catalogue.ID, at string) string {
	if id.Owner == "" || id.Folder != private.EmbeddingsFolder || filepath.Base(at) != id.Name {
		return at
	}
	stored := filepath.Join(filepath.Dir(at), private.StoredName(l.cfg.Rooms.Saved(id.Owner), id.Folder, id.Name))
	if err := os.Rename(at, stored); err != nil {
		l.cfg.Logger.Warn("could not make a participant's embedding private", "user", id.Owner, "err", err)
		return at
	}
	return stored
}

func (l *Library) idOf(below string) (id catalogue.ID, ok bool) {
	kind, name, _ := strings.Cut(below, "/")
	id.Folder, id.Name = workflow.ModelKind(kind), name
	if owner, own, ok := l.cfg.Rooms.Whose(name); ok {
		id.Owner, id.Name = owner, own
	}
	return id, id.Check() == nil && !private.Named(id.Name) // else another machine's, on a share
}

// scan brings files up to date.
func (l *Library) scan() {
	l.looking.Lock()
	defer l.looking.Unlock()
	now, seen := map[string]*file{}, map[catalogue.ID]bool{}
	volume := l.measureVolume()
	volume.Spare += l.walk(func(id catalogue.ID, at string, s stamp) {
		if seen[id] {
			return // ComfyUI takes the first
		}
		l.mu.Lock()
		f := cmp.Or(l.files[at], l.away[at])
		known := f != nil && f.ID == id && f.Stamp == s && (f.Trouble != catalogue.Unreadable || time.Since(f.broke) < 10*time.Minute)
		l.mu.Unlock()
		if !known {
			f = &file{Copy: catalogue.Copy{ID: id, Size: s.Size, Trouble: look(at, s.Size)}, Stamp: s}
		}
		l.checkPermissions(at, f, false)
		now[at], seen[id] = f, true
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	for at, was := range l.files {
		if now[at] == nil && len(l.away) < 10*catalogue.MaxCopies {
			l.away[at] = was
		}
	}
	l.changed = l.changed || len(now) != len(l.files)
	for at, f := range now {
		l.enter(at, f)
	}
	l.files, l.volume = now, volume
}

// enter notes a file. The lock is held.
func (l *Library) enter(at string, f *file) {
	if f.Protected = f.Owner == "" && l.protects(at); f.Protected {
		f.Modified = modified(f.Stamp)
	}
	was := cmp.Or(l.files[at], l.away[at])
	// ComfyUI goes on using weights that it has loaded, whatever becomes of their file.
	stale := was != nil && was.Stamp != f.Stamp && (was.Trouble == "" || was.Trouble == catalogue.Rotten)
	l.stale = l.stale || stale
	l.changed = l.changed || stale || l.files[at] == nil || was.Trouble != f.Trouble
	l.files[at] = f
	delete(l.away, at)
}

func look(at string, size int64) catalogue.Trouble {
	f, err := os.Open(at)
	if err != nil {
		return catalogue.Unreadable
	}
	defer f.Close()
	return weights.Check(at, f, size)
}

// remove deletes the files that were reported under these names, unless they have changed since. A file of the
// same name in a later folder is reported next, and the leader decides again.
func (l *Library) remove(ids []catalogue.ID, reported map[string]*file) {
	if len(ids) == 0 {
		return
	}
	for at, f := range reported {
		if !slices.Contains(ids, f.ID) {
			continue
		}
		if info, err := os.Stat(at); err == nil && stampOf(info) == f.Stamp && os.Remove(at) == nil { // else the catalogue goes on showing it
			l.cfg.Logger.Info("model removed", "model", f.String())
		}
	}
	l.scan()
}

func (l *Library) recall() {
	l.files, l.away = map[string]*file{}, map[string]*file{}
	var known map[string]*file
	if raw, err := os.ReadFile(l.cfg.Memory); err == nil && json.Unmarshal(raw, &known) == nil { // else all is read again
		maps.Copy(l.away, known)
	}
}

func (l *Library) remember() {
	l.mu.Lock()
	if !l.dirty {
		l.mu.Unlock()
		return
	}
	all := maps.Clone(l.away)
	maps.Copy(all, l.files)
	raw, err := json.Marshal(all)
	l.dirty = false
	l.mu.Unlock()
	if err == nil {
		err = folder.Write(l.cfg.Memory, raw)
	}
	if err != nil {
		l.cfg.Logger.Warn("could not save model checksums; they will be recalculated after a restart", "err", err)
	}
}
