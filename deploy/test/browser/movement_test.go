//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
	"github.com/ahelme/comfyume/ui"
)

// queueInShot queues a graph from the canvas, in the workflow with this number.
func queueInShot(t *testing.T, c *e2e.Client, shot int, graph any) {
	t.Helper()
	workflow := map[string]any{"id": fmt.Sprintf("8f0e9ad0-1d1c-4a3a-9d2b-%012d", shot), "nodes": []any{}}
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": workflow}, "workshop": map[string]any{"name": fmt.Sprint("Harbour ", shot)}}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "extra_data": extra}, nil)
}

// boxesOf lists the positions and sizes of the elements that a selector matches.
func boxesOf(p *browser.Page, selector string) string {
	return p.Text(fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => e.getBoundingClientRect())
		.map((r) => [r.x, r.y, r.width, r.height].map(Math.round)).join(" ")`, selector))
}

func TestNothingMovesOnFilm(t *testing.T) {
	t.Parallel()
	for _, width := range []int64{1440, 390} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			t.Parallel()
			a := start(t, usual)
			ann := a.Client("user001")
			for shot := 1; shot <= 2; shot++ {
				queueInShot(t, ann, shot, e2e.Video(0x305080*shot, 64, 24, 12, "clip"))
				allEnded(t, ann)
			}
			p := deskPage(t, a, "film")
			p.Screen(width, 900, true)
			waitForBar(p)
			see := func(name string) { look(t, p, fmt.Sprintf("still-%s-%d", name, width)) }

			p.NothingMoves("messages, a comment and a pause", func() {
				sendFiveMessages(t, a)
				inboxShows(t, p, "Screening in five minutes", "Inbox 4")
			})
			for i := range 3 {
				queueInShot(t, ann, 1, e2e.Slow(0x508030+i, 64, 0.5, 4))
			}
			queueInShot(t, ann, 1, map[string]any{
				"1": map[string]any{"class_type": "EmptyImage", "inputs": map[string]any{"width": 16, "height": 16, "batch_size": 1, "color": 0}},
				"2": map[string]any{"class_type": "SketchFail", "inputs": map[string]any{"image": e2e.Link("1", 0), "mode": "raise"}},
				"9": map[string]any{"class_type": "SaveImage", "inputs": map[string]any{"images": e2e.Link("2", 0), "filename_prefix": "a"}},
			})
			becomes(t, p, `document.querySelectorAll("[data-job=waiting]").length`, "4")
			p.When(`document.querySelector(".bar-notes").textContent.includes("paused")`)
			see("waiting")
			tiles := boxesOf(p, ".tile")
			p.NothingMoves("three takes and a failure", func() {
				instruct(t, a, "queue", "resume")
				becomes(t, p, `[...document.querySelectorAll("[data-job]")].map((e) => e.dataset.job).join()`, "failed")
				p.When(`!document.querySelector(".bar-notes").textContent`)
			})
			if got := boxesOf(p, ".tile"); got != tiles {
				t.Errorf("the results are at %s, but their jobs were at %s", got, tiles)
			}
			p.NothingMoves("an upload and two renders", func() {
				upload(t, ann, nil, "a.mp4", mediatest.Clip{}.Bytes(t))
				addUploadsToCut(t, ann)
				for range 2 {
					ann.JSON(t, "POST", "/workshop/cut/render", struct{}{}, nil)
					e2e.Until(t, 2*time.Minute, "the cut is rendered", func() bool {
						var render struct{ State string }
						ann.JSON(t, "GET", "/workshop/cut/render", nil, &render)
						return render.State == "done"
					})
					wait(p, ".renders .shot")
				}
				becomes(t, p, `document.querySelectorAll(".renders .tile").length`, "2")
			})
			see("finished")
			p.NothingMoves("an outage", func() {
				signal := func(s syscall.Signal) {
					if err := syscall.Kill(a.PID(), s); err != nil {
						t.Error(err)
					}
				}
				signal(syscall.SIGSTOP)
				defer signal(syscall.SIGCONT)
				wait(p, "body[data-outage]")
				see("outage")
				signal(syscall.SIGCONT)
				inboxShows(t, p, "Screening in five minutes")
			})

			// Updates from another tab add tiles to the row under the pointer, and lines to the row above it.
			take := fmt.Sprintf("[data-take=%q]", p.Text(`document.querySelector(".shot:nth-child(2) [data-take]").dataset.take`))
			p.PointAt(take)
			before := boxesOf(p, take)
			instruct(t, a, "queue", "pause")
			for i := range 9 {
				queueInShot(t, ann, 1+i/8, e2e.Slow(i, 16, 0, 1))
			}
			becomes(t, p, `document.querySelectorAll("[data-job=waiting]").length`, "9")
			added := boxesOf(p, take)
			ann.JSON(t, "POST", "/queue", map[string]any{"clear": true}, nil)
			becomes(t, p, `document.querySelectorAll("[data-job=waiting]").length`, "0")
			if added != before {
				t.Errorf("the take under the pointer went from %s to %s", before, added)
			}
			if removed := boxesOf(p, take); removed != before {
				t.Errorf("after the jobs were cancelled, the take under the pointer went from %s to %s", before, removed)
			}

			p.Text(`document.querySelector(".inbox-toggle").focus(), ""`)
			p.Type(kb.Enter)
			p.NothingMoves("a message in the open Inbox", func() {
				instruct(t, a, "class", "say", "Back at two.")
				inboxShows(t, p, "Back at two.", "Coming over now.")
			})
			p.Type("\t\t")
			wait(p, "#inbox li :focus")
			p.Type(kb.Escape)
			wait(p, `.inbox-toggle[aria-expanded=false]:focus`)
			p.Text(`document.querySelector("[data-job=failed] .picture").focus(), ""`)
			p.Type(kb.Enter)
			if got := p.Text(`document.querySelector("dialog[open]").innerText`); !strings.Contains(got, "Simulated failure from SketchFail.") {
				t.Errorf("the failure's details are %q", got)
			}
			p.Type(kb.Escape)

			ann.JSON(t, "POST", "/workshop/film", map[string]any{"shape": "9:16"}, nil)
			ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{p.Text(`document.querySelector("[data-take]").dataset.take`)}, "mark": "star"}, nil)
			wait(p, "[data-portrait] [data-chosen]")
			p.When(`[...document.querySelectorAll(".picture, .strip button")].every((e) => Math.abs(e.offsetWidth / e.offsetHeight - 9 / 16) < 0.02)`)
			p.Text(`scrollTo(0, 0), ""`)
			see("portrait")
			fitsEveryWidth(t, p, "Film")
		})
	}
}

func TestOneTakeOrItsWholeBatchIsCancelled(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	instruct(t, a, "queue", "pause")
	chooseTemplate(p, "sketch_text_to_image")
	typePrompt(p, "Fog")
	setInBar(p, "count", "4")
	queueFromBar(p)
	const waiting = `document.querySelectorAll("[data-job=waiting]").length`
	becomes(t, p, waiting, "4")
	p.ClickOn(`[aria-label^="Cancel 1 take"]`, 1)
	becomes(t, p, waiting, "3")
	p.ClickOn("[data-job] .note", 1)
	p.Click("^Cancel all 3$")
	p.WaitText("Make the first take")
	allEnded(t, ann)
}

func TestNothingMovesWhileFilmLoads(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	instruct(t, a, "queue", "pause")
	instruct(t, a, "class", "say", "Back at two.")
	p := deskPage(t, a, "film")
	for _, width := range []int64{1440, 1024, 390} {
		p.Screen(width, 900, true)
		p.NothingMovesOnReload(func() {
			waitForBar(p)
			inboxShows(t, p, "Back at two.")
		})
		if width == 390 {
			p.ClickOn(".folded", 1)
		}
		look(t, p, fmt.Sprint("still-first-", width))
	}
}

func TestJobsAndHandsMoveNothingOnTheDashboard(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := instructor(t, a)
	p.Screen(1440, 900, false)
	p.WaitText("The queue is empty.")
	for i, page := range []string{"class", "queue"} {
		user := fmt.Sprint("user00", i+1)
		p.ClickOn(`#nav [href="#`+page+`"]`, 1)
		wait(p, `#nav [aria-current][href="#`+page+`"]`)
		p.NothingMoves("jobs and a raised hand on "+page, func() {
			a.Client(user).JSON(t, "POST", "/workshop/hand", map[string]string{"text": "Help"}, nil)
			for colour := range 6 {
				queue(t, a, user, colour)
			}
			becomes(t, p, `document.querySelector("#nav .count").textContent`, fmt.Sprint(6*(i+1)))
		}, ".table tbody", ".wall", ".needs-short")
	}
}

