//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

const outOfMemoryTemplate = `{"nodes":[{"id":1,"type":"EmptyImage","widgets_values":[32,32,1,99]},
{"id":2,"type":"SketchFail","inputs":[{"name":"image","link":1}],"widgets_values":["oom"]},
{"id":3,"type":"SaveImage","inputs":[{"name":"images","link":2}],"widgets_values":["a"]}],
"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,3,0,"IMAGE"]]}`

func TestPlanMentionsAGPUThatIsTooSmallAndPaidTemplates(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	templates := t.TempDir()
	lay(t, templates+"/large.json", []byte(outOfMemoryTemplate))
	lay(t, templates+"/paid.json", []byte(pricedTemplate))
	account := rented.NewAccount(t, "--comfyui-url="+sketchWithPaidNode(t, pricedClass))
	_, board := startWithoutGPU(t, account, "--templates", templates)
	turnOnRenting(t, board)
	awaitMachineState(board, rentOnDashboard(t, board, account), "idle")
	showPage(board, "plan")
	press(board, "Rehearse")
	board.WaitText("Last rehearsal")
	openFold(board, "Rehearsal report")
	board.WaitText("The GPU ran out of memory.")
	board.WaitText("template uses a paid service")

	day, estimate := time.Now().AddDate(0, 0, 3).Format(time.DateOnly), ""
	// The renting controller learns of the result in its next round.
	e2e.Until(t, time.Minute, "the estimate mentions the rehearsal", func() bool {
		if estimate != "" {
			closeDialog(t, board)
		}
		press(board, "Plan the course")
		setField(board, "First day", day)
		wait(board, settledForm+" .course-estimate")
		estimate = board.Text(`document.querySelector("dialog[open] .course-estimate").textContent`)
		return strings.Contains(estimate, "“Large” ran out of memory on 1 × H100 in your rehearsal. Choose a larger type.")
	})
	if !strings.Contains(estimate, "Jobs for paid services hold a GPU") {
		t.Errorf("the estimate omits the paid template: %s", estimate)
	}
	if dialog := board.Text(`document.querySelector("dialog[open]").textContent`); strings.Count(dialog, "ran out of memory") != 1 {
		t.Errorf("the warning is repeated: %s", dialog)
	}
	look(t, board, "estimate-memory-and-paid")

	press(board, "Add a machine for paid services")
	board.WaitText("Maximum jobs at once")
	look(t, board, "estimate-add-paid-machine")
	board.Click("^Generate setup script$")
	board.WaitText("--paid-workers=")
	board.Click("^Close$")
	board.When(`document.querySelectorAll("dialog[open]").length === 1`)
	if board.Text(fmt.Sprintf(`String([...document.querySelectorAll("dialog[open] input")].some((e) => e.value === %q))`, day)) != "true" {
		t.Error("the course's days were lost")
	}
	quiet(t, board)
}

func TestABudgetIsNotSavedInACurrencyThatAnotherTabChose(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	a, board := startWithoutGPU(t, rented.NewAccount(t))
	turnOnRenting(t, board)
	openBudget(board)
	setField(board, "Budget", "100")
	wait(board, settledForm)

	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	admin.JSON(t, "POST", "/api/form", map[string]any{"form": "spending", "fields": map[string]string{"currency": "AUD", "rate": "1.65", "budget": "66"}}, nil)
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.WaitText("The currency or exchange rate was changed elsewhere.")
	var plan status.Plan
	if admin.JSON(t, "GET", "/api/plan", nil, &plan); plan.Costs.Budget.Amount != 40e6 {
		t.Errorf("got the budget %+v, want 66 AUD, which is 40 EUR", plan.Costs.Budget)
	}
}
