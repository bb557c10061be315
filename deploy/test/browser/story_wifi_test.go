//go:build browser

package browser_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// The participant's story on a twentieth of a classroom's link. COMFYUME_TEST_SEED chooses other faults.
func TestFilmOnClassroomWiFi(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("COMFYUME_TEST_SEED"), "1"), 10, 64)
	requireOK(t, err)
	f := newSketchStory(t)
	w := newWiFi(t, f.agent, slowlink.Config{RoundTrip: 300 * time.Millisecond, Down: 3e6, Up: 1e6})
	user, network := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	edits := strings.Fields("takes/mark takes/note takes/move takes/remove takes/restore shots/rename film film/shot film/shots film/references failures/dismiss cut")
	w.locked(func() {
		w.loses = func(route string) bool { return slices.Contains(edits, route) && network.IntN(3) == 0 }
	})
	f.queueOverWiFi = func(p *browser.Page) {
		if user.IntN(2) == 0 {
			w.loseNextReply("new")
		}
		for queued := false; !queued; {
			queued = tryQueue(p)
		}
		if user.IntN(2) == 0 {
			w.dropout(p, func() {})
		}
	}
	p := f.page
	p.Goto(w.URL + "/user001/workshop/film")
	play := func(steps ...storyStep) {
		for _, step := range steps {
			f.play(t, p, step)
			waitUntilSaved(p)
			if user.IntN(3) == 0 {
				w.dropout(p, func() {})
			}
		}
	}
	play(f.shootingSteps()...)
	play(storyStep{"offline edits", func(_ *testing.T, p *browser.Page) {
		w.link.Cut(true) // Requests hang instead of failing, and arrive after the page has given up on them.
		f.editOffline(p)
		p.When(offlineNotice)
		w.link.Cut(false)
	}})
	checkEqualsFreshPage(t, p, f.open(t, f.api.Base+"/workshop/film"), shownFilm)
	play(storyStep{"cut", f.edit}, storyStep{"finish", f.finish})
	checkEqualsFreshPage(t, p, f.open(t, f.api.Base+"/workshop/cut"), shownCut)
	play(storyStep{"render", f.render})

	var saved struct {
		Title      string
		Shots      []struct{ Title string }
		References []struct{ Name string }
		Jobs       []any
	}
	var list struct{ Takes []struct{ Mark, Note string } }
	f.api.JSON(t, "GET", "/workshop/film", nil, &saved)
	f.api.JSON(t, "GET", "/api/jobs?status=pending,in_progress,completed", nil, &saved)
	f.api.JSON(t, "GET", "/workshop/takes", nil, &list)
	stars, notes := 0, ""
	for _, take := range list.Takes {
		stars, notes = stars+strings.Count(take.Mark, "star"), notes+take.Note
	}
	got := fmt.Sprintf("%s %v %v, %d jobs, %d takes, %d stars, %s", saved.Title, saved.Shots, saved.References, len(saved.Jobs), len(list.Takes), stars, notes)
	want := screenedTitle + " [{Portrait} {Boats drift} {Gulls take off} {Night falls} {The ferry arrives}] [{Keeper}], 10 jobs, 11 takes, 3 stars, More fog"
	if got != want {
		t.Errorf("the server has\n%s, want\n%s", got, want)
	}
	w.locked(func() { t.Logf("seed %d lost %d of %d replies", seed, w.lost, len(w.posts)) })
}

// tryQueue selects Queue, and reports whether that was confirmed.
func tryQueue(p *browser.Page) bool {
	const queued = `/Queued|Nothing was queued twice/.test(document.querySelector("#toasts").textContent)`
	waitForBar(p)
	p.Text(`document.querySelector("#toasts").replaceChildren(), ""`)
	p.ClickOn(".prompt-bar .go .button", 1)
	p.When(queued + ` || document.body.innerText.includes("Queue again")`)
	return p.Text("String("+queued+")") == "true"
}

func (f *filmStory) editOffline(p *browser.Page) {
	openTake(p, f.shots[1])
	typeNote(p, "More fog")
	closePlayer(p)
	renameShotTo(p, "The keeper", "Portrait")
	chooseShotAction(p, "Night falls", "Move up")
	waitForShots(p, "Portrait|Boats drift|Gulls take off|Night falls|The ferry arrives")
}

const (
	shownFilm = `[...document.querySelectorAll(".film-title, #many, .shot h2, .tile .picture, :is(.tile, .strip) .still .plain, .toast[data-tone]")].map((e) => e.ariaLabel ?? e.textContent)`
	shownCut  = `[...document.querySelectorAll(".film-title, .clip, .sound-name, .clip .plain, .medium .original, .toast[data-tone]")].map((e) => [e.textContent, e.dataset.start, e.dataset.in, e.dataset.out])`
)

func checkEqualsFreshPage(t *testing.T, p, fresh *browser.Page, shown string) {
	t.Helper()
	for _, page := range []*browser.Page{p, fresh} {
		page.Screen(1440, 2400, false) // Only the rows near the window have tiles.
	}
	wait(fresh, ".still img")
	fresh.WaitQuiet()
	want := fresh.Text("String(" + shown + ")")
	fresh.Goto("about:blank")
	p.BringToFront()
	becomes(t, p, shown, want)
	p.Screen(1440, 900, false)
}
