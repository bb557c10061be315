//go:build browser

package browser_test

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func waitForBanner(t *testing.T, p *browser.Page, want string) {
	t.Helper()
	e2e.Until(t, time.Minute, "the banner says "+want, func() bool { return p.Read(`document.querySelector("#bar h1").textContent`) == want })
}

// A budget in Australian dollars for a machine that is billed in euros: from entering it, through
// spending it, to the end of the course.
func TestABudgetInAnotherCurrencyStopsTheClass(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway,gpu", Hall: e2e.Hall(t), Name: "mello", Args: []string{"--comfyui-url=sketch", "--gpu-price=0.70 EUR"}})
	board := instructor(t, a)
	board.Screen(1440, 1000, false)
	waitForBanner(t, board, "Running")
	board.ClickOn(`a[href="#plan"]`, 1)
	board.WaitText("Now 0.70 EUR an hour")

	openBudget(board)
	setField(board, "Budget", "0.0001")
	setField(board, "Your currency", "AUD")
	wait(board, settledForm)
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.WaitText("Enter the value of 1 EUR in AUD")
	look(t, board, "budget-needs-rate")
	setField(board, "Exchange rate", "1.65")
	confirm(t, board)

	waitForBanner(t, board, "Stopped: budget spent")
	board.ClickOn(`a[href="#class"]`, 1)
	e2e.Until(t, time.Minute, "the GPU reads as stopped", func() bool {
		return strings.Contains(board.Read(`document.querySelector("li.gpu")?.textContent ?? ""`), "Paused: budget spent")
	})
	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(1, 8, "late")}, nil)
	board.WaitText("1 job waiting")
	look(t, board, "stopped-budget")
	board.Screen(390, 844, true)
	look(t, board, "stopped-budget-phone")
	board.Screen(1440, 1000, false)
	film := deskPage(t, a, "film")
	film.WaitText("the workshop's GPU budget has been spent")
	keep(film, "film-stopped-budget")

	board.Click("^Raise budget$")
	if got := shownValues(board); !strings.HasPrefix(got, "false|0.0001|false|AUD|EUR|1.65|") {
		t.Errorf("the dialog reopens with %s", got)
	}
	board.WaitText("Suggested: 20.00 AUD")
	setField(board, "Budget", "300")
	confirm(t, board)
	waitForBanner(t, board, "Running")
	allEnded(t, a.Client("user001"))

	board.ClickOn(`a[href="#plan"]`, 1)
	openBudget(board)
	setField(board, "Exchange rate", "1.5")
	board.WaitText("raise your budget from 181.82 EUR to 200.00 EUR")
	wait(board, settledForm)
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.WaitText("Confirm that, or enter a lower amount")
	look(t, board, "budget-raised-by-rate")
	board.ClickOn("dialog[open] [name=confirm]", 1)
	confirm(t, board)
	board.WaitText("That is 200.00 EUR")
	awaitFigure(board, "Budget", "300.00 AUD")
	board.Screen(1440, 1900, false)
	look(t, board, "budget-aud")
	board.Screen(1440, 1000, false)

	chooseFrom(board, "Manage course", "End course")
	board.WaitText("mello (machine): 1.05 AUD")
	board.WaitText("or about 352.80 AUD")
	look(t, board, "end-course-billing")
	confirm(t, board)
	waitForBanner(t, board, "Stopped: course ended")
	board.WaitText("Still paying 25.20 AUD a day")
	look(t, board, "ended-billing")
	board.ClickOn(`#bar [data-look="main"]`, 1)
	board.WaitText("also stores the workshop's data")
	closeDialog(t, board)
}

func TestTheBannersButtonResumesAPausedGPU(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway,gpu", Hall: e2e.Hall(t), Name: "mello", Args: []string{"--comfyui-url=sketch"}})
	board := instructor(t, a)
	for _, command := range [][]string{{"node", "drain", "mello"}, {"queue", "pause", "--worker", "mello/0"}} {
		waitForBanner(t, board, "Running")
		if out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(command, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
		waitForBanner(t, board, "Stopped: GPUs paused")
		look(t, board, "stopped-gpus-paused")
		board.Click("^Resume jobs$")
	}
	waitForBanner(t, board, "Running")
	quiet(t, board)
}
