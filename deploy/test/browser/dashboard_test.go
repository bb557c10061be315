//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// press clicks a button by the name that those hear who do not see the page.
func press(p *browser.Page, name string) {
	p.Text(fmt.Sprintf(`new Promise((done, fail) => { const begin = Date.now(); (function look() {
		const button = [...document.querySelectorAll("button")].find((b) => (b.getAttribute("aria-label") ?? b.innerText).trim() === %q);
		if (button) { button.click(); done(""); } else if (Date.now() - begin > 60000) fail(new Error("no button is called " + %[1]q)); else setTimeout(look, 50);
	})(); })`, name))
}

// chooseFrom opens a menu or a dialog of options, and picks the item that starts with a text. It
// reopens a menu that doesn't have the item yet.
func chooseFrom(p *browser.Page, opener, item string) {
	p.When(fmt.Sprintf(`(() => {
		document.querySelector(".menu:popover-open")?.hidePopover();
		const buttons = [...document.querySelectorAll("main button")].filter((b) => b.checkVisibility());
		if (!document.querySelector(".option")) buttons.find((b) => (b.ariaLabel ?? b.innerText).trim() === %q)?.click();
		return [...document.querySelectorAll(".menu:popover-open button, .option")].find((b) => b.innerText.trim().startsWith(%q) && !b.click());
	})()`, opener, item))
}

// openFold unfolds the card or row whose heading starts with a text.
func openFold(p *browser.Page, heading string) {
	p.When(fmt.Sprintf(`[...document.querySelectorAll("summary")].find((s) => s.checkVisibility() && s.innerText.trim().startsWith(%q) && (s.parentElement.open || !s.click()))`, heading))
}

// showAttention opens Needs attention, which stays open beside every page.
func showAttention(p *browser.Page) {
	p.When(`document.querySelector("#panel .problems") || [...document.querySelectorAll("[data-attention]")].some((b) => !b.click())`)
	wait(p, "#panel .problems")
}

func checkReadiness(p *browser.Page) {
	showAttention(p)
	press(p, "Check readiness")
	p.Text(`new Promise((drawn) => setTimeout(() => requestAnimationFrame(() => drawn(""))))`)
	p.WaitText("Checked at")
}

func closePanel(p *browser.Page) {
	p.Text(`document.querySelector('#panel [aria-label="Close"]').click(), ""`)
}

// wait waits until a selector matches, even if the page navigates meanwhile.
func wait(p *browser.Page, selector string) {
	p.When(fmt.Sprintf(`document.querySelector(%q)`, selector))
}

// unfold shows who did what, on the Activity page.
func unfold(p *browser.Page) {
	p.WaitText("Activity log")
	p.Text(`document.querySelectorAll("details").forEach((d) => { d.open = true }), ""`)
}

// queue lets somebody run a workflow that takes a while, and returns its id.
func queue(t *testing.T, a *e2e.Agent, user string, colour int) string {
	t.Helper()
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	a.Client(user).JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(colour, 16, 900, 900), "client_id": "c"}, &accepted)
	return accepted.PromptID
}

func instructor(t *testing.T, a *e2e.Agent) *browser.Page {
	t.Helper()
	p := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard"})
	wait(p, "#live .pill") // The first status can move the tabs.
	showPage(p, "class")
	return p
}

func TestANotificationsLinkSurvivesSigningIn(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello"})
	p := browser.Open(t, browser.Options{URL: a.URL + "/health", User: "admin", Password: "secret-admin", FrontendLabel: "link"})
	for _, c := range []struct{ address, page, text string }{
		{"/admin/?tab", "#storage", "Free space now"},
		{"/admin/", "#queue", "Schedule overnight renders"}, // as it is typed, and with no render waiting
	} {
		p.Text(`location.href = "` + c.address + c.page + `"`)
		p.WaitText("Sign in to the dashboard")
		p.FillSignIn()
		p.WaitText(c.text)
		if got := p.Text("location.hash"); got != c.page {
			t.Errorf("%s%s opened the dashboard at %q", c.address, c.page, got)
		}
	}
	keep(p, "queue-without-renders")
}

