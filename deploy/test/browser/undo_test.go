//go:build browser

package browser_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// deletable is something that a participant deletes from a page. Each of its steps has its own Undo.
type deletable struct {
	name  string
	steps []deleteStep
}

type deleteStep struct {
	page     *browser.Page
	clicks   []string // selectors, or "selector|text"
	warnings []string // in the dialog that the last click confirms
	gone     string   // leaves the workspace's description
}

// TestDeleteAndUndo plays the seeds in COMFYUME_TEST_SEEDS, such as 1-50. Each deletes every pair of things, and
// undoes that in a random order. Consecutive seeds delete a pair in opposite orders.
func TestDeleteAndUndo(t *testing.T) {
	t.Parallel()
	w := newUndoWorkspace(t)
	before := w.describe()
	for _, seed := range testSeeds(t, "1-2") {
		random := rand.New(rand.NewPCG(seed, 0))
		for i, a := range w.things {
			for _, b := range w.things[:i] {
				pair := []deletable{a, b}
				if (seed+uint64(i))%2 == 0 {
					slices.Reverse(pair)
				}
				steps := slices.Concat(pair[0].steps, pair[1].steps)
				order := random.Perm(len(steps))
				t.Logf("seed %d: delete %s, then %s; undo in the order %v", seed, pair[0].name, pair[1].name, order)
				for n, step := range steps {
					w.delete(n, step)
				}
				for _, n := range order {
					w.undo(n, steps[n].page)
				}
				w.await("everything is as before:\n"+before, func(now string) bool { return now == before })
			}
		}
	}
}

// undoWorkspace has two films, each open in its own tab.
type undoWorkspace struct {
	t            *testing.T
	ann          *e2e.Client
	advert       string // the second film's ID
	main, second *browser.Page
	things       []deletable
}

type undoTake struct {
	ID, Job string
	File    struct{ Filename string }
}

// newDraftWorkspace returns an empty workspace without tabs.
func newDraftWorkspace(t *testing.T, a *e2e.Agent) *undoWorkspace {
	w := &undoWorkspace{t: t, ann: a.Client("user001")}
	e2e.Until(t, time.Minute, "the template can make drafts", func() bool {
		_, _, raw, _ := w.ann.Do("GET", "/workshop/new?template=sketch_image_to_video.json", nil)
		return strings.Contains(string(raw), `"two_stage":true`)
	})
	return w
}

// shortDraftFrom returns the fields of a request for a draft that starts from an image.
func shortDraftFrom(image string) string {
	return fmt.Sprintf(`"template":"sketch_image_to_video.json","draft":true,"values":[{"node":"1","widget":"image","value":%q},{"node":"2","widget":"length","value":"9"}]`, image)
}

