//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/ui"
)

func TestInstructorPlaysAVideo(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := instructor(t, a)
	p.WaitText("The queue is empty")
	becomes := func(what, expression string) {
		t.Helper()
		e2e.Until(t, time.Minute, what, func() bool { return p.Read("String(Boolean("+expression+"))") == "true" })
	}
	p.ClickOn("#tile-user001", 1) // results appear in a panel that is already open
	var accepted struct{}
	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(0xff0000, 64, 48, 24, "shot")}, &accepted)
	becomes("the tiles of a class of two are not tall strips",
		`((box) => box.width > box.height)(document.querySelector(".tile-picture").getBoundingClientRect())`)
	becomes("the panel shows a poster", `document.querySelector("#panel .take img")?.naturalWidth`)

	p.ClickOn("#panel .take", 1)
	const video = `document.querySelector(".player video")`
	becomes("the video plays with audio", video+`?.webkitAudioDecodedByteCount > 0 && `+video+`.currentTime > 0 && !`+video+`.muted`)
	p.Text(`(() => { const seek = document.querySelector(".transport input"); seek.value = 36; seek.dispatchEvent(new Event("input")); return ""; })()`)
	p.WaitText("frame 37 of 48")
	p.WaitText("To see the prompt and seed, ask to view")
	p.WaitText("You can comment once user001 shares this take")
	p.WaitText("A download can contain the workflow and its API keys")
	becomes("the video is at 1.5 s", `!`+video+`.seeking && Math.abs(`+video+`.currentTime - 1.52) < 0.02`)
	keep(p, "dashboard-player")
	if n := p.Text(`String(document.querySelectorAll(".player :is(textarea, .star, .reject, [aria-label='More actions'])").length)`); n != "0" {
		t.Errorf("the instructor has %s controls that change the take", n)
	}

	source := p.Text(video + ".src")
	fetch := func() (code int, length int64) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, source, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Range", "bytes=0-9")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if err := response.Body.Close(); err != nil {
			t.Fatal(err)
		}
		return response.StatusCode, response.ContentLength
	}
	if code, length := fetch(); code != http.StatusPartialContent || length != 10 {
		t.Errorf("range request: got %d with a length of %d", code, length)
	}
	p.ClickOn(`.player [aria-label="Close"]`, 1)

	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(0x0000ff, 64, 48, 24, "shot")}, &accepted)
	becomes("the second result appears", `document.querySelectorAll("#panel .take").length === 2`)
	p.ClickOn("#panel .take", 1)
	p.ClickOn(".player .comparer", 1)
	p.WaitText("Only the files are compared here") // their settings are private
	p.ClickOn(`.player [aria-label="Close"]`, 1)

	p.ClickOn(`#panel [aria-label="Close"]`, 1)
	e2e.Until(t, time.Minute, "closing the panel revokes the URL", func() bool { code, _ := fetch(); return code == http.StatusUnauthorized })

	showPage(p, "activity")
	unfold(p)
	p.WaitText("viewed user001's results")
	quiet(t, p)
}

func TestStageIsShownForAJobWithoutPreviews(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := instructor(t, a)
	var accepted struct{}
	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(7, 16, 600, 600), "extra_data": map[string]any{"preview_method": "none"}}, &accepted)
	wait(p, "#tile-user001 .progress[aria-valuenow]")
	e2e.Until(t, time.Minute, "the tile names the stage", func() bool {
		return p.Read(`document.querySelector("#tile-user001 .tile-stage")?.textContent ?? ""`) == "Processing"
	})
	p.Text(`import(new URL("feed.js", document.querySelector("script[src$='/app.js']").src)).then((feed) => feed.post({ user: "" }, "api/link")).then(([error]) => error)`) // as My ComfyUI does, without opening it
	p.Click("^People")
	p.WaitText("instructor")
	p.Click("^Class")
	wait(p, "#tile-user001")
	if p.Text(`String(Boolean(document.getElementById("tile-instructor")))`) != "false" {
		t.Error("the instructor has a tile on the wall")
	}
}

func TestWallPicturesDoNotShrinkToStrips(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for _, size := range []int{21, 30} {
		p := browser.Open(t, browser.Options{FrontendLabel: "wall", URL: show(t, lesson{change: func(v *status.View) {
			for n := len(v.People); n < size; n++ {
				v.People = append(v.People, status.Person{Name: cluster.User(fmt.Sprint("late", n)), Title: "Late Arrival"})
			}
			v.People = append(v.People, status.Person{Name: "instructor", Title: "instructor", Instructor: true})
		}}, pictures())})
		p.WaitText("Late Arrival")
		p.Screen(1440, 900, false)
		keep(p, fmt.Sprint("wall-", size))
		if got := p.Text(`String(document.querySelectorAll(".tile").length)`); got != strconv.Itoa(size) {
			t.Errorf("%d participants have %s tiles", size, got)
		}
		ratio, err := strconv.ParseFloat(p.Text(`String(((box) => box.width / box.height)(document.querySelector(".tile-picture").getBoundingClientRect()))`), 64)
		if err != nil || ratio > 3 {
			t.Errorf("%d participants: pictures are %.1f:1, %v", size, ratio, err)
		}
	}
}

