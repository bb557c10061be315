// Package rows reads a history's tables in the form that recovery compares, and fingerprints each row.
// A fork's fingerprints stand in for the common ancestor. They are stored, so what they cover must not change.
package rows

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/takes"
)

// Key is the fingerprint of one state of a row.
type Key [8]byte

// MaxPacked is how many bytes of keys fit in one log entry.
const MaxPacked = 480 << 10

// KeyOf fingerprints strings and numbers.
func KeyOf(parts ...any) Key {
	sum := sha256.New()
	for _, part := range parts {
		sum.Write(fmt.Appendf(nil, "%v\x00", part))
	}
	return Key(sum.Sum(nil))
}

// Keys is a set.
type Keys map[Key]bool

// Unpack reverses Pack.
func Unpack(packed []byte) Keys {
	keys := Keys{}
	for ; len(packed) >= len(Key{}); packed = packed[len(Key{}):] {
		keys[Key(packed)] = true
	}
	return keys
}

// Pack joins the keys, in no order.
func (keys Keys) Pack() (packed []byte) {
	for k := range keys {
		packed = append(packed, k[:]...)
	}
	return packed
}

// Work is what one person has.
type Work struct {
	User     cluster.User
	Account  people.Person // zero if there is none
	Removed  bool
	Docs     map[string]files.Doc
	Files    []files.File
	Binned   []files.File          // deleted takes, as they were
	Takes    map[string]takes.Take // by path
	Settings map[string]string
	Jobs     []jobs.Job // in the order of submission
	Shares   []sharing.Share
	Models   []catalogue.Model
}

// People holds everyone's work.
type People map[cluster.User]*Work

// Of returns a person's work, which may be empty.
func (all People) Of(u cluster.User) *Work {
	if all[u] == nil {
		all[u] = &Work{User: u, Docs: map[string]files.Doc{}, Takes: map[string]takes.Take{}, Settings: map[string]string{}}
	}
	return all[u]
}

// Read copies everyone's work.
func Read(m *state.Machine) People {
	all := People{}
	m.People(func(t *people.Table) {
		accounts := t.Snapshot()
		for _, p := range slices.Concat(accounts.Gone, accounts.Rows) {
			all.Of(p.Name).Account, all.Of(p.Name).Removed = p, t.Gone(p.Name)
		}
	})
	m.Takes(func(t *takes.Table, ft *files.Table) {
		for _, home := range ft.Snapshot().Homes {
			w := all.Of(home.User)
			for _, d := range home.Docs {
				if !d.Gone {
					w.Docs[d.Path] = d
				}
			}
			for _, s := range home.Settings {
				w.Settings[s.Key] = string(s.Value)
			}
			w.Files = slices.DeleteFunc(home.Files, func(f files.File) bool { return f.Made > 0 })
			ft.Binned(w.User, func(f *files.File) { w.Binned = append(w.Binned, *f) })
			ft.Results(w.User, func(f *files.File) { w.Takes[f.Place.Path()], _ = t.Take(w.User, f.Place.Path()) })
		}
	})
	m.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			all.Of(j.ID.User).Jobs = append(all.Of(j.ID.User).Jobs, *j)
			return true
		})
	})
	m.Sharing(func(t *sharing.Table, _ *files.Table) {
		for _, s := range t.Snapshot().Shares {
			all.Of(s.Owner).Shares = append(all.Of(s.Owner).Shares, s)
		}
	})
	for _, model := range m.Catalogue().Models() {
		if model.Owner != "" && model.Kept {
			all.Of(model.Owner).Models = append(all.Of(model.Owner).Models, model)
		}
	}
	for _, w := range all {
		slices.SortFunc(w.Jobs, func(a, b jobs.Job) int { return cmp.Compare(a.Seq, b.Seq) })
	}
	return all
}

var salvageFolder = regexp.MustCompile(`^(salvaged/[^/]+/)+`)

// FileKey stays the same when recovery moves a file. Frames that arrived together share one.
func (w *Work) FileKey(f files.File) Key {
	if f.Origin.Role == files.RoleFrame {
		return KeyOf("frames", w.User, f.Prompt, f.Origin.Series, f.Created)
	}
	return KeyOf("file", w.User, f.Place.Area, salvageFolder.ReplaceAllString(f.Place.Path(), ""), f.Ref, f.Created)
}

