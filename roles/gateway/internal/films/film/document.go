// Package film stores each participant's films and named references. A film has a title, a format, shots,
// a cut and earlier versions.
//
// A participant's films are one of their documents, so any edit is one conditional write, and they are replicated,
// backed up and archived with workflows. Takes don't depend on it: a shot that it doesn't list is in the film last opened.
package film

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
)

// FirstID is the ID of the film that every participant starts with, which holds their work from earlier releases.
const FirstID = "first"

// DefaultTitle names the cut of an untitled film.
const DefaultTitle = "My cut"

var validID = regexp.MustCompile(`^[a-z0-9]{1,16}$`)

const renderedCuts = "rendered-cuts"

// RendersShot returns the key of the shot that holds a film's renders. No film lists it.
func RendersShot(filmID string) string {
	return strings.TrimSuffix(renderedCuts+"-"+filmID, "-"+FirstID)
}

// Limits of a film.
const (
	MaxRequest = 128 << 10 // bytes

	maxDocument   = 4 << 20 // bytes, for all of a person's films
	maxFilms      = 20
	maxDeleted    = 10   // films that can be restored
	maxShots      = 500  // beyond this, a shot list is refused
	maxPrompt     = 8000 // bytes
	maxTitle      = 200  // bytes
	maxReferences = 50
	maxRestored   = 10 // copies that are read
)

// Film is one of a participant's films.
type Film struct {
	ID    string `json:"id"`
	Title string `json:"title,omitempty"`
	Format
	Shots   []Shot          `json:"shots"`
	Cut     json.RawMessage `json:"cut,omitempty"`     // see package cut; nil until it is edited
	Deleted int64           `json:"deleted,omitempty"` // when, in milliseconds since 1970

	in *collection
}

// Format is a film's shape and frame rate.
type Format struct {
	Shape string `json:"shape,omitempty"` // see course.CheckFormat
	FPS   int    `json:"fps,omitempty"`
	// FormatSince is when the film was begun or its format last changed, in milliseconds since 1970.
	FormatSince int64 `json:"format_since,omitempty"`
	// OwnCutFormat lets a cut from an earlier release keep its own rate and size, until a format is chosen.
	OwnCutFormat bool `json:"own_cut_format,omitempty"`
}

// or fills in an incomplete or invalid format.
func (f Format) or(other Format) Format {
	if course.CheckFormat(f.Shape, f.FPS) != nil {
		f.Shape, f.FPS = "", 0
	}
	f.Shape, f.FPS = cmp.Or(f.Shape, other.Shape), cmp.Or(f.FPS, other.FPS)
	return f
}

// Shot is a shot's place in the film.
type Shot struct {
	ID string `json:"id"` // see package shots
	// Title is saved only for a shot that was added to the film, which then exists without takes.
	Title      string `json:"title,omitempty"`
	FromPrompt bool   `json:"title_is_prompt,omitempty"`
	Prompt     string `json:"prompt,omitempty"`
	Aside      bool   `json:"aside,omitempty"`
	Chosen     string `json:"chosen,omitempty"` // a take's ID; it counts while that take is starred
}

func (s *Shot) clean() {
	s.Title, s.Prompt = cluster.Plain(s.Title, takes.MaxShotTitle), cluster.Clip(s.Prompt, maxPrompt)
}

// Reference names a take or an upload.
type Reference struct {
	Name    string      `json:"name"`
	Value   string      `json:"value"` // the file, as a workflow names it
	Content cluster.Ref `json:"content"`
}

// collection is the saved document. Its owner can also write it through /userdata, so it is cleaned when read.
type collection struct {
	Films      []*Film      `json:"films"` // the oldest first; at least one isn't deleted
	References []Reference  `json:"references"`
	Opened     string       `json:"opened,omitempty"`  // the ID of the film last opened
	Merged     []string     `json:"merged,omitempty"`  // see source.stamp
	Removed    []uint32     `json:"removed,omitempty"` // see itemKey; the latest last
	Undo       deletedItems `json:"undo,omitzero"`

	Requests []string            `json:"requests,omitempty"`   // the IDs of the latest edits, the oldest first
	Results  map[string][]string `json:"last_added,omitempty"` // by request ID; see UpdateOnce

	owners map[string]*Film // by shot ID
	known  map[string]bool  // the shots that are planned or have takes or jobs; set by arrange
	saved  []byte           // nil if there is no document yet
}

var errNoFilm = cluster.Errorf(cluster.NotFound, "This film was deleted. Reload the page to open or restore a film.")

// byID returns a film even if it is deleted, or nil.
func (all *collection) byID(id string) *Film {
	if at := slices.IndexFunc(all.Films, func(f *Film) bool { return f.ID == id }); at >= 0 {
		return all.Films[at]
	}
	return nil
}

// live returns the films that aren't deleted.
func (all *collection) live() []*Film {
	return slices.DeleteFunc(slices.Clone(all.Films), func(f *Film) bool { return f.Deleted != 0 })
}

