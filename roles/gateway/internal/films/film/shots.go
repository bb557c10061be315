package film

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/shotlist"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// MaxList limits a request that holds a shot list, in bytes.
const MaxList = 2 << 20

var errNoShot = cluster.Errorf(cluster.NotFound, "This shot no longer exists. Reload the page.")

var errTooManyShots = invalid("A film can have up to %d shots. Delete some that have no takes.", maxShots)

// ReadList is POST /workshop/film/list with {"text", "choices"}. It returns the shots in a shot list, and saves nothing.
// With {"file"} instead, it returns the file's text.
func (s *Service) ReadList(c *web.Call) {
	var r struct {
		Text    string            `json:"text"`
		File    []byte            `json:"file"`
		Choices *shotlist.Choices `json:"choices"`
	}
	if !c.Read(&r) {
		return
	}
	if r.File != nil {
		if text, err := written.Text(r.File); err != nil {
			c.Fail(invalid("Can't open this file: %s.", cluster.MessageOf(err)))
		} else {
			c.Answer(map[string]string{"text": text})
		}
		return
	}
	list, err := readList(r.Text, r.Choices)
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(list)
}

// readList refuses a list that can't be added whole, unless the caller offers choices that could correct it.
func readList(text string, choices *shotlist.Choices) (shotlist.List, error) {
	list, err := shotlist.Parse(text, *cmp.Or(choices, &shotlist.Choices{}))
	if err == nil && list.Exported {
		err = checkEntries(list.Shots, maxShots)
	} else if err == nil && choices == nil {
		err = checkEntries(list.Shots, shotlist.MaxShots)
	}
	return list, err
}

func checkEntries(entries []shotlist.Shot, limit int) error {
	switch {
	case len(entries) == 0:
		return invalid("Enter one line for each shot, or paste a table from a spreadsheet.")
	case len(entries) > limit:
		return invalid("This list has %d shots. You can add up to %d at a time.", len(entries), limit)
	}
	for i, e := range entries {
		if len(e.Prompt) > maxPrompt {
			return invalid("Shot %d is too long. A prompt in a shot list can be up to %d bytes long.", i+1, maxPrompt)
		}
	}
	return nil
}

// AddShots is POST /workshop/film/shots with {"shots": [{"title", "prompt"}], "after"}. Without the ID of a shot
// to follow, they are appended. With {"remove": IDs} instead, it undoes that, except for shots that have takes or jobs.
func (s *Service) AddShots(c *web.Call) {
	var r struct {
		Shots  []shotlist.Shot `json:"shots"`
		After  string          `json:"after"`
		Remove []string        `json:"remove"`
	}
	if !c.Read(&r) {
		return
	}
	if len(r.Remove) > maxShots {
		c.Fail(invalid("You can remove up to %d shots at a time.", maxShots))
		return
	}
	added, err := s.UpdateOnce(c, SelectedID(c), func(f *Film, list *shots.List) ([]string, error) {
		if r.Remove == nil {
			return f.add(list, r.Shots, r.After)
		}
		inUse := list.InUse()
		f.Shots = slices.DeleteFunc(f.Shots, func(s Shot) bool { return slices.Contains(r.Remove, s.ID) && !slices.Contains(inUse, s.ID) })
		return nil, nil
	})
	s.answer(c, added, err)
}

func (f *Film) add(list *shots.List, entries []shotlist.Shot, after string) (ids []string, _ error) {
	if err := checkEntries(entries, maxShots); err != nil {
		return nil, err
	}
	if len(f.visibleShots(list))+len(entries) > maxShots {
		return nil, errTooManyShots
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
		if title == "" {
			title = f.continuedTitle(after, e.Prompt) // Plan numbers it.
		}
		shot := Shot{Prompt: strings.TrimSpace(e.Prompt), FromPrompt: title == "" || e.FromPrompt, Aside: e.Aside}
		if title == "" {
			title = shots.DistinctTitle(withoutKeys(e.Prompt), prompts)
		}
		planned := list.Plan(f.ID, title, shot.FromPrompt)
		shot.ID, shot.Title = planned.Key, planned.Name
		f.Shots, ids = slices.Insert(f.Shots, at+i, shot), append(ids, shot.ID)
	}
	return ids, nil
}

