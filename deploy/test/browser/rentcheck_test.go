//go:build browser

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

func TestRentalCheckFromTheDashboard(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	_, board := startWithoutGPU(t, account)
	turnOnRenting(t, board)

	account.SetStalling(true)
	showPage(board, "plan")
	press(board, "Rehearse")
	board.WaitText("Expected cost: about ")
	look(t, board, "rent-check-estimate")
	if all := account.Instances(); len(all) > 0 {
		t.Fatalf("rented before the cost was accepted: %+v", all)
	}
	confirm(t, board)
	board.WaitText("Cost so far")
	showPage(board, "machines")
	board.WaitText("Will be deleted after the rehearsal")
	look(t, board, "rent-check-running")
	showPage(board, "plan")
	press(board, "Stop")
	confirm(t, board)
	board.WaitText("The rehearsal was interrupted")
	account.RequireClean(t)

	account.SetStalling(false)
	showPage(board, "plan")
	press(board, "Rehearse")
	board.WaitText("Expected cost")
	setField(board, "What to test", "with_render")
	board.WaitText("for 30 minutes")
	confirm(t, board)
	showPage(board, "machines")
	showPage(board, "plan")
	openFold(board, "Rehearsal report")
	board.WaitText("The machine ran a job, but its GPU was not checked") // sketch has none
	board.WaitText("2 files received and verified")
	wait(board, ".rent-check .thumbnail img")
	account.RequireClean(t)
	if all := account.Instances(); len(all) != 2 || all[1].Type != rentedType {
		t.Errorf("got %+v, want two machines of the class's type", all)
	}
	look(t, board, "rent-check-report")
	board.Screen(390, 2600, true)
	look(t, board, "rent-check-phone")
	board.Screen(1440, 1500, false)

	board.Text(withFailedGPU)
	showPage(board, "machines")
	board.WaitText("The machine's <b>failure</b>")
	unfoldAll(board)
	board.WaitText("<i>the machine's log</i>")
	showPage(board, "plan")
	board.WaitText("Triton failed.")
	unfoldAll(board)
	board.WaitText("<i>the check's log</i>")
	look(t, board, "rent-check-failed")
	quiet(t, board)
}

// withFailedGPU adds failures, which sketch can't produce, to the plan that the page reads.
const withFailedGPU = `((original) => {
	window.fetch = async (url, ...rest) => {
		const answer = await original(url, ...rest);
		if (!String(url).includes("api/plan")) return answer;
		const plan = await answer.json();
		Object.assign(plan.renting.machines[0], { failure: "The machine's <b>failure</b>", log: "<i>the machine's log</i>", released: 1 });
		Object.assign(plan.rent_check, { result: "failed", log: "Traceback\n<i>the check's log</i>" });
		Object.assign(plan.rent_check.steps[3], { result: "failed", detail: "CUDA error 304.", warning: "Triton failed." });
		return Response.json(plan);
	};
	return "";
})(window.fetch)`
