//go:build browser

package browser_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestAssistantIsAddedRunsTheClassAndIsRemoved(t *testing.T) {
	a := start(t, usual)
	b := browser.NewBrowser(t)
	instructor := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", Browser: b})
	instructor.WaitText("Live")
	instructor.Click("^People$")
	chooseFrom(instructor, "Actions for everyone", "Assistants")
	instructor.Click("^Add an assistant$")
	instructor.WaitText("Username (optional)")
	instructor.Text(`document.querySelector("dialog[open] [name=title]").value = "Sam Rivera"`)
	instructor.Click("^Add assistant$")
	instructor.WaitText("Sign-in card for Sam Rivera")
	password := instructor.Text(`document.querySelector("dialog[open] .card div > code").textContent`)
	instructor.Text(`document.querySelector("dialog[open]").close(), ""`)
	chooseFrom(instructor, "Actions for everyone", "Assistants")
	instructor.WaitText("Sam Rivera")
	keep(instructor, "assistant-list")

	sam := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "sam", Password: password, FrontendLabel: "dashboard"})
	sam.WaitText("Live")
	sam.Reload()
	sam.Click("^People$")
	sam.Click("^Pause$")
	sam.WaitText("Reason (shown to everyone)")
	sam.Text(`document.querySelector("dialog [data-yes]").click(), ""`)
	sam.WaitText("Sam Rivera (assistant)")
	sam.Text(`document.querySelector("[aria-label^='Actions for']").click(), ""`)
	wait(sam, ".menu:popover-open")
	keep(sam, "assistant-people")
	shown := sam.Text(`document.body.innerText`)
	for _, hidden := range []string{"Setup", "Plan", "Add people", "Assistants", "Demo now", "Remove", "API token", "Sign-in card"} {
		if strings.Contains(shown, hidden) {
			t.Errorf("an assistant is offered %q", hidden)
		}
	}
	showPage(sam, "help")
	sam.WaitText("Running a course")
	sam.Text(`location.hash = "connections"`)
	sam.WaitText("Ask the instructor.")
	sam.Screen(390, 844, false)
	sam.Text(`document.querySelector(".menu")?.hidePopover(), location.hash = "class"`)
	sam.WaitText("attention")
	keep(sam, "assistant-phone")
	var status struct{ Workers []struct{ ID string } }
	(&e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}).JSON(t, "GET", "/api/status", nil, &status)
	for _, command := range [][]string{{"queue", "resume"}, {"queue", "pause", "--worker", status.Workers[0].ID}} {
		if out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(command, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
	}
	waitForBanner(t, sam, "Stopped: GPUs paused")
	showAttention(sam)
	keep(sam, "assistant-gpu-paused")
	if strings.Contains(sam.Text(`[...document.querySelectorAll("button")].map((b) => b.textContent).join()`), "Resume jobs") {
		t.Error("an assistant is offered to resume a GPU")
	}
	if failures := sam.Failures(); len(failures) > 0 {
		t.Errorf("the assistant's dashboard made requests that failed: %v", failures)
	}

	instructor.Screen(390, 844, false)
	keep(instructor, "assistant-list-phone")
	instructor.Text(`document.querySelector("[aria-label='Actions for Sam Rivera']").click(), ""`)
	instructor.Click("^Remove$")
	instructor.WaitText("Remove Sam Rivera?")
	instructor.Text(`document.querySelector("dialog[open] [data-yes]").click(), ""`)
	sam.WaitText("Password")
}
