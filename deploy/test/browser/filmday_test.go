//go:build browser

package browser_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// A filmmaker's day on the Film page: they begin with a template, follow a job that another page queued, read what
// they wait for and until when, what holds it up and what the instructor says, and raise their hand. Everybody can
// read each state of it, on a laptop and on a phone, light and dark.
func TestFilmPageThroughTheDay(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, ben := a.Client("user001"), a.Client("user002")
	steer := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(e2e.Binary(t), append(args, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	queue := func(c *e2e.Client, seconds float64) {
		t.Helper()
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0x3366cc, 256, seconds, 1000)}, nil)
	}
	p := deskPage(t, a, "film")
	states := 0
	see := func(name string) {
		t.Helper()
		for i, width := range []int64{1280, 390, 1280, 390} {
			if testing.Short() && i != states%4 {
				continue // the gate sees each state once
			}
			p.Screen(width, 844, i > 1)
			look(t, p, fmt.Sprintf("day-%s-%d-dark=%t", name, width, i > 1))
		}
		p.Screen(1280, 844, false) // On a phone, a message's buttons are in the open Inbox.
		states++
	}
	p.WaitText("What is your first shot?")
	wait(p, ".first [data-template]")
	if got := p.Text(`[...document.querySelectorAll(".first [data-template]")].map((tile) => tile.dataset.template.split("_")[0]).join()`); got != "sketch,sketch,sketch" {
		t.Errorf("Film offers %s, want no test templates", got)
	}
	if _, _, list, err := ann.Do("GET", "/workshop/new/templates", nil); err != nil || !strings.Contains(string(list), "first_picture.json") {
		t.Errorf("programs get no test templates: %s, %v", list, err)
	}
	see("new")

	if code, _, _, err := ann.Do("POST", "/userdata/workflows%2FScene%203%2FShot%2012.json", map[string]any{"nodes": []any{}}); err != nil || code != 200 {
		t.Fatalf("a workflow cannot be saved: %d, %v", code, err)
	}
	queue(ann, 600)
	p.WaitText("Step ")
	p.When(`document.querySelector("[data-job=running] img")?.naturalWidth > 0`)
	queue(ann, 60)
	p.WaitText("You're next")
	see("busy")

	steer("queue", "pause", "--why", "lunch until 13:00")
	steer("class", "say", "Bring one take that you like.")
	inboxShows(t, p, "Bring one take that you like.", "Paused")
	e2e.Until(t, time.Minute, "a job that cannot start is not called next", func() bool {
		return strings.HasPrefix(p.Read(`document.querySelector("[data-job=waiting] .note b")?.textContent ?? ""`), "Waiting")
	})
	see("paused")
	p.Click("^OK$")
	inboxShows(t, p, "Paused by the instructor. Lunch until 13:00.")
	e2e.Until(t, time.Minute, "it is read", func() bool { return !strings.Contains(p.Read(`document.body.innerText`), "Bring one take") })
	steer("queue", "resume")

	for _, mode := range [][]string{{"demo"}, {"sprint", "3"}, {"wind-down", "23:59"}} {
		steer(append([]string{"queue", "class"}, mode...)...)
		p.WaitText(map[string]string{"demo": "The instructor is giving a demo", "sprint": "Everyone is limited to 3 jobs", "wind-down": "The class ends at"}[mode[0]])
		see(mode[0])
	}
	steer("queue", "class", "free")

	stopped := listed(t, ann)[0].ID
	clickInView(p, `[aria-label^="Stop the job"]`)
	p.WaitText("was stopped")
	p.Text(`([...document.querySelectorAll(".toast button")].find((b) => b.textContent === "Undo").click(), "")`)
	e2e.Until(t, time.Minute, "the same waits again", func() bool {
		open := listed(t, ann) // The stopped job is listed until its GPU has released it.
		return len(open) == 2 && open[0].ID != stopped && open[1].ID != stopped
	})
	ann.JSON(t, "POST", "/queue", map[string]any{"clear": true}, nil)
	ann.JSON(t, "POST", "/interrupt", map[string]any{}, nil)
	p.When(`!document.querySelector("[data-job]")`)
	see("idle")

	steer("queue", "pause")
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0, 256, 60, 1000), "prompt_id": "0f8fad5b-d9cb-469f-a165-70867728950e"}, nil)
	steer("job", "cancel", "0f8fad5b")
	p.WaitText("Removed from the queue")
	p.WaitText("The job was cancelled by")
	see("cancelled")
	clickInView(p, `[data-job=failed] [aria-label^="Dismiss"]`)
	p.When(`!document.querySelector("[data-job]")`)
	steer("queue", "resume")

	p.Click("^Raise hand$")
	p.WaitText("What do you need help with?")
	see("hand")
	p.Text(`document.querySelector("dialog textarea").value = "My film is black"`)
	p.Text(`(document.querySelector("dialog [data-yes]").click(), "")`)
	p.WaitText("Hand raised")
	var class struct{ Hand struct{ Text string } }
	if ann.JSON(t, "GET", "/workshop/class", nil, &class); class.Hand.Text != "My film is black" {
		t.Errorf("the instructor reads %q", class.Hand.Text)
	}

	queue(ben, 600) // nobody hears of others' work
	if slices.ContainsFunc([]string{"Step ", "SketchSlow"}, func(s string) bool { return strings.Contains(p.Text(`document.querySelector("main").innerText`), s) }) {
		t.Error("Ann's film shows Ben's job")
	}
	for _, old := range []string{"desk", "takes"} {
		p.Goto(a.URL + "/user001/workshop/" + old)
		wait(p, "main.film .prompt-bar")
	}

	var room struct{ Used int64 }
	ann.JSON(t, "GET", "/workshop/takes", nil, &room)
	steer("queue", "quota", "user001", fmt.Sprintf("--disk=%dB", room.Used+1))
	p.Reload()
	inboxShows(t, p, "Your storage is almost full", "B. Free up space")
	see("full")
	steer("queue", "quota", "user001", fmt.Sprintf("--disk=%dB", room.Used-1))
	p.Reload()
	inboxShows(t, p, "Your storage is full")
}
