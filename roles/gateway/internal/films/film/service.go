package film

import (
	"cmp"
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/idempotency"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Service handles the routes under /workshop/film. All fields are required.
type Service struct {
	Store
	Shots *shots.Index
	Media *media.Store
}

// Current returns a film with the shots that it shows, under their present titles. The ID "" selects the first film.
// After an error, the film is empty and has the class's format.
func (s *Service) Current(ctx context.Context, u cluster.User, id string) (Film, error) {
	all, loadErr := s.load(ctx, u)
	stored, err := all.find(id)
	if err != nil {
		return Film{Format: s.classFormat()}, cmp.Or(loadErr, err)
	}
	return resolve(stored, s.Shots.Of(ctx, u)), nil
}

// CurrentOrDeleted is Current, but returns a deleted film as restoring it would leave it.
func (s *Service) CurrentOrDeleted(ctx context.Context, u cluster.User, id string) (Film, error) {
	all, err := s.load(ctx, u)
	stored := all.byID(id)
	if stored == nil {
		return Film{Format: s.classFormat()}, cmp.Or[error](err, errNoFilm)
	}
	all.Opened = all.orFirst(all.Opened).ID
	stored.Deleted = 0
	return resolve(stored, s.Shots.Of(ctx, u)), nil
}

func resolve(stored *Film, list *shots.List) Film {
	stored.in.arrange(list)
	f := *stored
	f.Shots = f.visibleShots(list)
	for i := range f.Shots {
		shot := list.Lookup(f.Shots[i].ID, "")
		f.Shots[i].Title, f.Shots[i].FromPrompt = list.TitleOf(shot), list.TitleIsPrompt(shot)
	}
	return f
}

// updateAll changes a user's films, after adding the shots that they don't list yet.
func (s *Service) updateAll(ctx context.Context, u cluster.User, change func(*collection, *shots.List) error) error {
	return s.write(ctx, u, func(all *collection) error {
		list := s.Shots.Of(ctx, u)
		all.arrange(list)
		return change(all, list)
	})
}

// Update changes one film. change runs again if another gateway saves first.
func (s *Service) Update(ctx context.Context, u cluster.User, id string, change func(*Film, *shots.List) error) error {
	return s.updateAll(ctx, u, func(all *collection, list *shots.List) error {
		f, err := all.find(id)
		if err != nil {
			return err
		}
		f.FormatSince = cmp.Or(f.FormatSince, s.Now().UnixMilli())
		return change(f, list)
	})
}

// maxRequests is how many edits a collection recognises when they are resent.
const maxRequests = 16

// UpdateOnce is Update for an edit that a page may resend, even after a restart or to another gateway.
// A repeat changes nothing, and gets the result of the first request.
func (s *Service) UpdateOnce(c *web.Call, id string, change func(*Film, *shots.List) ([]string, error)) (result []string, _ error) {
	request := idempotency.ID(c)
	err := s.Update(c, c.User, id, func(f *Film, list *shots.List) (err error) {
		all, repeated := f.in, false
		if result, repeated = all.Results[request]; repeated && request != "" {
			return nil
		}
		if result, err = change(f, list); err != nil || request == "" {
			return err
		}
		all.Requests = append(all.Requests[max(0, len(all.Requests)+1-maxRequests):], request)
		results := map[string][]string{}
		for _, id := range all.Requests {
			results[id] = all.Results[id]
		}
		results[request], all.Results = result, results
		return nil
	})
	return result, err
}

// view is the response of every route.
type view struct {
	Film
	Owner      cluster.User      `json:"owner"`
	References []referenceView   `json:"references"`
	OtherShots map[string]string `json:"other_shots,omitempty"` // the film of each shot that this one doesn't show
	Added      []string          `json:"added,omitempty"`       // the IDs of the shots that the request added
}

func (f *Film) otherShots() map[string]string {
	others := map[string]string{}
	for _, other := range f.in.live() {
		for key := range f.in.known {
			if other.ID != f.ID && other.Has(key) {
				others[key] = other.ID
			}
		}
	}
	return others
}

// Get is GET /workshop/film.
func (s *Service) Get(c *web.Call) { s.answer(c, nil, nil) }

func (s *Service) answer(c *web.Call, added []string, err error) {
	var f Film
	if err == nil {
		f, err = s.Current(c, c.User, SelectedID(c))
	}
	if err != nil {
		c.Fail(err)
		return
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	f.Cut = nil
	c.Answer(view{f, c.User, s.referenceViews(c.User, f.in.References), f.otherShots(), added})
}

// filmEdit changes the fields that are not nil. A shape of "" or 0 fps selects the class's present default.
type filmEdit struct {
	Title *string `json:"title"`
	Shape *string `json:"shape"`
	FPS   *int    `json:"fps"`
}

// Edit is POST /workshop/film.
func (s *Service) Edit(c *web.Call) {
	var r filmEdit
	if c.Read(&r) {
		_, err := s.UpdateOnce(c, SelectedID(c), func(f *Film, _ *shots.List) ([]string, error) { return nil, s.applyEdit(f, r) })
		s.answer(c, nil, err)
	}
}

func (s *Service) applyEdit(f *Film, r filmEdit) error {
	f.Title = cluster.Plain(*cmp.Or(r.Title, &f.Title), 4*maxTitle)
	if len(f.Title) > maxTitle {
		return invalid("This title is too long. Shorten it and try again.")
	}
	if r.Shape == nil && r.FPS == nil {
		return nil
	}
	chosen := Format{Shape: *cmp.Or(r.Shape, &f.Shape), FPS: *cmp.Or(r.FPS, &f.FPS), FormatSince: s.Now().UnixMilli()}
	f.Format = chosen.or(s.classFormat())
	return course.CheckFormat(chosen.Shape, chosen.FPS)
}

func invalid(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}
