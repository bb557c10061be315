package film

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// documentPath starts with a dot, so ComfyUI's page doesn't list it. The Storage page also reads the cuts in it.
const documentPath = files.FilmsPath

// errUpgrading refuses edits while a server of an earlier release could neither see them nor check their revision.
var errUpgrading = cluster.Errorf(cluster.Unavailable, "Films and cuts can't be edited until your instructor has upgraded all of the workshop's servers. You can still make takes.")

// Store reads and writes films. All fields are required.
type Store struct {
	*system.System
	Documents *userdata.Store
}

// SelectedID returns the ID of the film that a request names, or "" for the first film.
func SelectedID(c *web.Call) string { return string(c.QueryArgs().Peek("film")) }

// Selected returns a request's film as it is stored. Service.Current also resolves its shots.
func (s Store) Selected(c *web.Call) (Film, error) { return s.Read(c, c.User, SelectedID(c)) }

// Read returns a film as it is stored. The ID "" selects the first.
func (s Store) Read(ctx context.Context, u cluster.User, id string) (Film, error) {
	all, err := s.load(ctx, u)
	if err != nil {
		return Film{}, err
	}
	f, err := all.find(id)
	return *cmp.Or(f, &Film{}), err
}

// ResolveID returns the ID of a film that isn't deleted. The ID "" selects the first.
func (s Store) ResolveID(ctx context.Context, u cluster.User, id string) (resolved string, isFirst bool, _ error) {
	f, err := s.Read(ctx, u, id)
	return f.ID, f.Shows(""), err
}

// List returns a user's films as they are stored, the first film first. There is at least one.
func (s Store) List(ctx context.Context, u cluster.User) ([]Film, error) {
	films, err := s.ListWithDeleted(ctx, u)
	return slices.DeleteFunc(films, func(f Film) bool { return f.Deleted != 0 }), err
}

// ListWithDeleted is List with the deleted films that can be restored.
func (s Store) ListWithDeleted(ctx context.Context, u cluster.User) (films []Film, _ error) {
	all, err := s.load(ctx, u)
	for _, f := range all.Films {
		films = append(films, *f)
	}
	return films, err
}

// Fits limits a document's size and its number of values, millions of which would exhaust memory.
func Fits(raw []byte) bool {
	return len(raw) <= maxDocument && bytes.Count(raw, []byte(",")) <= maxDocument/16
}

// decode reads a document into value, and returns nil if there is none or it is lost.
func (s Store) decode(ctx context.Context, u cluster.User, path string, value any) ([]byte, error) {
	raw, err := s.Documents.Contents(ctx, u, path, maxDocument)
	if err != nil && s.lostDocument(u, path) == nil {
		return nil, cluster.Errorf(cluster.Unavailable, "Your film can't be loaded right now. Try again in a minute.")
	}
	if Fits(raw) {
		_ = json.Unmarshal(raw, value) // Fields of the expected type are still read.
	}
	return raw, nil
}

// load returns a user's films, with the sources that haven't been merged yet. After an error, the result is empty.
func (s Store) load(ctx context.Context, u cluster.User) (*collection, error) {
	saved, err := s.readSource(ctx, u, source{films: documentPath})
	if err != nil {
		return &collection{}, err
	}
	all := &collection{Opened: saved.Opened, Removed: saved.Removed[max(0, len(saved.Removed)-maxRemoved):], owners: map[string]*Film{}, saved: saved.saved}
	all.Requests, all.Results = saved.Requests, saved.Results
	all.merge(saved)
	all.Undo = deletedItems{latest(saved.Undo.Shots), latest(saved.Undo.References)}
	for i := range all.Undo.Shots {
		all.Undo.Shots[i].clean()
	}
	for _, src := range s.sources(u) {
		if !slices.Contains(saved.Merged, src.stamp()) {
			other, err := s.readSource(ctx, u, src)
			if err != nil {
				return &collection{}, err
			}
			if src.films != "" && other.saved == nil { // It is lost, and is merged if it reappears.
				continue
			}
			all.mergeCopy(other, src)
		}
		all.Merged = append(all.Merged, src.stamp())
	}
	if len(all.live()) == 0 {
		all.merge(&collection{Films: []*Film{{ID: FirstID, Format: s.startingFormat(u, 0)}}})
	}
	return all, nil
}

// checkWritable returns why films can't be edited now, or nil.
func (s Store) checkWritable() error {
	if s.Tables.Level() < state.ConditionalWritesLevel {
		return errUpgrading
	}
	return nil
}

// write saves the result of change, which runs again if another gateway saves first.
func (s Store) write(ctx context.Context, u cluster.User, change func(*collection) error) error {
	if err := s.checkWritable(); err != nil {
		return err
	}
	return s.modify(ctx, u, documentPath, func() ([]byte, error) {
		all, err := s.load(ctx, u)
		if err != nil {
			return nil, err
		}
		before := all.itemKeys()
		if err := change(all); err != nil {
			return nil, err
		}
		all.recordRemovals(before)
		raw, err := json.Marshal(all)
		if !Fits(raw) {
			return nil, cluster.Errorf(cluster.TooLarge, "Your films have too much text to save. Delete some shots that have no takes.")
		}
		if bytes.Equal(raw, all.saved) {
			return nil, err
		}
		return raw, err
	})
}

// Planned returns the shots that a user's films list and the ID of the film last opened, or nothing if they can't be read now.
func (s Store) Planned(ctx context.Context, u cluster.User) (planned []shots.Planned, openedFilm string) {
	all, err := s.load(redact.Unfiltered(ctx), u)
	if err != nil {
		return nil, ""
	}
	for _, f := range all.Films {
		for _, shot := range f.Shots {
			deleted := all.isDeleted(shot)
			if deleted {
				shot = all.Undo.Shots[all.deletedAt(shot.ID)]
			}
			planned = append(planned, shots.Planned{Film: f.ID, Key: shot.ID, Title: shot.Title, FromPrompt: shot.FromPrompt, Deleted: deleted})
		}
	}
	return planned, all.orFirst(all.Opened).ID
}

// References returns a user's references, which serve all of their films.
func (s Store) References(ctx context.Context, u cluster.User) ([]Reference, error) {
	all, err := s.load(ctx, u)
	return all.References, err
}

// ReferenceNames returns the names of a user's references by their content, or none if they can't be read now.
func (s Store) ReferenceNames(ctx context.Context, u cluster.User) map[cluster.Ref]string {
	references, _ := s.References(ctx, u)
	names := map[cluster.Ref]string{}
	for _, r := range references {
		names[r.Content] = r.Name
	}
	return names
}
