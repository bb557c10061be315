package film

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

var errNoShot = cluster.Errorf(cluster.NotFound, "This shot no longer exists. Reload the page.")

// ReadList is POST /workshop/film/list with {"text"}. It returns the shots in a shot list, and saves nothing.
func (s *Service) ReadList(c *web.Call) {
	var r struct {
		Text string `json:"text"`
	}
	if !c.Read(&r) {
		return
	}
	entries, err := parseList(r.Text)
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string][]entry{"shots": entries})
}

// AddShots is POST /workshop/film/shots with {"shots": [{"title", "prompt"}], "after"}. Without the ID of a shot
// to follow, they are appended.
func (s *Service) AddShots(c *web.Call) {
	var r struct {
		Shots []entry `json:"shots"`
		After string  `json:"after"`
	}
	if !c.Read(&r) {
		return
	}
	var added []string
	err := s.Update(c, func(f *Film, list *shots.List) (err error) {
		added, err = f.add(list, r.Shots, r.After)
		return err
	})
	s.answer(c, added, err)
}

func (f *Film) add(list *shots.List, entries []entry, after string) (ids []string, _ error) {
	if err := checkEntries(entries); err != nil {
		return nil, err
	}
	if len(f.Shots)+len(entries) > maxShots {
		return nil, invalid("A film can have up to %d shots. Delete some that have no takes.", maxShots)
	}
	var prompts []string
	for _, shot := range f.Shots {
		prompts = append(prompts, withoutKeys(shot.Prompt))
	}
	for _, e := range entries {
		prompts = append(prompts, withoutKeys(e.Prompt))
	}
	f.retitle(list, prompts)
	at := cmp.Or(f.index(after)+1, len(f.Shots))
	for i, e := range entries {
		title, err := shots.CleanTitle(e.Title)
		if err != nil {
			return nil, err
		}
		shot := Shot{Prompt: strings.TrimSpace(e.Prompt), FromPrompt: title == ""}
		if shot.FromPrompt {
			title = shots.DistinctTitle(withoutKeys(e.Prompt), prompts)
		}
		planned := list.Plan(title, shot.FromPrompt)
		shot.ID, shot.Title = planned.Key, planned.Name
		f.Shots, ids = slices.Insert(f.Shots, at+i, shot), append(ids, shot.ID)
	}
	return ids, nil
}

// retitle renames the shots that are named after an opening which other prompts turn out to share.
func (f *Film) retitle(list *shots.List, prompts []string) {
	for i := range f.Shots {
		shot := &f.Shots[i]
		if !shot.FromPrompt || shot.Title != shots.FirstWords(prompts[i]) {
			continue
		}
		if title, _ := shots.CleanTitle(shots.DistinctTitle(prompts[i], prompts)); title != "" && !list.TitleInUse(title, shot.ID) {
			shot.Title = title
			list.AddPlanned(shots.Planned{Key: shot.ID, Title: title, FromPrompt: true})
		}
	}
}

// withoutKeys prepares a prompt for a title, which staff see on the dashboard and which names exported files.
func withoutKeys(prompt string) string { return saved.RemoveKeysFromText(prompt, nil) }

// shotEdit changes the fields that are not nil.
type shotEdit struct {
	ID     string  `json:"id"`
	Title  *string `json:"title"`
	Prompt *string `json:"prompt"`
	Aside  *bool   `json:"aside"`
	Chosen *string `json:"chosen"`
	Before *string `json:"before"` // the ID of the shot that it moves in front of; "" is the end
	Delete bool    `json:"delete"`
}

// EditShot is POST /workshop/film/shot.
func (s *Service) EditShot(c *web.Call) {
	var r shotEdit
	if c.Read(&r) {
		s.answer(c, nil, s.Update(c, r.apply))
	}
}

func (r *shotEdit) apply(f *Film, list *shots.List) error {
	at := f.index(r.ID)
	if at < 0 {
		return errNoShot
	}
	shot := f.Shots[at]
	f.Shots = slices.Delete(f.Shots, at, at+1)
	if r.Delete {
		if slices.Contains(list.InUse(), r.ID) {
			return cluster.Errorf(cluster.Conflict, "This shot has takes or jobs. Delete or move them first, or set the shot aside.")
		}
		return nil
	}
	if err := r.rename(&shot, list); err != nil {
		return err
	}
	shot.Prompt, shot.Aside, shot.Chosen = *cmp.Or(r.Prompt, &shot.Prompt), *cmp.Or(r.Aside, &shot.Aside), cluster.Clip(*cmp.Or(r.Chosen, &shot.Chosen), 64)
	if len(shot.Prompt) > maxPrompt {
		return invalid("A shot's prompt can be up to %d bytes long.", maxPrompt)
	}
	switch {
	case r.Before == nil || *r.Before == r.ID:
	case *r.Before == "":
		at = len(f.Shots)
	default:
		if at = f.index(*r.Before); at < 0 {
			return errNoShot
		}
	}
	f.Shots = slices.Insert(f.Shots, at, shot)
	return nil
}

// rename sets the title of a shot without takes. POST /workshop/shots/rename overrides it for one that has some.
func (r *shotEdit) rename(shot *Shot, list *shots.List) error {
	if r.Title == nil {
		return nil
	}
	title, err := shots.CleanTitle(*r.Title)
	switch {
	case err != nil || title == shot.Title:
		return err
	case title == "":
		return invalid("Enter a title for the shot.")
	case list.TitleInUse(title, shot.ID):
		return cluster.Errorf(cluster.Conflict, "Another shot has this title. Choose a different one.")
	}
	shot.Title, shot.FromPrompt = title, false
	return nil
}