func TestATileKeepsItsPlaceWhenTheTakesAreReadJustBeforeItsJobEnds(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	queueInShot(t, ann, 1, e2e.Slow(1, 16, 0, 1))
	allEnded(t, ann)
	instruct(t, a, "queue", "pause")
	queueInShot(t, ann, 1, e2e.Slow(2, 16, 0, 1))
	p := deskPage(t, a, "film")
	wait(p, "[data-job=waiting]")
	waitForBar(p)
	// The first list that has the new file shows it as it was before its job ended.
	p.Text(`((real) => String(window.fetch = async (url, options) => {
		if (window.wasEarly || !String(url).startsWith("takes?")) return real(url, options);
		const list = await (await real("takes?shots=used")).json();
		if (list.takes.length === 2) window.wasEarly = Object.assign(list.takes[0], { n: undefined, shot_id: undefined });
		return Response.json(list);
	}))(fetch)`)
	p.NothingMoves("the job's end", func() {
		instruct(t, a, "queue", "resume")
		wait(p, `[aria-label^="Take 2 · Harbour 1"]`)
	})
	becomes(t, p, `Boolean(window.wasEarly)`, "true")
}

func TestChangingVerdictMovesNoButton(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	const (
		short = "Ready for class."
		long  = "Not ready for class: none of your templates has a current, successful rehearsal. Nothing is being backed up. " +
			"2 other warnings. Not checked: the GPUs (none is running) and the machines."
	)
	var verdict atomic.Value
	verdict.Store(short)
	todo := condition.NoBackups.New(condition.Args{})
	p := browser.Open(t, browser.Options{FrontendLabel: "verdict", URL: serveLesson(t, func(v *status.View) {
		v.Verdict.Words, _ = verdict.Load().(string)
		v.Checklist = []status.ChecklistStep{{Key: "backups", Stage: "safety", Reason: &todo}}
	}, pictures(), ui.Room{"GET /api/plan": answers(`null`)}) + "/#checklist"})
	change := func() {
		for _, words := range []string{long, short} {
			verdict.Store(words)
			p.WaitText(words)
		}
	}
	p.WaitText("Set up backups")
	for _, width := range []int64{390, 1440} {
		p.Screen(width, 900, false)
		p.NothingMoves(fmt.Sprint("the checklist's verdict at ", width), change)
	}
	showAttention(p)
	p.WaitText("Check readiness")
	for _, width := range []int64{390, 1440} {
		p.Screen(width, 900, false)
		p.NothingMoves(fmt.Sprint("the verdict in Needs attention at ", width), change)
	}
	keep(p, "verdict")
}

func TestAFirstPictureMovesNoButtonInThePersonPanel(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := instructor(t, a)
	p.Screen(1440, 900, false)
	p.WaitText("The queue is empty.")
	p.ClickOn("#tile-user001", 1)
	p.When(`document.querySelector("#panel").innerText.includes("No results yet")`)
	look(t, p, "person-without-picture")
	p.NothingMoves("the first picture", func() {
		a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(0xff0000, 64, 48, 24, "shot")}, nil)
		wait(p, `#panel canvas[data-drawn=result][aria-label="Latest result"]`)
	}, ".wall", ".needs-short", "#panel .jobs", "#panel .takes")
	if got := p.Text(`document.querySelector("#panel .hero").innerText`); got != "" {
		t.Errorf("%q covers the picture", got)
	}
	look(t, p, "person-with-picture")
}
