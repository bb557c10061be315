//go:build browser

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

func TestAdminNamesAnImageThatWasNotRecognised(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t)
	account.SetImages("gpu-standard", "cpu-standard")
	_, board := startWithoutGPU(t, account)

	openRenting(board)
	setField(board, "Budget", "50")
	setField(board, "GPU type", rentedType)
	wait(board, settledForm)
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.WaitText("Verda lists gpu-standard, cpu-standard")
	keep(board, "renting-image-refused")
	setField(board, "Verda image", "gpu-standard")
	confirm(t, board)
	awaitFigure(board, "Machines", "6")

	account.SetImages("gpu-standard-2")
	checkReadiness(board)
	board.WaitText("Verda has no suitable system image")
	board.When(`[...document.querySelectorAll(".advice details")].some((d) => d.textContent.includes("gpu-standard-2") && (d.open = true))`)
	board.WaitText("Verda lists gpu-standard-2")
	keep(board, "renting-image-readiness")
	account.RequireClean(t)
}