// The instructor opens the dashboard through the gateway, sees a job run without
// touching the page, and cancels it.
func TestDashboardIsLiveAndCancels(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := instructor(t, a)
	p.WaitText("The queue is empty")
	id := queue(t, a, "user001", 7)
	p.WaitText("user001: SketchSlow") // on the strip of GPUs
	wait(p, `canvas[data-picture="user001"][data-drawn="preview"]`)
	keep(p, "dashboard-1-running")
	p.Click("^Queue")
	press(p, "Actions for SketchSlow by user001")
	p.Click("^Cancel$")
	p.WaitText("The running job's progress will be lost.")
	keep(p, "dashboard-2-asks")
	p.Click("^Cancel job$")
	p.WaitText("Cancelled “SketchSlow”.")
	showPage(p, "activity")
	unfold(p)
	p.WaitText("cancelled job user001 #1")
	keep(p, "dashboard-3-cancelled")
	e2e.Until(t, time.Minute, "the job's history says that it ended", func() bool {
		var history map[string]e2e.Entry
		a.Client("user001").JSON(t, "GET", "/history/"+id, nil, &history)
		return history[id].Status.Str == "error"
	})
	quiet(t, p)
}

// The instructor pauses with a reason, moves a job, cancels one and queues it
// again, drains the machine and lets it all go on: each by its button.
func TestDashboardSteers(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := instructor(t, a)
	queue(t, a, "user001", 8)
	p.WaitText("user001: SketchSlow")
	queue(t, a, "user002", 9)
	p.WaitText("Starts next")

	press(p, "Pause")
	p.WaitText("Running jobs will finish. Other jobs stay in the queue until you resume.")
	p.Text(`document.activeElement.value = "lunch until 13:00"`)
	keep(p, "dashboard-4-pause")
	p.Text(`document.querySelector("dialog [data-yes]").click(), ""`)
	p.WaitText("lunch until 13:00\nPaused by admin")
	p.Click("^Queue")
	p.WaitText("The queue is paused") // why user002's job waits
	press(p, "Actions for SketchSlow by user002")
	p.Click("^Move to front$")
	p.WaitText("Moved “SketchSlow” to the front.")
	press(p, "Actions for SketchSlow by user001")
	p.Click("^Cancel$")
	p.Click("^Cancel job$")
	p.Click("^Finished")
	press(p, "Actions for SketchSlow by user001")
	p.Click("^Run again$")
	p.WaitText("is back in the queue.")
	showPage(p, "machines")
	p.WaitText("All machines")
	machine := p.Text(`document.querySelector("[data-machine] b").textContent`)
	press(p, "Actions for "+machine)
	p.Click("^Pause new jobs")
	p.WaitText("New jobs paused on " + machine + ". Running jobs will finish.")
	press(p, "Undo")
	p.WaitText("Undone.")
	press(p, "Resume")
	p.Click("^Class$")
	p.WaitText("user002: SketchSlow") // it runs, and it is the one that went first
	keep(p, "dashboard-5-goes-on")
	quiet(t, p)
}

func quiet(t *testing.T, p *browser.Page) {
	t.Helper()
	if bad := append(p.ConsoleErrors(), failures(p)...); len(bad) > 0 {
		t.Errorf("the page complains: %q", bad)
	}
}

func failures(p *browser.Page) (out []string) {
	for _, f := range p.Failures() {
		out = append(out, f.Method+" "+f.Path)
	}
	return out
}

// Somebody says that it does not work: the instructor opens them, or types the id
// that their dialog shows, and reads what happened and what to do.
func TestDashboardSaysWhatWentWrong(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	c := a.Client("user001")
	e2e.Until(t, time.Minute, "a GPU has said which nodes there are: until then every workflow may wait", func() bool {
		code, _, raw, err := c.Do("GET", "/object_info/SketchFail", nil)
		return err == nil && code == 200 && len(raw) > 10
	})
	refused := func(graph string) string {
		status, _, answer, err := c.Do("POST", "/prompt", []byte(`{"client_id":"c","prompt":`+graph+`}`))
		if err != nil || status != 400 {
			t.Fatalf("%d %v", status, err)
		}
		_, id, _ := strings.Cut(string(answer), "Error id ")
		return id[:min(8, len(id))]
	}
	id := refused(`{"1":{"class_type":"KSampler","inputs":{}}}`)
	if len(id) != 8 {
		t.Fatalf("the dialog shows no id: %q", id)
	}
	p := instructor(t, a)
	p.WaitText("user001")
	p.Text(`document.getElementById("tile-user001").click(), ""`)
	p.WaitText("Node 'KSampler' not found. The custom node may not be installed.")
	p.WaitText("Choose Add a node pack under Machines > Software")
	p.WaitText(id)
	refused(`{}`)
	p.WaitText("The workflow is empty") // it came by itself
	keep(p, "dashboard-6-errors")
	p.Click("^Search or run a command")
	p.Text(`document.querySelector(".palette input").value = "` + id + `", document.querySelector(".palette input").dispatchEvent(new Event("input")), ""`)
	p.Text(`document.querySelector(".palette [role=option]").click(), ""`)
	p.WaitText("Error details for user001")
	keep(p, "dashboard-7-error-id")
	quiet(t, p)
}
