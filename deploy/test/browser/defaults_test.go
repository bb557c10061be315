//go:build browser

package browser_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// withShortNight makes the plan ask for a larger budget until it is 57 EUR.
const withShortNight = `((original) => {
	window.fetch = async (url, ...rest) => {
		const answer = await original(url, ...rest);
		if (!String(url).includes("api/plan")) return answer;
		const plan = await answer.json();
		if (plan.costs.budget.amount !== 57e6) plan.costs.night_budget = { EUR: 57e6 };
		if (window.classesAreShort) plan.costs.course = { summary: "", detail: "", short: true };
		return Response.json(plan);
	};
	return "";
})(window.fetch)`

func TestSchedulingANightOffersTheBudgetThatItNeeds(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	a, board := startWithoutGPU(t, rented.NewAccount(t, "--comfyui-url=sketch"))
	turnOnRenting(t, board)
	board.Text(withShortNight)
	showPage(board, "queue")
	board.Click("^Schedule overnight renders$")
	board.WaitText("Raise the course's budget to 57.00 EUR")
	board.WaitText("Too little of the budget is left, so these renders may not start or finish.")
	board.ClickOn("dialog[open] [type=checkbox]", 1)
	board.Click("^Schedule$")
	start, admin := time.Now().Add(48*time.Hour), &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	admin.JSON(t, "POST", "/api/plan", status.Order{Verb: "timetable/day", At: start.UnixMilli(), Until: start.Add(time.Hour).UnixMilli(), N: 1}, nil)
	board.Text(`String(window.classesAreShort = true)`)
	board.Click("^Change schedule$")
	board.WaitText("a margin for a two-hour job")
	board.WaitText("they can spend part of the increase")
	look(t, board, "night-budget")
	board.Click("^Raise budget and schedule$") // It would be missing if the budget had been raised already.
	showPage(board, "plan")
	board.When(`/57\.00/.test(document.querySelector(".totals")?.innerText)`)
	quiet(t, board)
}

func TestReopeningACourseAsksIfItCanRent(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	a, board := startWithoutGPU(t, rented.NewAccount(t))
	turnOnRenting(t, board)
	runTool(t, e2e.Binary(t), "course", "end", "tomorrow", "--yes", "--state-dir", a.StateDir)
	showPage(board, "plan")
	board.WaitText("course ended")
	chooseFrom(board, "Manage course", "Reopen course")
	board.WaitText("a GPU is rented immediately if")
	confirm(t, board)
	board.WaitText("Course reopened.")
}

func TestRehearsalWaitsForAGPUThatIsStarting(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account, hall := rented.NewAccount(t), e2e.Hall(t) // Its instances never join.
	account.AddSharedVolume("models", "FIN-02", 200)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Env: account.Env})
	board := instructor(t, a)
	showPage(board, "machines")
	turnOnRenting(t, board)
	chooseFrom(board, "Add a machine", "Rent from Verda")
	board.WaitText("Minimum rental time")
	confirm(t, board)
	waitForBanner(t, board, "GPU starting")
	ann := a.Client("user001")
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(0x204060, 64, 2, 24, "video")}, nil)
	if _, _, queue, _ := ann.Do("GET", "/workshop/queue", nil); !strings.Contains(string(queue), "A GPU is starting") {
		t.Errorf("a participant is told %s", queue)
	}
	showPage(board, "plan")
	press(board, "Rehearse")
	board.WaitText("the rehearsal will begin when it's ready")
	showPage(board, "checklist")
	board.When(`/will begin when the GPU is ready/.test(document.querySelector("[data-step=rehearsal]")?.textContent)`)
	showPage(board, "connections")

	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "studio", Args: []string{"--comfyui-url=sketch"}})
	board.WaitText("The rehearsal has begun")
	becomes(t, board, `location.hash`, "#connections")
	showPage(board, "plan")
	board.WaitText("Last rehearsal")
	if all := account.Instances(); len(all) != 1 {
		t.Errorf("%d machines were rented", len(all))
	}
}

func TestRehearsalStopsWaitingForAGPUThatIsReleased(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t) // Its instances never join.
	a, board := startWithoutGPU(t, account)
	turnOnRenting(t, board)
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	admin.JSON(t, "POST", "/api/plan", status.Order{Verb: "renting/rent", Until: time.Now().Add(time.Hour).UnixMilli()}, nil)
	waitForBanner(t, board, "GPU starting")
	showPage(board, "plan")
	press(board, "Rehearse")
	board.WaitText("the rehearsal will begin when it's ready")
	showPage(board, "checklist")
	runTool(t, e2e.Binary(t), "queue", "pause", "--state-dir", a.StateDir) // This hides that a GPU is starting.
	waitForBanner(t, board, "Stopped: queue paused")
	board.When(`/will begin when/.test(document.querySelector("[data-step=rehearsal]").textContent)`)
	admin.JSON(t, "POST", "/api/plan", status.Order{Verb: "renting/release", Name: account.Live()[0].Hostname}, nil)
	board.WaitText("The rehearsal is no longer waiting")
	board.When(`!/will begin when/.test(document.querySelector("[data-step=rehearsal]").textContent)`)
}

