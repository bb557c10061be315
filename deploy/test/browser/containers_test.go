//go:build browser

package browser_test

import (
	"fmt"
	"testing"
	"time"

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
	openRenting(board)
	setField(board, "GPU type", rentedType)
	openFold(board, "Advanced")
	board.When(`/Machines: \D*2\.03.*Containers: \D*2\.23/.test(document.querySelector("dialog[open]").innerText)`)
	keepBoth(board, "containers-offered", "[name=kind]")
	setField(board, "Rent as", "containers")
	awaitNote(board, "kind", "slower or less private")
	keepBoth(board, "containers-chosen", "[name=kind]")
	look(t, board, "containers-form")
	setField(board, "Number of machines", "1")
	confirm(t, board)
	awaitFigure(board, "Containers", "1")
	showPage(board, "machines")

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

	board.WaitText("Disk price unknown")
	showPage(board, "plan")
	endCourseAndRemove(t, board, account)
	board.WaitText("Course ended. Participants")
	requireNoDeployments(t, account)
	quiet(t, board)
}

func endCourseAndRemove(t *testing.T, board *browser.Page, account *rented.Account) {
	t.Helper()
	chooseFrom(board, "Manage course", "End course")
	awaitDeploymentCosts(board, account)
	board.WaitText("This turns off renting and permanently deletes")
	board.ClickOn("dialog[open] .choice input", 1)
	look(t, board, fmt.Sprint("containers-end-course-", len(account.Deployments())))
	confirm(t, board)
}

func awaitDeploymentCosts(board *browser.Page, account *rented.Account) {
	for _, name := range account.Deployments() {
		board.WaitText(name + " (deployment): price unknown")
	}
	board.When(`!/Deleted automatically/.test(document.querySelector("dialog[open]").innerText)`)
}

func requireNoDeployments(t *testing.T, account *rented.Account) {
	t.Helper()
	if len(account.Deployments())+len(account.Secrets()) > 0 {
		t.Errorf("left at Verda: %v and %d secrets", account.Deployments(), len(account.Secrets()))
	}
	account.RequireClean(t)
}

func TestDeploymentsAreRemovedAfterACourseThatEndedWithContainersRunning(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	a, board := startWithoutGPU(t, account)
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	openRenting(board)
	setField(board, "Rent as", "containers")
	setField(board, "Number of machines", "3")
	confirm(t, board)
	showPage(board, "machines")
	rent := func() {
		admin.JSON(t, "POST", "/api/plan", status.Order{Verb: "renting/rent", Until: time.Now().Add(time.Hour).UnixMilli()}, nil)
	}
	const idle = `document.querySelectorAll("[data-machine^=comfyume-replica][data-state=idle]")`
	rent()
	rent()
	board.When(idle + ".length === 2")
	first, second := board.Text(idle+"[0].dataset.machine"), board.Text(idle+"[1].dataset.machine")

	account.FailReplicas("error", "pull access denied for <i>python</i>")
	rent()
	wait(board, "[data-machine] details")
	board.When(`[...document.querySelectorAll("[data-machine] details")].some((log) => (log.open = true) && log.innerText.includes("<i>python</i>"))`)
	board.When(`document.querySelector("[data-machine] .sub[data-tone=bad]")?.innerText.includes("error")`)
	look(t, board, "containers-not-starting")

	openBudget(board)
	setField(board, "Rent as", "machines")
	board.WaitText("Running containers are kept")
	look(t, board, "containers-switching")
	closeDialog(t, board)
	showPage(board, "machines")

	chooseFrom(board, "Actions for "+rowName(board, first), "Release")
	board.WaitText("Release GPU 1?")
	board.WaitText("Other containers keep running")
	confirm(t, board)
	wait(board, "[data-machine][data-state=deleted]")
	awaitMachineState(board, second, "idle")

	showPage(board, "plan")
	endCourseAndRemove(t, board, account)
	board.WaitText("the deployments weren't removed")
	press(board, "Review costs")
	awaitDeploymentCosts(board, account)
	look(t, board, "containers-review-costs")
	press(board, "Remove deployments")
	board.WaitText("Remove 3 container deployments?")
	closeDialog(t, board)
	showPage(board, "machines")
	board.When(`!document.querySelector("[data-machine^=comfyume-]:not([data-state=deleted])")`)
	showAttention(board)
	board.WaitText("you still have 3 container deployments")
	look(t, board, "containers-left")
	board.When(`[...document.querySelectorAll("#panel button")].some((b) => b.innerText === "Remove deployments" && !b.click())`)
	board.WaitText("Remove 3 container deployments?")
	confirm(t, board)
	requireNoDeployments(t, account)
	board.When(`!/you still have|Disk price unknown/.test(document.body.innerText)`)
}
