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

	press(board, "Run a rental check")
	board.WaitText("Expected cost: about €")
	look(t, board, "rent-check-estimate")
	if all := account.Instances(); len(all) > 0 {
		t.Fatalf("rented before the cost was accepted: %+v", all)
	}
	confirm(t, board)
	board.WaitText("Cancel check")
	look(t, board, "rent-check-running")
	press(board, "Cancel check")
	confirm(t, board)
	board.WaitText("The check was interrupted")
	account.RequireClean(t)

	press(board, "Run a rental check")
	board.WaitText("Expected cost")
	confirm(t, board)
	board.ClickOn(`a[href="#plan"]`, 1)
	board.ClickOn(`a[href="#machines"]`, 1)
	board.WaitText("The machine ran a job, but its GPU was not checked") // sketch has none
	account.RequireClean(t)
	if all := account.Instances(); len(all) != 2 || all[1].Type != rentedType {
		t.Errorf("got %+v, want two machines of the class's type", all)
	}
	look(t, board, "rent-check-report")
	board.Screen(390, 2600, true)
	look(t, board, "rent-check-phone")
	quiet(t, board)
}
