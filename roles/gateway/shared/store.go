// Package shared serves takes that participants share, to the desk and to the dashboard. Who may see
// what is decided by cluster/sharing. A share reveals its title, its owner and its media, and nothing else
// of the take: no file or shot name, prompt, seed or note.
package shared

import (
	"cmp"
	"context"
	"strconv"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/scrub"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// Tables are this server's copy of the rows.
type Tables interface {
	Sharing(func(*sharing.Table, *files.Table))
	People(func(*people.Table))
}

// Blobs opens stored content.
type Blobs interface {
	Open(context.Context, blob.Ref) (blob.File, error)
}

// Store reads shares for any viewer. It is safe for concurrent use.
type Store struct {
	tables    Tables
	blobs     Blobs
	staffName func(actor string) string

	plans *cache.Cache[cluster.Ref, *scrub.Plan] // nil for a file that cannot be cleaned
	clips *clipinfo.Cache
	index index
}

// maxCacheBytes bounds the plans of a Store.
const maxCacheBytes = 4 << 20

// NewStore makes a Store. staffName says how participants know a member of staff; nil keeps the actor's name.
func NewStore(tables Tables, blobs Blobs, staffName func(actor string) string) *Store {
	if staffName == nil {
		staffName = func(actor string) string { return actor }
	}
	s := &Store{tables: tables, blobs: blobs, staffName: staffName, plans: cache.New[cluster.Ref, *scrub.Plan](maxCacheBytes)}
	s.clips = clipinfo.New(s.open)
	s.index.versions = map[viewer]versions{}
	return s
}

// ParseID reads the ID of a share or a comment. Anything else gives 0, which nothing has.
func ParseID(text string) int64 {
	id, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return id
}

func formatID(id int64) string { return strconv.FormatInt(id, 10) }

// View is a share as pages get it. It has the fields of a take that the player needs.
type View struct {
	ID    string `json:"id"`
	Route string `json:"route,omitempty"` // of its media, relative to the desk's pages
	File  struct {
		Name string `json:"filename"` // made from the owner's name and the title
	} `json:"file"`
	Kind   string `json:"kind"`
	Size   int64  `json:"size"`
	At     int64  `json:"at"` // when it was shared
	Poster bool   `json:"poster,omitempty"`
	Proxy  bool   `json:"proxy,omitempty"`
	Millis int64  `json:"length_ms,omitempty"`
	Frames int64  `json:"frames,omitempty"` // of the image sequence whose first frame this is

	Title     string       `json:"title"`
	Owner     cluster.User `json:"owner"`
	OwnerName string       `json:"owner_name"`
	Group     string       `json:"shot_id"` // the player shows one owner's shares together
	To        Audience     `json:"to"`
	Workflow  bool         `json:"workflow"`
	Comments  int          `json:"comments"`

	// For the owner only.
	Mine   bool     `json:"mine,omitempty"`
	Take   string   `json:"take,omitempty"`
	Unread int      `json:"unread,omitempty"`
	Latest *Comment `json:"latest,omitempty"` // the newest unread comment

	AllowUncleaned bool `json:"allow_uncleaned,omitempty"` // for the owner only; see sharing.Share

	KeysRemoved bool `json:"keys_removed,omitempty"` // from the workflow; set only in the response to Share
}

// Audience is who a take is shared with. Only the owner sees the list of people.
type Audience struct {
	Instructor bool           `json:"instructor"`
	Class      bool           `json:"class"`
	People     []cluster.User `json:"people,omitempty"`
}

// entry is a share, with only the comments that its viewer may read, and the current row of its file.
type entry struct {
	sharing.Share
	file   files.File
	viewer sharing.Person
}

// withFile reports false while the take is in the bin.
func withFile(share *sharing.Share, ft *files.Table, viewer sharing.Person) (entry, bool) {
	f, ok := ft.File(share.Owner, share.File.Place)
	return entry{*share, f, viewer}, ok && f.Ref == share.File.Ref
}

func (s *Store) find(viewer sharing.Person, id int64) (e entry, err error) {
	err = sharing.ErrNotShared
	s.tables.Sharing(func(t *sharing.Table, ft *files.Table) {
		if share, visible := t.Share(id, viewer); visible {
			if found, ok := withFile(&share, ft, viewer); ok {
				e, err = found, nil
			}
		}
	})
	return e, err
}

func (s *Store) entries(viewer sharing.Person) (out []entry) {
	s.tables.Sharing(func(t *sharing.Table, ft *files.Table) {
		for _, share := range t.Shares(viewer) {
			if e, ok := withFile(&share, ft, viewer); ok {
				out = append(out, e)
			}
		}
	})
	return out
}

// Views returns the shares that viewer may see, newest first.
func (s *Store) Views(viewer sharing.Person) []View { return s.List(viewer, "").Shares }

// Playlist returns the shares to screen, in order, as staff see them.
func (s *Store) Playlist() []View {
	var ids []int64
	s.tables.Sharing(func(t *sharing.Table, _ *files.Table) { ids = t.Playlist() })
	out := []View{}
	for _, id := range ids {
		if e, err := s.find(sharing.Staff(""), id); err == nil {
			out = append(out, s.view(&e))
		}
	}
	return out
}

func (s *Store) view(e *entry) View {
	e.file = s.withoutLostProxies(e.file)
	v := View{
		ID: formatID(e.ID), Kind: takes.KindOfFile(&e.file), Size: e.file.Size, At: e.At, Frames: e.Frames,
		Poster: e.file.Proxies.Poster != "", Proxy: e.file.Proxies.Proxy != "", Millis: e.file.Proxies.Millis,
		Title: e.Title, Owner: e.Owner, OwnerName: s.name(sharing.Participant(e.Owner)), Group: "shared-" + string(e.Owner),
		To: Audience{Instructor: e.To.Instructor, Class: e.To.Class}, Workflow: e.Workflow, Comments: len(e.Comments),
	}
	_, ext := e.content(Original)
	v.File.Name = s.fileName(e, ext)
	if e.OwnedBy(e.viewer) {
		unread := e.Unread()
		v.Mine, v.Take, v.To.People, v.Unread = true, e.Take, e.To.People, len(unread)
		v.AllowUncleaned = e.AllowUncleaned
		if len(unread) > 0 {
			latest := s.comment(e, &unread[len(unread)-1])
			v.Latest = &latest
		}
	}
	return v
}

// name returns a person's display name.
func (s *Store) name(p sharing.Person) string {
	if p.Staff {
		name := s.staffName(p.Name)
		first, size := utf8.DecodeRuneInString(name)
		return string(unicode.ToUpper(first)) + name[size:]
	}
	if p.Archived {
		return p.Name
	}
	var person people.Person
	s.tables.People(func(t *people.Table) { person, _ = t.Person(cluster.User(p.Name)) })
	return cmp.Or(person.Title, p.Name)
}