func TestWarningRehearsesOnlyTheTemplatesThatItNames(t *testing.T) {
	t.Parallel()
	templates := t.TempDir()
	for _, name := range []string{"done", "due"} {
		lay(t, templates+"/"+name+".json", exampleWorkflow(t, "sketch_text_to_image"))
	}
	a := start(t, usual, "--templates", templates)
	runTool(t, e2e.Binary(t), "rehearse", "done", "--state-dir", a.StateDir)
	board, admin := instructor(t, a), &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	var before, after status.Plan
	admin.JSON(t, "GET", "/api/plan", nil, &before)
	showAttention(board)
	board.When(`((fix) => fix && !fix.click())(document.querySelector('#panel [data-key^="rehearsal-incomplete"] .button'))`)
	e2e.Until(t, time.Minute, "another rehearsal has begun", func() bool {
		after = status.Plan{}
		admin.JSON(t, "GET", "/api/plan", nil, &after)
		return after.Rehearsal.Began > before.Rehearsal.Began
	})
	for _, run := range after.Rehearsal.Lines {
		if run.Template != "due" {
			t.Errorf("%s was rehearsed again", run.Template)
		}
	}
}

func TestRenderCutOffersTheShotsThatHaveNoStar(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	flow, err := os.ReadFile("../../../roles/gateway/templates/workflows/sketch_text_to_video.json")
	requireOK(t, err)
	ann.JSON(t, "POST", "/userdata/workflows%2FClip.json", string(flow), nil)
	e2e.Until(t, time.Minute, "the workflow has a form", func() bool {
		_, _, form, _ := ann.Do("GET", "/workshop/new?template=workflows/Clip.json", nil)
		return strings.Contains(string(form), `"two_stage":true`)
	})
	var ids []string
	for i, title := range []string{"Starred", "Unmarked", "Rejected"} {
		ann.JSON(t, "POST", "/workshop/new", map[string]any{"template": "workflows/Clip.json", "draft": true}, nil)
		ids = append(ids, waitForTakes(t, ann, i+1)[0].ID)
		ann.JSON(t, "POST", "/workshop/takes/move", map[string]any{"ids": ids[i:], "title": title}, nil)
	}
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": ids[:1], "mark": "star"}, nil)
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": ids[2:], "mark": "reject"}, nil)
	p := deskPage(t, a, "cut")
	p.WaitText("1 clip")
	p.Click("^Render cut$")
	p.WaitText("Your cut leaves out 1 shot")
	look(t, p, "cut-unstarred-shots")
	p.Click("^Leave out$")
	p.WaitText("Your cut has 1 draft")
	p.Click("^Cancel$")
	p.Click("^Render cut$")
	p.ClickOn("dialog [data-yes]", 1)
	p.WaitText("2 clips")
	p.WaitText("Your cut has 2 drafts")

	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": ids[:2], "mark": ""}, nil)
	p.Goto(a.URL + "/user001/workshop/cut")
	p.WaitText("Use each shot's newest take")
	look(t, p, "cut-without-stars")
	p.ClickOn(".stage-empty [data-look=main]", 1)
	p.WaitText("2 clips")

	// Switching a take back to its draft rejects its full render.
	var full []string
	for i, id := range ids[:2] {
		ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": id, "in_full": true, "as_version": true}, nil)
		full = append(full, waitForTakes(t, ann, len(ids)+i+1)[0].ID)
	}
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": full, "mark": "reject"}, nil)
	p.Goto(a.URL + "/user001/workshop/cut")
	p.WaitText("2 clips")
	p.Click("^Export for editing$")
	becomes(t, p, `document.querySelector("dialog .notice:not([hidden])")?.textContent.includes("Your cut has drafts")`, "true")
	p.Click("^Cancel$")
	p.Click("^Render cut$")
	p.WaitText("Your cut has 2 drafts")
	look(t, p, "cut-with-chosen-drafts")
	p.Click("^Use the full renders$")
	p.WaitText("Play film")
	var cut struct{ Clips []struct{ ID string } }
	if ann.JSON(t, "GET", "/workshop/cut", nil, &cut); len(cut.Clips) != 2 || cut.Clips[0].ID != full[0] || cut.Clips[1].ID != full[1] {
		t.Errorf("the cut has %v, want %v", cut.Clips, full)
	}

	// Rendering without an update still asks about drafts.
	ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": ids[2:]}, nil)
	starNewStill(t, ann, "Gulls", 0x604080)
	p.Reload()
	p.WaitText("3 clips")
	p.Click("^Render cut$")
	p.Click("^Render anyway$")
	p.WaitText("Your cut has 1 draft")
	p.Click("^Cancel$")
	p.When(`!document.querySelector("dialog") && document.activeElement !== document.body`)

	// A full render that is a separate take only enters the cut as an update.
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": ids[2:], "mark": "star"}, nil)
	ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": ids[2], "in_full": true}, nil)
	waitForTakes(t, ann, len(ids)+len(full)+3) // with the rendered cut and the still
	p.Click("^Render cut$")
	p.Click("^Render anyway$")
	p.Click("^Show updates$")
	p.WaitText("Use the full render of take 1")
	p.When(`document.activeElement.dataset.cut === "update"`)
	look(t, p, "cut-with-outdated-draft")

	// If that update is declined, Render in full says how to get it back.
	p.Text(`[...document.querySelectorAll(".cut-updates li")].find((row) => row.textContent.includes("full render")).querySelector("button").click(), ""`)
	p.ClickOn("[data-cut=update]", 1)
	p.WaitText("4 clips")
	p.Click("^Render cut$")
	p.WaitText("Your cut has 1 draft")
	p.ClickOn("dialog [data-yes]", 1)
	p.WaitText("If your cut lacks one")
	p.ClickOn("[data-cut=more]", 1)
	p.Click("^Show declined updates$")
	p.WaitText("1 update from Film")
	p.ClickOn("[data-cut=updates]", 1)
	p.ClickOn("[data-cut=update]", 1)
	p.WaitText("Up to date")
	p.Click("^Render cut$")
	p.WaitText("Play film")
}
