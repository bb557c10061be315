// Package film stores each participant's film: its title and format, the order of its shots, the shots
// that have only a prompt, each shot's chosen take, and named references.
//
// The film is one of the participant's documents, so it is replicated, backed up and archived with their
// workflows. Takes don't depend on it: a shot that it doesn't list follows those that it does.
package film

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// documentPath starts with a dot, so ComfyUI's page doesn't list it.
const documentPath = ".workshop/film.json"

// restoredPath matches the copies that restoring a participant's files adds beside a film that has changed.
var restoredPath = regexp.MustCompile(`^\.workshop/film \(restored( \d+)?\)\.json$`)

// RenderedCuts is the key of the shot that holds rendered cuts. It is never part of the film.
const RenderedCuts = "rendered-cuts"

// Limits of a film.
const (
	MaxRequest = 128 << 10 // bytes

	maxDocument   = 2 << 20 // bytes
	maxShots      = 500     // beyond this, a shot list is refused
	maxPrompt     = 8000    // bytes
	maxTitle      = 200     // bytes
	maxReferences = 50
	maxRestored   = 10 // copies that are read
)

// Film is the saved document. Its owner can also write it through /userdata, so it is cleaned when read.
type Film struct {
	Title string `json:"title,omitempty"`
	Shape string `json:"shape,omitempty"` // see course.CheckFormat; "" follows the class
	FPS   int    `json:"fps,omitempty"`   // 0 follows the class
	// FormatSince is when the film was begun or its format last changed, in milliseconds since 1970.
	FormatSince int64       `json:"format_since,omitempty"`
	Shots       []Shot      `json:"shots"`
	References  []Reference `json:"references"`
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

// Reference names a take or an upload.
type Reference struct {
	Name    string      `json:"name"`
	Value   string      `json:"value"` // the file, as a workflow names it
	Content cluster.Ref `json:"content"`
}

// Store reads and writes films. All fields are required.
type Store struct {
	Documents *userdata.Store
	Files     func(func(*files.Table))
	Propose   cluster.Proposer
}

// Read returns a user's film, which is empty if none is saved.
func (s Store) Read(ctx context.Context, u cluster.User) (Film, error) {
	f := Film{Shots: []Shot{}, References: []Reference{}}
	for _, path := range append([]string{documentPath}, s.restored(u)...) {
		raw, err := s.Documents.Contents(ctx, u, path, maxDocument)
		if err != nil {
			return Film{}, cluster.Errorf(cluster.Unavailable, "Your film can't be loaded right now. Try again in a minute.")
		}
		var saved Film
		_ = json.Unmarshal(raw, &saved) // fields of the expected type are still read
		f.merge(saved)
	}
	return f, nil
}

func (s Store) restored(u cluster.User) (paths []string) {
	s.Files(func(t *files.Table) {
		for _, d := range t.Docs(u, ".workshop") {
			if !d.Gone && len(paths) < maxRestored && restoredPath.MatchString(d.Path) {
				paths = append(paths, d.Path)
			}
		}
	})
	return paths
}

// merge adds whatever f lacks and is valid in other. A shot is placed after the one that it followed there.
func (f *Film) merge(other Film) {
	f.Title, f.FormatSince = cmp.Or(f.Title, cluster.Plain(other.Title, maxTitle)), cmp.Or(f.FormatSince, other.FormatSince)
	if course.CheckFormat(other.Shape, other.FPS) == nil {
		f.Shape, f.FPS = cmp.Or(f.Shape, other.Shape), cmp.Or(f.FPS, other.FPS)
	}
	next := 0
	for _, shot := range other.Shots[:min(len(other.Shots), 4*maxShots)] {
		if at := f.index(shot.ID); at >= 0 {
			next = at + 1
		} else if shots.ValidKey(shot.ID) && shot.ID != RenderedCuts {
			shot.Title, shot.Prompt = cluster.Plain(shot.Title, takes.MaxShotTitle), cluster.Clip(shot.Prompt, maxPrompt)
			f.Shots = slices.Insert(f.Shots, next, shot)
			next++
		}
	}
	for _, r := range other.References {
		r.Name = cluster.Plain(r.Name, maxReferenceName)
		if r.Name != "" && len(f.References) < 2*maxReferences && !slices.ContainsFunc(f.References, func(own Reference) bool { return own.Value == r.Value }) {
			f.References = append(f.References, r)
		}
	}
}

func (f *Film) index(id string) int {
	return slices.IndexFunc(f.Shots, func(s Shot) bool { return s.ID == id })
}

// write saves the result of change, which runs while the caller's other saves wait.
func (s Store) write(c *web.Call, change func(*Film) error) error {
	var merged []string
	err := s.Documents.Update(c, documentPath, func() ([]byte, error) {
		merged = s.restored(c.User)
		f, err := s.Read(c, c.User)
		if err != nil {
			return nil, err
		}
		if err := change(&f); err != nil {
			return nil, err
		}
		raw, err := json.Marshal(f)
		if len(raw) > maxDocument {
			return nil, cluster.Errorf(cluster.TooLarge, "Your film has too much text to save. Delete some shots that have no takes.")
		}
		return raw, err
	})
	for i := 0; err == nil && i < len(merged); i++ { // Otherwise a deleted shot would return from the copy.
		if _, err = web.Commit(c, s.Propose, &files.DeleteDoc{User: c.User, Path: merged[i]}); cluster.CodeOf(err) == cluster.NotFound {
			err = nil
		}
	}
	return err
}

// Planned returns the shots that were added to a user's film, or none if the film can't be read now.
func (s Store) Planned(ctx context.Context, u cluster.User) (planned []shots.Planned) {
	f, _ := s.Read(redact.Unfiltered(ctx), u)
	for _, shot := range f.Shots {
		if shot.Title != "" {
			planned = append(planned, shots.Planned{Key: shot.ID, Title: shot.Title, FromPrompt: shot.FromPrompt})
		}
	}
	return planned
}

// ReferenceNames returns the names of a user's references by their content, or none if the film can't be read now.
func (s Store) ReferenceNames(ctx context.Context, u cluster.User) map[cluster.Ref]string {
	f, _ := s.Read(ctx, u)
	names := map[cluster.Ref]string{}
	for _, r := range f.References {
		names[r.Content] = r.Name
	}
	return names
}

// arrange drops the shots that no longer exist, and appends those that the film doesn't list in the order that they were begun.
func (f *Film) arrange(list *shots.List) {
	inUse := list.InUse()
	f.Shots = slices.DeleteFunc(f.Shots, func(s Shot) bool { return s.Title == "" && !slices.Contains(inUse, s.ID) })
	for _, key := range inUse {
		if key != RenderedCuts && f.index(key) < 0 {
			f.Shots = append(f.Shots, Shot{ID: key})
		}
	}
}
