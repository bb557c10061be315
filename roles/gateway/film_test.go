package gateway_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway"
)

type filmView struct {
	Title, Shape string
	FPS          int
	Shots        []struct {
		ID, Title, Prompt string
		Aside             bool
	}
	References []struct{ Name, Value string }
	Added      []string
}

func (f filmView) titles() string {
	var titles []string
	for _, shot := range f.Shots {
		titles = append(titles, shot.Title)
	}
	return strings.Join(titles, " | ")
}

func (w *world) readFilm(u cluster.User) (f filmView) {
	w.t.Helper()
	w.get(u, "/workshop/film").want(w.t, 200).json(w.t, &f)
	return f
}

func (w *world) editFilm(u cluster.User, route string, body map[string]any) (f filmView) {
	w.t.Helper()
	raw, _ := json.Marshal(body)
	w.post(u, "/workshop/film"+route, string(raw)).want(w.t, 200).json(w.t, &f)
	return f
}

func (w *world) planShots(u cluster.User, text string) filmView {
	w.t.Helper()
	var list struct{ Shots []any }
	w.post(u, "/workshop/film/list", fmt.Sprintf(`{"text":%q}`, text)).want(w.t, 200).json(w.t, &list)
	return w.editFilm(u, "/shots", map[string]any{"shots": list.Shots})
}

func TestPlannedShotsGetTakesAndKeepTheirNames(t *testing.T) {
	w := openDesk(t, nil)
	const style = "Cinematic 35mm film, golden hour. "
	w.planShots(bob, style+"A lighthouse stands alone")
	f := w.planShots(bob, "1. "+style+"A boat drifts past\n2. The door: It opens")
	if got, want := f.titles(), "A lighthouse stands alone | A boat drifts past | The door"; got != want {
		t.Fatalf("the shots are %q, want %q", got, want)
	}
	first, door := f.Shots[0].ID, f.Shots[2].ID
	w.post(bob, "/workshop/film/shot", fmt.Sprintf(`{"id":%q,"title":"a boat drifts past"}`, door)).want(t, 409)
	w.editFilm(bob, "/shot", map[string]any{"id": door, "title": "The gate", "before": first})
	for id, want := range map[string]string{door: "The gate", first: "A lighthouse stands alone"} {
		job := w.create(200, fromTemplate+fmt.Sprintf(`,"shot":{"id":%q}`, id)).Jobs[0]
		w.finish(job)
		var list struct {
			Takes []struct {
				Job      string
				Title    string `json:"shot_title"`
				IsPrompt bool   `json:"shot_title_is_prompt"`
			}
		}
		w.get(bob, "/workshop/takes").want(t, 200).json(t, &list)
		for _, take := range list.Takes {
			if take.Job == job && (take.Title != want || take.IsPrompt != (id == first)) {
				t.Errorf("the take of %s is %+v", want, take)
			}
		}
	}
	w.post(bob, "/workshop/film/shot", fmt.Sprintf(`{"id":%q,"delete":true}`, door)).want(t, 409)
	w.post(ann, "/workshop/film/shot", fmt.Sprintf(`{"id":%q,"aside":true}`, door)).want(t, 404)
	w.post(bob, "/workshop/shots/rename", fmt.Sprintf(`{"shot_id":%q,"title":"Dusk"}`, first)).want(t, 200)
	if got := w.editFilm(bob, "/shot", map[string]any{"id": f.Shots[1].ID, "delete": true}).titles(); got != "The gate | Dusk" {
		t.Errorf("the shots are %q", got)
	}
}

func TestNewCutFollowsTheFilm(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	street, older, newer, roof := w.videoTake("p1", "street", "", "16.mp4"), w.videoTake("p2", "pier", "", "16.mp4"), w.videoTake("p3", "pier", "", "16.mp4"), w.videoTake("p4", "roof", "", "16.mp4")
	w.post(ann, "/workshop/takes/mark", idList(street, older, newer, roof)).want(t, 200)
	if got := w.readCut(ann).ids(); !slices.Equal(got, []string{street, newer, roof}) {
		t.Fatalf("without a saved film, the cut is %v", got)
	}
	w.editFilm(ann, "/shot", map[string]any{"id": "pier", "chosen": older, "before": "street"})
	w.editFilm(ann, "/shot", map[string]any{"id": "roof", "aside": true})
	if got := w.readCut(ann).ids(); !slices.Equal(got, []string{older, street}) {
		t.Errorf("the cut is %v, want %v", got, []string{older, street})
	}
}

func TestClassDefaultsOnlyStartFilms(t *testing.T) {
	w := openDesk(t, nil)
	format := func(f filmView) string { return fmt.Sprint(f.Shape, " ", f.FPS) }
	if got := format(w.readFilm(bob)); got != "16:9 24" {
		t.Errorf("the standard format is %s", got)
	}
	w.editFilm(bob, "", map[string]any{"shape": "9:16"})
	w.asInstructor(&course.SetDefaults{Defaults: course.Defaults{Shape: "2.39:1", FPS: 25}})
	w.post(bob, "/workshop/film", `{"fps":16}`).want(t, 400)
	if own, other := w.editFilm(bob, "", map[string]any{"title": " The\nLighthouse "}), w.readFilm(ann); format(own) != "9:16 24" || own.Title != "The Lighthouse" || format(other) != "2.39:1 25" {
		t.Errorf("the films are %+v and %+v", own, other)
	}
}

