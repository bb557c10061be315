package film

import (
	"cmp"
	"context"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Service handles the routes under /workshop/film. All fields are required.
type Service struct {
	Store
	Shots  *shots.Index
	Media  *media.Store
	Course func() course.Table
	Now    func() time.Time
	Cut    Cut
}

// Cut is the participant's cut, which shares the film's title and format.
type Cut interface {
	Title(context.Context, cluster.User) string
	FollowFilm(*web.Call, Change) error
}

// Change describes an edit of the film that the cut follows.
type Change struct {
	Title  *string // nil if it was not edited
	Format bool    // a shape or a frame rate was chosen
}

// Current returns a user's film with all its shots, and with the class's format where it has none of its own.
// An untitled film has the cut's title.
func (s *Service) Current(ctx context.Context, u cluster.User) (Film, error) {
	f, err := s.Read(ctx, u)
	list, class := s.Shots.Of(ctx, u), s.Course()
	f.arrange(list)
	if f.FormatSince != 0 && (f.Shape == "" || f.FPS == 0) {
		f.FormatSince = max(f.FormatSince, class.FormatSince)
	}
	defaults := class.Defaults.OrStandard()
	if f.Title == "" {
		f.Title = s.Cut.Title(ctx, u)
	}
	f.Shape, f.FPS = cmp.Or(f.Shape, defaults.Shape), cmp.Or(f.FPS, defaults.FPS)
	for i := range f.Shots {
		shot := list.Lookup(f.Shots[i].ID, "")
		f.Shots[i].Title, f.Shots[i].FromPrompt = list.TitleOf(shot), list.TitleIsPrompt(shot)
	}
	return f, err
}

// Update changes the caller's saved film, after adding the shots that it doesn't list yet.
func (s *Service) Update(c *web.Call, change func(*Film, *shots.List) error) error {
	return s.write(c, func(f *Film) error {
		list := s.Shots.Of(c, c.User)
		f.arrange(list)
		f.FormatSince = cmp.Or(f.FormatSince, s.Now().UnixMilli())
		return change(f, list)
	})
}

// view is the response of every route.
type view struct {
	Film
	Owner      cluster.User    `json:"owner"`
	References []referenceView `json:"references"`
	Added      []string        `json:"added,omitempty"` // the IDs of the shots that the request added
}

// Get is GET /workshop/film.
func (s *Service) Get(c *web.Call) { s.answer(c, nil, nil) }

func (s *Service) answer(c *web.Call, added []string, err error) {
	var f Film
	if err == nil {
		f, err = s.Current(c, c.User)
	}
	if err != nil {
		c.Fail(err)
		return
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Answer(view{f, c.User, s.referenceViews(c.User, f.References), added})
}

// Edit is POST /workshop/film with any of title, shape and fps. A shape of "" or 0 fps follows the class again.
func (s *Service) Edit(c *web.Call) {
	var r struct {
		Title *string `json:"title"`
		Shape *string `json:"shape"`
		FPS   *int    `json:"fps"`
	}
	if !c.Read(&r) {
		return
	}
	var change Change
	err := s.Update(c, func(f *Film, _ *shots.List) error {
		if r.Title != nil {
			if f.Title = cluster.Plain(*r.Title, 4*maxTitle); len(f.Title) > maxTitle {
				return invalid("This title is too long. Shorten it and try again.")
			}
			change.Title = &f.Title
		}
		if change.Format = r.Shape != nil || r.FPS != nil; change.Format {
			f.Shape, f.FPS, f.FormatSince = *cmp.Or(r.Shape, &f.Shape), *cmp.Or(r.FPS, &f.FPS), s.Now().UnixMilli()
		}
		return course.CheckFormat(f.Shape, f.FPS)
	})
	if err == nil {
		err = s.Cut.FollowFilm(c, change)
	}
	s.answer(c, nil, err)
}

func invalid(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}
