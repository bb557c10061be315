//go:build browser

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

func TestContainersAreChosenCheckedAndRemoved(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	a, board := startWithoutGPU(t, account)
	press(board, "Turn on renting")
	setField(board, "GPU type", rentedType)
	board.When(`/Machines: \D*2\.03.*Containers: \D*2\.23/.test(document.querySelector("dialog[open]").innerText)`)
	keepBoth(board, "containers-offered", "[name=kind]")
	setField(board, "Rent as", "containers")
	awaitNote(board, "kind", "slower or less private")
	keepBoth(board, "containers-chosen", "[name=kind]")
	look(t, board, "containers-form")
	setField(board, "Maximum number of machines", "1")
	confirm(t, board)
	board.WaitText("Renting is on: up to 1 container")

	board.Text(`import("./js/plan.js").then((plan) => plan.order({ verb: "` + status.VerbStartCheck + `" })).then(() => "")`)
	wait(board, "[data-machine^=comfyume-replica]")
	if rows := board.Text(`String(document.querySelectorAll("[data-machine^=comfyume-]").length)`); rows != "1" {
		t.Errorf("the container has %s rows", rows)
	}
	keepBoth(board, "containers-running", "[data-machine^=comfyume-replica]")
	var plan status.Plan
	e2e.Until(t, classTimeout, "the check has ended", func() bool {
		(&story{agent: a}).admin(t, "/api/plan", &plan)
		return plan.RentCheck.Result != "running"
	})
	if plan.RentCheck.Result == "failed" || len(plan.Renting.Machines) != 1 || len(account.Instances()) > 0 {
		t.Fatalf("got %+v on %+v, want a check of one container", plan.RentCheck, plan.Renting.Machines)
	}
	account.RequireClean(t)

	press(board, "Actions for renting")
	board.Click("^Turn off renting")
	confirm(t, board)
	board.WaitText("Your container deployment is kept")
	press(board, "Actions for renting")
	board.Click("^Remove container deployment")
	board.WaitText("the models and ComfyUI on its own disk")
	look(t, board, "containers-remove")
	confirm(t, board)
	if len(account.Deployments())+len(account.Secrets()) > 0 {
		t.Errorf("left at Verda: %v and %d secrets", account.Deployments(), len(account.Secrets()))
	}
	quiet(t, board)
}