func newUndoWorkspace(t *testing.T) *undoWorkspace {
	a := start(t, usual)
	w := newDraftWorkspace(t, a)
	var planned struct{ Added []string }
	w.post("film/shots", `{"shots":[{"title":"One"},{"title":"Two","prompt":"Fog"},{"title":"Three","prompt":"Rain"},{"title":"Four"}]}`, &planned)
	shots := planned.Added
	w.post("film/shot", fmt.Sprintf(`{"id":%q,"aside":true}`, shots[2]), nil)
	red, blue := w.make(shots[0], `"template":"sketch_text_to_image.json"`), w.make(shots[0], `"template":"sketch_text_to_image.json"`)
	w.post("film/references", fmt.Sprintf(`{"name":"Blue","value":"%s [output]"}`, blue.File.Filename), nil)
	w.post("film/references", fmt.Sprintf(`{"name":"Red","value":"%s [output]"}`, red.File.Filename), nil)
	fromRed := shortDraftFrom(red.File.Filename + " [output]")
	two, four := w.make(shots[1], fromRed), w.make(shots[3], fromRed)
	w.post("takes/mark", fmt.Sprintf(`{"ids":[%q,%q],"mark":"star"}`, two.ID, four.ID), nil)
	var share, advert struct{ ID string }
	w.post("takes/"+two.ID+"/share", `{"class":true,"title":"Fog"}`, &share)
	w.post("shared/"+share.ID+"/comments", `{"text":"Too dark?"}`, nil)
	w.post("takes/"+four.ID+"/share", `{"instructor":true,"people":["user002"],"workflow":true}`, nil)
	w.post("films", `{"title":"Advert"}`, &advert)
	w.advert = advert.ID
	w.post("cut/add?film="+w.advert, fmt.Sprintf(`{"ids":[%q]}`, four.ID), nil)

	instruct(t, a, "queue", "pause")
	w.post("new", fmt.Sprintf(`{"take":%q,"in_full":true,"as_version":true}`, two.ID), nil)
	w.post("new", fmt.Sprintf(`{"take":%q,"in_full":true,"as_version":true,"overnight":true}`, four.ID), nil)
	w.post("new?film="+w.advert, `{"template":"sketch_text_to_image.json","shot":{"title":"Bottle"}}`, nil)

	b, address := browser.NewBrowser(t), a.URL+"/user001/workshop/film?film="
	w.main = browser.Open(t, browser.Options{URL: address + "first", User: "user001", Password: w.ann.Pass, Browser: b, ReducedMotion: true})
	w.main.Screen(1440, 2000, false) // Rows off the screen aren't drawn.
	w.second = browser.Open(t, browser.Options{URL: address + w.advert, Browser: b, ReducedMotion: true})

	inPlayer := func(take undoTake, clicks ...string) []string {
		return append([]string{fmt.Sprintf(`[data-take=%q] .picture`, take.ID), moreActions}, clicks...)
	}
	deleteTake := func(take undoTake, warnings ...string) deleteStep {
		return deleteStep{w.main, inPlayer(take, "button|Delete take", "dialog [data-yes]"), warnings, "take " + take.ID}
	}
	deleteShot := func(title, id string) deleteStep {
		return deleteStep{w.main, []string{fmt.Sprintf(`[aria-label="Actions for %s"]`, title), "button|Delete shot"}, nil, "shot " + id}
	}
	w.things = []deletable{
		{"a shot that is set aside", []deleteStep{deleteShot("Three", shots[2])}},
		{"a shot with its take", []deleteStep{deleteTake(two, "shared", "1 full render"), deleteShot("Two", shots[1])}},
		{"a take in another film's cut", []deleteStep{deleteTake(four, "Advert", "shared", "1 full render")}},
		{"a reference's take", []deleteStep{deleteTake(red, "reference Red", "make variations")}},
		{"a reference", []deleteStep{{w.main, inPlayer(blue, "button|Save as reference", "button|Remove reference"), nil, "reference Blue"}}},
		{"a film", []deleteStep{{w.second, []string{".film-title", "button|Delete…", "dialog [data-yes]"}, []string{"1 waiting job"}, "Bottle"}}},
	}
	return w
}

func (w *undoWorkspace) post(route, body string, reply any) {
	w.t.Helper()
	w.ann.JSON(w.t, "POST", "/workshop/"+route, body, reply)
}

// make queues a take in a shot, and waits for it.
func (w *undoWorkspace) make(shot, fields string) undoTake {
	var queued struct{ Jobs []string }
	w.post("new", fmt.Sprintf(`{"shot":{"id":%q},%s}`, shot, fields), &queued)
	allEnded(w.t, w.ann)
	var list struct{ Takes []undoTake }
	w.ann.JSON(w.t, "GET", "/workshop/takes", nil, &list)
	return list.Takes[slices.IndexFunc(list.Takes, func(take undoTake) bool { return take.Job == queued.Jobs[0] })]
}

