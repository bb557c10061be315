//go:build browser

package browser_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// The server offers a machine only after a minute of long waits, which the capacity tests cover in
// virtual time. This adds such an offer to the plans that the page reads.
const offerExtraGPU = `(() => {
	const original = window.fetch;
	window.fetch = async (url, options) => {
		const reply = await original(url, options);
		if (!String(url).includes("api/plan?") || !reply.ok) return reply;
		const plan = await reply.json();
		plan.renting.extra = {
			type: "` + rentedType + `", spot: false, price: { hour: 700000, currency: "EUR" },
			wait_without_minutes: 9, wait_with_minutes: 3, setup_minutes: 4, keep_until: Date.now() + 1440000,
			shortfall: "the 50.00 EUR budget is expected to run out during the class on Sat 15 Jan. The timetable needs about 2.00 EUR more",
		};
		return Response.json(plan);
	};
	return "";
})()`

func TestTargetWaitAndTheAddGPUButton(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	_, board := startWithoutGPU(t, account)

	openRenting(board)
	setField(board, "Budget", "50")
	setField(board, "Number of machines", "3")
	setField(board, "GPU type", rentedType)
	setField(board, "Target wait", "3")
	openFold(board, "Advanced")
	board.WaitText(" EUR for all")
	look(t, board, "target-wait-settings")
	confirm(t, board)
	board.WaitText("Renting is on, with a target wait of 3 min.")

	board.Screen(1440, 2200, false)
	showPage(board, "plan")
	press(board, "Plan the course")
	for label, value := range map[string]string{"First day": time.Now().AddDate(0, 0, 3).Format(time.DateOnly), "Start time": "09:00", "End time": "10:00", "GPU machines": "1"} {
		setField(board, label, value)
	}
	confirm(t, board)
	board.WaitText("GPUs are added as needed, up to")
	look(t, board, "target-wait-costs")

	board.Text(offerExtraGPU)
	board.WaitText("Standing by")
	showPage(board, "queue")
	board.WaitText("Add a GPU: waits fall from 9 to 3 min, 0.70 EUR per hour")
	board.Screen(390, 800, true)
	look(t, board, "add-gpu-phone")
	board.Screen(1440, 900, false)
	press(board, "Add a GPU: waits fall from 9 to 3 min, 0.70 EUR per hour")
	board.WaitText("released once it has been idle for five minutes")
	board.WaitText("If this machine stays busy, the 50.00 EUR budget is expected to run out during the class on Sat 15 Jan.")
	look(t, board, "add-gpu-dialog")
	confirm(t, board)
	if live := account.Live(); len(live) != 1 || live[0].Type != rentedType {
		t.Errorf("got %+v, want one H100", live)
	}
}