func TestQueueWithLongNamesFitsAPhone(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{FrontendLabel: "queue", URL: show(t, lesson{change: func(v *status.View) {
		for i := range v.Queue {
			v.Queue[i].Title = "ltx2_text_to_video_distilled_rooftop_final"
		}
	}}, pictures()) + "/#queue"})
	p.WaitText("rooftop_final")
	p.Screen(390, 844, false)
	keep(p, "queue-long-names")
	if got := p.Text(`String(document.querySelector(".table").getBoundingClientRect().right <= 390)`); got != "true" || p.Overflow() != "" {
		t.Errorf("the queue is wider than the screen: %q", p.Overflow())
	}
}

func TestNeedsAttentionOffersAButtonForEachFix(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	_, checkup := everyCondition()
	older := status.Finding{Check: "dashboard", Level: status.Fail, What: "An older server's fault", Cure: cure.Renew.Say() + " " + cure.Resume.Say()}
	checkup.Findings = append(checkup.Findings, older)
	rooms := ui.Room{
		"GET /api/plan":   func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `null`) },
		"GET /api/models": func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `{"models":[],"terms":{}}`) },
	}
	server := httptest.NewServer(ui.Handler(lesson{change: func(v *status.View) {
		v.Problems, v.Verdict.Words = checkup.Findings, checkup.Words
		v.Templates = []status.Template{
			{Name: "flux", Lacks: "flux.safetensors", Runs: []cluster.WorkerID{}},
			{Name: "grain", Lacks: "node FilmGrain", Runs: []cluster.WorkerID{}},
		}
		v.Nodes = append(v.Nodes, status.Node{ID: "studio-id", Name: "studio", Roles: []cluster.Role{cluster.GPU}, State: "alive", Drained: "admin"})
		v.Workers = append(v.Workers,
			status.Worker{ID: "studio/1", Node: "studio", State: "idle", Ours: true},
			status.Worker{ID: "studio/10", Node: "studio", State: "stopped", Ours: true})
	}}, rooms))
	t.Cleanup(server.Close)
	p := browser.Open(t, browser.Options{FrontendLabel: "plan", URL: server.URL + "/#plan"})
	showAttention(p)
	p.WaitText(older.What)
	rows := readJSON[map[string][2]string](t, p, `Object.fromEntries([...document.querySelectorAll("#panel .problems > li")]
		.map((row) => [row.dataset.key.split(" {")[0], [row.dataset.tone, row.querySelector(".button")?.textContent ?? ""]]))`)
	for _, f := range checkup.Findings[:len(checkup.Findings)-1] {
		if row, listed := rows[f.Code]; !listed || row[1] != f.Button.Label || (row[0] == "none") != (f.Informational || f.NextStep) {
			t.Errorf("%s: got the tone and button %q, want the button %q", f.Code, row, f.Button.Label)
		}
	}
	p.WaitText(older.Cure)
	keep(p, "plan-fixes")
	p.Screen(390, 844, false)
	keep(p, "plan-fixes-390")
	if wider := p.Overflow(); wider != "" {
		t.Errorf("the page is %s pixels wider than the screen", wider)
	}

	// Each target starts below the fold.
	for _, link := range []struct{ button, target string }{
		{"View machine", `document.activeElement.closest('[data-machine="studio"]')`},
		{"View node packs", `document.activeElement.matches("h2") && document.activeElement.textContent === "Node packs"`},
	} {
		press(p, link.button)
		e2e.Until(t, time.Minute, link.button+" shows its target", func() bool {
			const inView = `((box) => scrollY === 0 && box.top >= 0 && box.bottom <= innerHeight && box.right <= innerWidth)(document.activeElement.getBoundingClientRect())`
			return p.Read("String(Boolean("+link.target+") && "+inView+")") == "true"
		})
		keep(p, "plan-"+strings.ReplaceAll(link.button, " ", "-"))
		if p.Text(`String(document.documentElement.scrollHeight > innerHeight)`) != "false" {
			t.Error("the whole dashboard can be scrolled out of the window")
		}
		showPage(p, "plan")
		showAttention(p)
		p.WaitText(older.What)
	}
	pressMatching(p, "^Add a GPU")
	wait(p, "dialog[open]")
}