// describe lists everything that deleting and undoing must leave unchanged, one line each.
func (w *undoWorkspace) describe() string {
	var lines []string
	list := func(route, field, kind string, names ...string) {
		var reply map[string]json.RawMessage
		var items []map[string]any
		_, _, raw, err := w.ann.Do("GET", "/workshop/"+route, nil)
		requireOK(w.t, cmp.Or(err, json.Unmarshal(raw, &reply)))
		if reply[field] != nil { // A deleted film has none.
			requireOK(w.t, json.Unmarshal(reply[field], &items))
		}
		for _, item := range items {
			line := kind
			for _, name := range names {
				line += fmt.Sprint(" ", item[name])
			}
			lines = append(lines, line)
		}
	}
	list("shared", "mine", "share", "id", "take", "title", "to", "workflow", "comments")
	list("queue", "jobs", "job", "workflow_id", "title", "final_of")
	list("dailies", "dailies", "tonight", "id", "draft", "state")
	slices.Sort(lines)
	list("takes", "takes", "take", "id", "shot_id", "shot_title", "n", "mark")
	list("film", "references", "reference", "name", "value")
	for _, film := range []string{"first", w.advert} {
		list("film?film="+film, "shots", "shot", "id", "title", "prompt", "aside")
		list("cut?film="+film, "clips", "clip of "+film, "id", "in", "out", "gap")
	}
	return strings.Join(lines, "\n")
}

func (w *undoWorkspace) await(what string, done func(description string) bool) {
	w.t.Helper()
	for began := time.Now(); ; time.Sleep(150 * time.Millisecond) {
		now := w.describe()
		if done(now) {
			return
		}
		if time.Since(began) > time.Minute {
			w.t.Fatalf("timed out until %s\n\nThe workspace is:\n%s", what, now)
		}
	}
}

// delete keeps the toast's Undo button as undo[n], because a toast disappears after a few seconds.
func (w *undoWorkspace) delete(n int, step deleteStep) {
	w.t.Helper()
	p := step.page
	p.BringToFront()
	p.Text(`document.querySelector("#toasts").replaceChildren(), ""`)
	for i, click := range step.clicks {
		if i == len(step.clicks)-1 && step.warnings != nil {
			wait(p, "dialog [data-yes]")
			shown := p.Text(`document.querySelector("dialog [data-yes]").closest("dialog").textContent`)
			for _, warning := range step.warnings {
				if !strings.Contains(shown, warning) {
					w.t.Errorf("the dialog doesn't mention %q: %s", warning, shown)
				}
			}
		}
		selector, text, _ := strings.Cut(click, "|")
		find := fmt.Sprintf(`[...document.querySelectorAll(%q)].find((e) => e.checkVisibility() && e.textContent.includes(%q))`, selector, text)
		if text == "Delete shot" { // An open menu isn't redrawn when the shot's last job leaves.
			p.When(fmt.Sprintf(`%s || (document.querySelector(%q)?.click(), false)`, find, step.clicks[0]))
		}
		p.When(fmt.Sprintf(`((e) => e && (setTimeout(() => e.click()), true))(%s)`, find))
	}
	p.When(fmt.Sprintf(`((window.undo ??= [])[%d] = document.querySelector("#toasts .toast:not([data-tone]) button"))`, n))
	w.await("this is gone: "+step.gone, func(now string) bool {
		take, isTake := strings.CutPrefix(step.gone, "take ")
		return !strings.Contains(now, step.gone) && !(isTake && strings.Contains(now, " "+take+"\n")) // nor is its full render queued
	})
	p.When(`(document.querySelector('.player [aria-label="Close"]')?.click(), !document.querySelector("dialog[open]") && !history.state?.dialog)`)
}

func (w *undoWorkspace) undo(n int, p *browser.Page) {
	w.t.Helper()
	p.BringToFront()
	p.Text(fmt.Sprintf(`undo[%d].click(), ""`, n))
	if p == w.second {
		p.When(`document.querySelector(".film-title")?.textContent === "Advert"`)
		return
	}
	waitUntilSaved(p)
}