func TestReferencesNeedAnImageOfOnesOwn(t *testing.T) {
	w := openDesk(t, nil)
	w.upload(bob, "/upload/image", part{"image", "pier.mp4", "a clip"}).want(t, 200)
	w.upload(bob, "/upload/image", part{"image", "other.png", "another still"}).want(t, 200)
	w.editFilm(bob, "/references", map[string]any{"value": "still.png", "name": "Keeper"})
	w.post(ann, "/workshop/film/references", `{"value":"still.png","name":"Keeper"}`).want(t, 404)
	w.post(bob, "/workshop/film/references", `{"value":"pier.mp4","name":"Pier"}`).want(t, 400)
	w.post(bob, "/workshop/film/references", `{"value":"other.png","name":"keeper"}`).want(t, 409)
	w.editFilm(bob, "/references", map[string]any{"value": "other.png", "name": "Boat"})
	if f := w.editFilm(bob, "/references", map[string]any{"value": "still.png", "name": "Old keeper"}); fmt.Sprint(f.References) != "[{Old keeper still.png} {Boat other.png}]" {
		t.Errorf("the references are %v", f.References)
	}
	w.upload(bob, "/upload/image", part{"image", "still.png", "someone else"}, part{"overwrite", "", "true"}).want(t, 200)
	if f := w.editFilm(bob, "/references", map[string]any{"value": "other.png"}); len(f.References) != 0 {
		t.Errorf("after replacing one file and removing the other reference, they are %v", f.References)
	}
}

func TestRestoredFilmIsMergedOnce(t *testing.T) {
	w := openDesk(t, nil)
	f := w.planShots(bob, "One: a\nTwo: b\nThree: c")
	backup := []byte(w.get(bob, filmsDocument).want(t, 200).body)
	remove := map[string]any{"id": f.Shots[1].ID, "delete": true}
	w.editFilm(bob, "/shot", remove)
	w.do(&files.PutDoc{User: bob, Path: ".workshop/films (restored).json", Data: backup, Size: int64(len(backup))})
	if got := w.readFilm(bob).titles(); got != "One | Two | Three" {
		t.Errorf("after the restore, the shots are %q", got)
	}
	if got := w.editFilm(bob, "/shot", remove).titles(); got != "One | Three" {
		t.Errorf("after deleting the shot again, the shots are %q", got)
	}
	w.do(&files.DeleteDoc{User: bob, Path: ".workshop/films (restored).json"})
	w.post(bob, filmsDocument, `{"films":[null,{"id":"../x"},{"id":"a","shots":[7,{"id":""}],"fps":"x","shape":"3:1"}]}`).want(t, 200)
	if f := w.readFilm(bob); len(f.Shots) != 0 || f.Shape != "16:9" {
		t.Errorf("a malformed film reads as %+v", f)
	}
}

func TestFailedJobCanBeEditedAndQueued(t *testing.T) {
	w := openDesk(t, nil)
	failed := w.create(200, withFixedSeed)
	id := failed.Jobs[0]
	w.assign(bob, id).begin().end(jobs.Failed, "{}", events.ExecutionError(events.ExecutionErrorData{PromptID: id}), &jobs.Failure{Message: "bad steps"})
	w.get(ann, "/workshop/new?job="+id).want(t, 404)
	if form := w.get(bob, "/workshop/new?job="+id).want(t, 200).body; !strings.Contains(form, `"template":"two_passes.json"`) || !strings.Contains(form, `"value":"77"`) {
		t.Errorf("the form is %s", form)
	}
	again := w.create(200, fmt.Sprintf(`"job":%q,"values":[{"node":"2","widget":"steps","value":"9"}]`, id))
	if got := w.inputs(again.Jobs[0]); got["2.steps"] != "9" || got["2.seed"] != "77" || again.ShotID != failed.ShotID {
		t.Errorf("the new job has %v in the shot %s", got, again.ShotID)
	}
	w.create(200, fmt.Sprintf(`"job":%q`, id)) // An unchanged job repeats no take.
}

