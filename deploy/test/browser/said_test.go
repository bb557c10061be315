//go:build browser

package browser_test

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// node starts one of several that serve the usual frontend.
func node(t *testing.T, hall, name string) *e2e.Agent {
	t.Helper()
	return e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: name, Args: []string{"--frontend-version", usual}})
}

// TestTheInstructorIsHeardInsideComfyUI: what is said at one machine is read inside the stock
// frontend at another's gateway, once; a pause says there who and why; a hand goes up there
// and is lowered here.
func TestTheInstructorIsHeardInsideComfyUI(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	hall := e2e.Hall(t)
	here, there := node(t, hall, "mello"), node(t, hall, "annex")
	command := func(args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(args, "--state-dir", here.StateDir)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	p := visit(t, there, "user001", "prefix", usual, nil)
	p.CloseDialogs()
	p.WaitText("Raise hand")

	p.Text(`new MutationObserver(() => { if (document.body.innerText.includes("Rain")) window.heard ??= Date.now() }).observe(document.body, { subtree: true, childList: true }), ""`)
	command("class", "say", "Load the workflow Rain.")
	p.WaitText(": Load the workflow Rain.") // after who said it
	ms := p.Text(`fetch("workshop/class").then((r) => r.json()).then((now) => String(window.heard - now.said[0].at))`)
	fmt.Printf("browser said_at_one_gateway seen_at_another_ms=%s\n", ms)
	if _, err := strconv.Atoi(ms); err != nil { // The page never polls, so the announcement was pushed.
		t.Errorf("the time until it was seen is %q", ms)
	}
	command("queue", "pause", "--why", "lunch until 13:00")
	inboxShows(t, p, ". Lunch until 13:00. Your jobs keep their position") // likewise
	keep(p, "said-1-pause")
	command("queue", "resume")
	p.Click("^OK$")

	p.Click("^Raise hand$")
	p.WaitText("Your instructor and assistants will see your raised hand")
	p.Text(`document.activeElement.value = "Where is the LoRA?"`)
	keep(p, "said-2-hand")
	p.Click("^Raise hand$")
	p.WaitText("Your hand is raised: Where is the LoRA?")
	if said := command("class", "hands"); !strings.Contains(said, "user001") || !strings.Contains(said, "Where is the LoRA?") {
		t.Errorf("the instructor reads %s", said)
	}
	keep(p, "said-3-up")
	command("class", "lower", "user001")
	gone := func(text string) func() bool {
		return func() bool { return p.Text(`String(document.body.innerText.includes("`+text+`"))`) == "false" }
	}
	e2e.Until(t, time.Minute, "the hand is down on the page", gone("Your hand is raised"))
	judge(t, p, usual)

	// What was read is not said again, neither after a reload nor at the root; and a page that
	// was cut off goes on listening.
	p.Goto(there.URL + "/")
	p.WaitAppReady()
	p.WaitText("Raise hand")
	if !gone("Rain")() {
		t.Error("it is said again")
	}
	there.Kill()
	there.Launch(t)
	there.Ready(t, time.Minute)
	command("class", "say", "Well done.")
	p.WaitText("Well done.")
	p.Goto(there.URL + "/workshop/")
	p.WaitText("Load the workflow Rain.")
	keep(p, "said-4-page")
}
