package film

import (
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Destination is GET /workshop/film/destination?extra_data=JSON. It says where a job from the canvas would put its takes.
func (s *Service) Destination(c *web.Call) {
	all, err := s.load(c, c.User)
	if err != nil {
		c.Fail(err)
		return
	}
	extra, list := c.QueryArgs().Peek("extra_data"), s.Shots.Of(c, c.User)
	all.arrange(list)
	if picked := all.byID(shots.HintOf(extra).Film); picked != nil && picked.Deleted == 0 {
		list.Film = picked.ID
	}
	shot := list.AssignInFilm(extra, "")
	out := struct {
		Film  string       `json:"film"`
		Shot  string       `json:"shot"` // its title, or "" if it has none
		Aside bool         `json:"aside"`
		Films []listedFilm `json:"films"`
	}{Film: list.Film, Shot: list.TitleOf(shot)}
	key := list.Lookup(shot.Key, "").Key
	if owner := all.owners[key]; owner != nil {
		at := owner.index(key)
		out.Film, out.Aside = all.orFirst(owner.ID).ID, owner.Deleted != 0 || at >= 0 && owner.Shots[at].Aside
	}
	for _, f := range all.live() {
		out.Films = append(out.Films, listedFilm{ID: f.ID, Title: f.Title, Shape: f.Shape, FPS: f.FPS})
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Answer(out)
}