func TestSigningInOpensThePageUsedLast(t *testing.T) {
	const film, comfyUI = "/user002/workshop/film", "/user002/"
	w := open(t, options{})
	w.do(&state.SetLevel{Level: state.Level})
	signIn := func(want string) *browser {
		t.Helper()
		b, form := w.browser(), url.Values{"name": {string(bob)}, "password": {right + " of " + string(bob)}}
		if got := b.send("POST", "/login", form.Encode()).want(t, 303).header.Get("Location"); got != want {
			t.Errorf("signing in opens %s, want %s", got, want)
		}
		return b
	}
	signIn(film)
	w.asInstructor(&course.SetDefaults{Defaults: course.Defaults{FirstPage: course.PageComfyUI}})
	signIn(comfyUI)
	w.asInstructor(&course.SetDefaults{})
	w.do(&people.Visit{Name: bob}) // as under an earlier release
	signIn(comfyUI).follow(film).want(t, 200)
	signIn(film).follow(comfyUI+"?shot=x").want(t, 200)
	b := signIn(comfyUI)
	b.send("GET", film, "", "Sec-Fetch-Site: none", "Sec-Fetch-Mode: navigate", "Sec-CH-UA-Mobile: ?1").want(t, 200)
	signIn(comfyUI).follow(film).want(t, 200)
	b.send("POST", comfyUI+"prompt", "{}")
	signIn(film).send("POST", comfyUI+"api/prompt", "{}")
	signIn(comfyUI)
	for _, old := range []string{"desk", "takes"} {
		if got := b.follow("/user002/workshop/"+old+"?variations=a").want(t, 302).header.Get("Location"); got != film+"?variations=a" {
			t.Errorf("%s leads to %s", old, got)
		}
	}
}

func TestTheCardsAddressOpensThePageUsedLastWhileSignedIn(t *testing.T) {
	const film = "/user002/workshop/film"
	w := open(t, options{})
	w.do(&state.SetLevel{Level: state.Level})
	b, form := w.browser(), url.Values{"name": {string(bob)}, "password": {right + " of " + string(bob)}}
	b.send("POST", "/login", form.Encode()).want(t, 303)
	for name, c := range map[string]struct {
		last, target, site string
		headers            []string
		opensFilm          bool
	}{
		"typed":                  {film, "/", "none", nil, true},
		"from the spare address": {film, "/", "cross-site", nil, true},
		"on a phone":             {"/user002/", "/", "none", []string{"Sec-CH-UA-Mobile: ?1"}, true},
		"after using ComfyUI":    {"/user002/", "/", "none", nil, false},
		"Film's link":            {film, "/", "same-origin", nil, false},
		"a reload":               {film, "/", "none", []string{"Cache-Control: max-age=0"}, false},
		"a workflow":             {film, "/?shot=x", "none", nil, false},
		"ComfyUI's own address":  {film, "/user002/", "none", nil, false},
	} {
		b.follow(c.last)
		headers := append([]string{"Sec-Fetch-Site: " + c.site, "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: document"}, c.headers...)
		reply := b.send("GET", c.target, "", headers...)
		if to := reply.header.Get("Location"); reply.status >= 400 || (to == film) != c.opensFilm {
			t.Errorf("%s: got status %d, leading to %q", name, reply.status, to)
		}
	}
}

func TestImageThatFeedsNoOutputIsNotRequired(t *testing.T) {
	dir := t.TempDir()
	flow := strings.Replace(twoPassTemplate, `"nodes":[`, `"nodes":[{"id":4,"type":"LoadImage","outputs":[{"name":"IMAGE","type":"IMAGE","links":[]}],"widgets_values":["logo.png","image"]},`, 1)
	if err := os.WriteFile(filepath.Join(dir, "two_passes.json"), []byte(flow), 0o600); err != nil {
		t.Fatal(err)
	}
	w := openDesk(t, func(c *gateway.Config) { c.TemplateDir = func() string { return dir } })
	if form := w.get(bob, "/workshop/new?template=two_passes.json").want(t, 200).body; strings.Count(form, `"unused":true`) != 1 {
		t.Errorf("the form is %s", form)
	}
	if list := w.get(bob, "/workshop/new/templates").body; !strings.Contains(list, `"inputs":["image"]`) {
		t.Errorf("the templates are %s", list)
	}
	w.create(200, fromTemplate)
}

func TestUndoingAShotListKeepsShotsWithJobs(t *testing.T) {
	w := openDesk(t, nil)
	w.planShots(bob, "Earlier")
	added := w.planShots(bob, "Boats\nGulls\nFog").Added
	w.create(200, fromTemplate+fmt.Sprintf(`,"shot":{"id":%q}`, added[1]))
	w.editFilm(ann, "/shots", map[string]any{"remove": added})
	if got := w.readFilm(bob).titles(); got != "Earlier | Boats | Gulls | Fog" {
		t.Errorf("another user left %q", got)
	}
	for range 2 {
		if got := w.editFilm(bob, "/shots", map[string]any{"remove": added}).titles(); got != "Earlier | Gulls" {
			t.Errorf("the shots are %q", got)
		}
	}
}

func TestRequestsFromAnotherUsersPageAreRefused(t *testing.T) {
	w := open(t, options{})
	w.do(&state.SetLevel{Level: state.Level})
	b := w.browser()
	b.as(t, ann)
	for pageUser, status := range map[string]int{string(ann): 200, string(bob): 401} {
		headers := []string{"Comfyume-User: " + pageUser, "Sec-Fetch-Site: same-origin", "Content-Type: application/json"}
		b.send("GET", "/workshop/film", "", headers...).want(t, status)
		b.send("POST", "/workshop/film", `{"title":"Tides"}`, headers...).want(t, status)
	}
}
