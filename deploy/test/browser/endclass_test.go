//go:build browser

package browser_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

func TestEndingAClassWhileOvernightRendersWait(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	s := newCourseSetup(t, account, account.Env...)
	board, class := s.board, troubledClass{courseSetup: s}
	s.setZone(t, board)
	s.addPeople(t, board)
	class.order(t, status.Order{Verb: "renting/on", Amount: "90 EUR", Renting: &operations.RentingSettings{MaxMachines: 1, Types: []string{rentedType}, Volume: "models"}})
	for _, start := range []time.Time{time.Now().Add(-time.Hour), time.Now().Add(20 * time.Hour)} {
		class.order(t, status.Order{Verb: "timetable/day", At: start.UnixMilli(), Until: start.Add(2 * time.Hour).UnixMilli(), N: 1})
	}
	showPage(board, "class")
	flow, err := os.ReadFile("../../../roles/gateway/templates/workflows/sketch_text_to_video.json")
	requireOK(t, err)
	s.api.JSON(t, "POST", "/userdata/workflows%2FClip.json", string(flow), nil)
	e2e.Until(t, time.Minute, "the template can make drafts", func() bool {
		_, _, form, _ := s.api.Do("GET", "/workshop/new?template=workflows/Clip.json", nil)
		return strings.Contains(string(form), `"two_stage":true`)
	})
	for range 2 {
		s.api.JSON(t, "POST", "/workshop/new", map[string]any{"template": "workflows/Clip.json", "draft": true}, nil)
	}
	drafts := waitForTakes(t, s.api, 2)
	film := browser.Open(t, browser.Options{URL: s.api.Base + "/workshop/film", User: s.api.User, Password: s.api.Pass, FrontendLabel: "film"})
	film.ClickOn(`[aria-label="Film actions"]`, 1)
	film.Click("^Render in full…")
	film.WaitText("Use each shot's newest take?")
	film.Click("^Star and continue$")
	film.WaitText("Render tonight")
	film.ClickOn("dialog[open] footer button", 1)
	s.api.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{drafts[0].ID, drafts[1].ID}, "mark": "star"}, nil)
	film.When(`/[12] chosen/.test(document.body.innerText)`)
	const mainButton = `[...document.querySelectorAll(".render-choices [data-look=main]")].map((b) => b.innerText).join()`
	clickInView(film, ".tile .again")
	becomes(t, film, mainButton, "Render now")
	becomes(t, film, `document.querySelector(".render-choice:last-child p").innerText`, "No night is scheduled yet. Your instructor will see your request.")
	keep(film, "render-in-class")
	film.Click("^Render tonight$")
	waitForTonight(film, 1)

	board.WaitText("1 overnight render waiting")
	showAttention(board)
	keep(board, "overnight-unscheduled")
	press(board, "Schedule overnight renders")
	wait(board, "dialog[data-form=overnight]")
	closeDialog(t, board)
	closePanel(board)

	schedule := func() {
		press(board, "End class")
		becomes(t, board, `document.querySelector("dialog[open] [data-look=main]")?.innerText`, "Schedule and end…")
		board.WaitText("1 overnight render waiting from 1 person")
		s.show(t, board, "end-class")
		board.ClickOn("dialog[open] [data-yes]", 1)
		becomes(t, board, `[...document.querySelectorAll("dialog")].map((box) => box.dataset.form).join()`, "overnight")
	}
	schedule()
	closeDialog(t, board) // Cancelling leaves the class running.
	schedule()
	board.Text(`document.querySelector("dialog [name=until]").value = document.querySelector("#bar").innerText.match(/Ends (\d+:\d+)/)[1]`)
	confirm(t, board)
	board.When(`/Ended \d+:\d+/.test(document.querySelector("#bar").innerText)`)
	waitForTakes(t, s.api, 3)
	e2e.Until(t, time.Minute, "everything has been deleted", func() bool { return len(account.Leftovers()) == 0 })
	if all := account.Instances(); len(all) != 1 {
		t.Errorf("the night didn't use the class's machine: %+v", all)
	}

	film.When(`/Class has ended.\s*The next class starts on/.test(document.querySelector("#inbox").innerText)`)
	wantMainButton := func(want string) {
		t.Helper()
		e2e.Until(t, time.Minute, "the main button is "+want, func() bool {
			film.When(`[...document.querySelectorAll(".tile .again")].some((b) => b.innerText === "Render in full" && !b.click())`)
			wait(film, ".render-choices")
			keep(film, "render-after-class")
			defer closeDialog(t, film)
			return film.Read(mainButton) == want
		})
	}
	wantMainButton("Render tonight")

	// Before a later night, a GPU that accepts jobs is used, and one that is being removed isn't.
	showPage(board, "queue")
	board.Click("^Change schedule$")
	wait(board, "dialog[data-form=overnight]")
	zone, err := time.LoadLocation(classZone)
	requireOK(t, err)
	setField(board, "Start time", time.Now().Add(3*time.Hour).In(zone).Format("15:04"))
	setField(board, "End time", time.Now().Add(6*time.Hour).In(zone).Format("15:04"))
	confirm(t, board)
	class.order(t, status.Order{Verb: "renting/rent", Until: time.Now().Add(time.Hour).UnixMilli()})
	wantMainButton("Render now")
	film.Text(`{
		const real = (window.realFetch = fetch);
		window.fetch = async (url, ...rest) => {
			const response = await real(url, ...rest), form = await response.clone().json().catch(() => ({}));
			return form.estimate ? Response.json({ ...form, estimate: { ...form.estimate, allowance_ms: 0 } }) : response;
		};
	} ""`)
	wantMainButton("Render tonight") // It uses no allowance.
	film.Text(`window.fetch = realFetch, ""`)
	wantMainButton("Render now")
	runTool(t, e2e.Binary(t), "node", "drain", account.Live()[0].Hostname, "--state-dir", s.agent.StateDir)
	wantMainButton("Render tonight")

	// A machine for paid services stays online after class.
	film.Text(`{
		const real = fetch, queue = (window.stubbedQueue = { gpu: false, paid_worker: true, class_ended: true, next_class: "See you soon.", jobs: [] });
		window.fetch = async (url, ...rest) => (/queue$/.test(url) ? Response.json(queue) : real(url, ...rest));
	} ""`)
	film.WaitText("See you soon.")
	film.Text(`Object.assign(stubbedQueue, { gpu: true, next_class: "Also with the night's GPU." }), document.dispatchEvent(new Event("visibilitychange")), ""`)
	film.WaitText("Also with the night's GPU.")
}