// find returns a film that isn't deleted. The ID "" selects the first.
func (all *collection) find(id string) (*Film, error) {
	for _, f := range all.Films {
		if f.Deleted == 0 && (id == "" || f.ID == id) {
			return f, nil
		}
	}
	return nil, errNoFilm
}

// orFirst is find, with the first film in place of one that is gone.
func (all *collection) orFirst(id string) *Film {
	if f, err := all.find(id); err == nil {
		return f
	}
	return all.live()[0]
}

// Shows reports whether the film shows the work of the film with this ID. The first film also shows that of deleted films.
func (f *Film) Shows(filmID string) bool { return f.in == nil || f.in.orFirst(filmID).ID == f.ID }

// Has reports whether the film shows the takes and jobs of a shot. Those without a shot are in the first film.
func (f *Film) Has(shotID string) bool {
	if f.in == nil || !listable(shotID) {
		return f.Shows(strings.TrimPrefix(shotID, renderedCuts+"-"))
	}
	if owner := f.in.owners[shotID]; owner != nil {
		return f.Shows(owner.ID)
	}
	return f.Shows(f.in.Opened)
}

// Inherits reports whether a shot belongs to a deleted film, and so is set aside without anyone having chosen that.
func (f *Film) Inherits(shotID string) bool {
	return f.in != nil && f.in.owners[shotID] != nil && f.in.owners[shotID].Deleted != 0 && f.Has(shotID)
}

func listable(shotID string) bool {
	return shots.ValidKey(shotID) && !strings.HasPrefix(shotID, renderedCuts)
}

// merge adds whatever the collection lacks and is valid in other.
func (all *collection) merge(other *collection) {
	for _, from := range other.Films {
		f := all.byID(from.ID)
		if f == nil {
			f = &Film{ID: from.ID, Deleted: from.Deleted, in: all}
			all.Films = append(all.Films, f)
		}
		if len(f.Shots) == 0 && f.Cut == nil {
			f.Format = from.Format
		}
		if f.Cut == nil && from.Cut != nil {
			f.Cut, f.OwnCutFormat = from.Cut, from.OwnCutFormat
		}
		f.Title, f.Deleted = cmp.Or(f.Title, cluster.Plain(from.Title, maxTitle)), min(f.Deleted, from.Deleted)
		f.mergeShots(from.Shots, 0)
	}
	for _, r := range other.References {
		r.Name = cluster.Plain(r.Name, maxReferenceName)
		if r.Name != "" && len(all.References) < 2*maxReferences && !slices.ContainsFunc(all.References, func(own Reference) bool { return own.Value == r.Value }) {
			all.References = append(all.References, r)
		}
	}
}

// mergeShots adds the shots that no film lists, each after the one that it follows in others, or else at next.
func (f *Film) mergeShots(others []Shot, next int) {
	for _, shot := range others[:min(len(others), 4*maxShots)] {
		if owner := f.in.owners[shot.ID]; owner == f {
			next = f.index(shot.ID) + 1
			if shot.Title != "" {
				f.in.restoreShot(shot.ID)
			}
		} else if owner == nil && listable(shot.ID) {
			shot.clean()
			f.Shots, f.in.owners[shot.ID] = slices.Insert(f.Shots, next, shot), f
			next++
		}
	}
}

// adopt appends a shot, unless a film lists it.
func (f *Film) adopt(shotID string) { f.mergeShots([]Shot{{ID: shotID}}, len(f.Shots)) }

func (f *Film) index(id string) int {
	return slices.IndexFunc(f.Shots, func(s Shot) bool { return s.ID == id })
}

// visibleShots returns the shots that were planned or have takes or unfinished jobs. The others stay listed, so that
// a restored take or a retried job returns to its place. Deleted films' shots with takes follow, set aside.
func (f *Film) visibleShots(list *shots.List) []Shot {
	visible, inUse := []Shot{}, map[string]bool{}
	var inherited []Shot
	for _, key := range list.InUse() {
		inUse[key] = true
		if f.Inherits(key) {
			inherited = append(inherited, Shot{ID: key, Aside: true})
		}
	}
	for _, shot := range f.Shots {
		if shot.Title != "" || inUse[shot.ID] {
			visible = append(visible, shot)
		}
	}
	return append(visible, inherited...)
}

// arrange appends the unlisted shots to the film last opened, in the order that they were begun. A deleted shot
// returns with its takes.
func (all *collection) arrange(list *shots.List) {
	opened := all.orFirst(all.Opened)
	all.known = map[string]bool{}
	for _, key := range list.Keys() {
		all.known[key] = true
		opened.adopt(key)
	}
	for _, key := range list.InUse() {
		all.restoreShot(key)
	}
	for _, f := range all.Films {
		if len(f.Shots) > 2*maxShots {
			f.Shots = slices.DeleteFunc(f.Shots, func(s Shot) bool { return s.Title == "" && !all.known[s.ID] })
		}
	}
}