// continuedTitle returns the title of the first of the named shots, up to after, that all have this prompt, or "".
func (f *Film) continuedTitle(after, prompt string) (title string) {
	for _, s := range slices.Backward(f.Shots[:f.index(after)+1]) {
		if s.FromPrompt || s.Prompt == "" || s.Prompt != strings.TrimSpace(prompt) {
			break
		}
		title = s.Title
	}
	return title
}

// retitle renames the shots that are named after an opening which other prompts turn out to share.
func (f *Film) retitle(list *shots.List, prompts []string) {
	byTitle := map[string][]string{}
	for _, prompt := range prompts {
		title := shots.FirstWords(prompt)
		byTitle[title] = append(byTitle[title], prompt)
	}
	for i := range f.Shots {
		shot := &f.Shots[i]
		if !shot.FromPrompt || shot.Title != shots.FirstWords(prompts[i]) {
			continue
		}
		if title, _ := shots.CleanTitle(shots.DistinctTitle(prompts[i], byTitle[shot.Title])); title != "" && title != shot.Title && !list.TitleInUse(title, shot.ID) {
			shot.Title = title
			list.AddPlanned(shots.Planned{Film: f.ID, Key: shot.ID, Title: title, FromPrompt: true})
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
	Film   string  `json:"film"`   // the ID of another film that it moves to
	Delete bool    `json:"delete"`
	Undo   bool    `json:"undo"` // restores a deleted shot
}

// EditShot is POST /workshop/film/shot.
func (s *Service) EditShot(c *web.Call) {
	var r shotEdit
	if !c.Read(&r) {
		return
	}
	if r.Delete || r.Prompt != nil || r.Before != nil {
		if f, err := s.Current(c, c.User, SelectedID(c)); err == nil {
			s.KeepIfDue(c, c.User, &f)
		}
	}
	_, err := s.UpdateOnce(c, SelectedID(c), func(f *Film, list *shots.List) ([]string, error) { return nil, r.apply(f, list) })
	s.answer(c, nil, err)
}

// place returns the film in which to edit the shot, after moving it there. A deleted film keeps its
// shot unless the edit puts that in another film.
func (r *shotEdit) place(f *Film, list *shots.List) (*Film, error) {
	owner := f.in.owners[r.ID]
	if owner == nil || !f.Has(r.ID) || owner.index(r.ID) < 0 || f.in.isDeleted(owner.Shots[owner.index(r.ID)]) {
		return nil, errNoShot
	}
	to, err := f.in.find(cmp.Or(r.Film, f.ID))
	if err != nil || to == owner || r.Film == "" && r.Aside == nil && r.Before == nil {
		return owner, err
	}
	if to != f && len(to.visibleShots(list)) >= maxShots {
		return nil, errTooManyShots
	}
	if title := list.TitleOf(list.Lookup(r.ID, "")); title != "" && list.TitleInFilm(to.ID, title, r.ID) {
		return nil, cluster.Errorf(cluster.Conflict, "The film already has a shot with this title. Rename one of them first.")
	}
	f.in.moveShot(r.ID, to)
	return to, nil
}

func (r *shotEdit) apply(f *Film, list *shots.List) error {
	if r.Undo {
		f.in.restoreShot(r.ID)
	}
	f, err := r.place(f, list)
	if err != nil {
		return err
	}
	at := f.index(r.ID)
	shot := f.Shots[at]
	f.Shots = slices.Delete(f.Shots, at, at+1)
	if r.Delete {
		if slices.Contains(list.InUse(), r.ID) {
			return cluster.Errorf(cluster.Conflict, "This shot has takes or jobs. Delete or move them first, or set the shot aside.")
		}
		f.Shots = slices.Insert(f.Shots, at, f.in.deleteShot(shot))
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
		if at = f.index(*r.Before); at < 0 && r.Film == "" {
			return errNoShot
		} else if at < 0 {
			at = len(f.Shots)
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