// DocKey changes with every save.
func (w *Work) DocKey(d files.Doc) Key {
	return KeyOf("document", w.User, d.Path, d.Revision(), d.Modified)
}

// JobKey changes when the job ends.
func (w *Work) JobKey(j jobs.Job) Key { return KeyOf("job", w.User, j.ID.Prompt, j.Ended) }

// CommentKey identifies a comment on one of the person's takes.
func (w *Work) CommentKey(c sharing.Comment) Key {
	return KeyOf("comment", w.User, c.Author.Name, c.At, c.Text)
}

// ModelKey identifies one upload of a model.
func (w *Work) ModelKey(m catalogue.Model) Key {
	return KeyOf("model", w.User, m.Folder, m.Name, m.SHA256, m.Wanted)
}

var clipID = regexp.MustCompile(`"id":"u?([0-9a-f]{16})"`)

// ClipKey identifies the use of a take or upload in the person's cuts.
func (w *Work) ClipKey(id string) Key { return KeyOf("clip", w.User, id) }

// ClipKeys returns the keys of the clips in a films document.
func (w *Work) ClipKeys(films []byte) Keys {
	keys := Keys{}
	for _, match := range clipID.FindAllSubmatch(films, -1) {
		keys[w.ClipKey(string(match[1]))] = true
	}
	return keys
}

// The kinds of Detail.
const (
	Setting   = "ComfyUI setting"
	Mark      = "star or rejection"
	Note      = "note"
	Placement = "take's shot"
	ShotTitle = "shot title"
)

// Detail is a value that has no row or time of its own.
type Detail struct {
	Kind, Value string
	Name        string     // the setting's key, or the take's path
	Take        takes.Take // unless it is a setting
	subject     Key
}

// Key fingerprints the detail as if it had a value.
func (d Detail) Key(value string) Key { return KeyOf(d.Kind, d.subject, value) }

// Details returns the person's settings, and the details of their takes even where those are blank.
func (w *Work) Details() (all []Detail) {
	for _, key := range slices.Sorted(maps.Keys(w.Settings)) {
		all = append(all, Detail{Kind: Setting, Value: w.Settings[key], Name: key, subject: KeyOf(w.User, key)})
	}
	for _, f := range w.Files {
		if name := f.Place.Path(); f.Place.Area == files.Output {
			t, file := w.Takes[name], w.FileKey(f)
			all = append(all, Detail{Mark, string(t.Mark), name, t, file}, Detail{Note, t.Note, name, t, file},
				Detail{Placement, t.Moved.Shot, name, t, file}, Detail{ShotTitle, t.ShotTitle, name, t, KeyOf(w.User, t.CurrentShot(), t.Model)})
		}
	}
	return all
}

// Contents returns a document's bytes. blobs may be nil, and a large document then has none.
func Contents(ctx context.Context, blobs blob.Store, d files.Doc) ([]byte, error) {
	if d.Ref == "" || blobs == nil {
		return d.Data, nil
	}
	f, err := blobs.Open(ctx, d.Ref)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(f)
	return raw, errors.Join(err, f.Close())
}

// Fingerprints returns the packed keys of every row, or nil if there are too many.
func Fingerprints(m *state.Machine, local blob.Store) []byte {
	keys := Keys{}
	for _, w := range Read(m) {
		films, _ := Contents(context.Background(), local, w.Docs[files.FilmsPath]) // Without it, every clip counts as new.
		maps.Copy(keys, w.ClipKeys(films))
		for _, d := range w.Docs {
			keys[w.DocKey(d)] = true
		}
		for _, f := range w.Files {
			keys[w.FileKey(f)] = true
		}
		for _, j := range w.Jobs {
			keys[w.JobKey(j)] = true
		}
		for _, model := range w.Models {
			keys[w.ModelKey(model)] = true
		}
		for _, s := range w.Shares {
			for _, c := range s.Comments {
				keys[w.CommentKey(c)] = true
			}
		}
		for _, d := range w.Details() {
			if d.Value != "" {
				keys[d.Key(d.Value)] = true
			}
		}
	}
	for id, f := range ReadFacts(m) {
		keys[id], keys[f.Key] = true, true
	}
	if packed := keys.Pack(); len(packed) <= MaxPacked {
		return packed
	}
	return nil
}
