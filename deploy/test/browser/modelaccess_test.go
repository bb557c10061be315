//go:build browser

package browser_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestGatedModelAsksForATokenAndThenItsLicence(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	hub, dir := hubtest.New(t), t.TempDir()
	hub.Token = "hf_instructor"
	lay(t, dir+"/portrait.json", []byte(loading("flux.safetensors", hub.AddGated("org/flux", "flux.safetensors", weightstest.Noise(1, 2000)))))
	hub.SetAccepted("org/flux", false)
	board := instructor(t, e2e.Start(t, e2e.Options{Args: []string{"--templates", dir, "--models-dir", t.TempDir(), "--huggingface-url", hub.URL}}))
	board.Screen(1440, 1200, false)
	showPage(board, "templates")
	openFold(board, "Portrait")
	openFold(board, "Models")
	board.WaitText("A Hugging Face token is needed to download the model flux.safetensors.")
	press(board, "Add token for flux.safetensors")
	setField(board, "Access token", hub.Token)
	confirm(t, board)

	link := fmt.Sprintf(`a[href="%s/org/flux"]`, hub.URL)
	waitFor(t, board, "the template and the model ask for the licence", fmt.Sprintf(`[".template", ".model"].map((row) => document.querySelector(row))
		.every((row) => row?.querySelector(%q) && row.innerText.includes("doesn't have access") && !row.innerText.includes("Add token"))`, link))
	look(t, board, "models-licence")

	board.ClickOn(`a[href="#plan"]`, 1)
	showAttention(board)
	board.WaitText("Not ready for class")
	if rows := board.Text(`String([...document.querySelectorAll("#panel li")].filter((row) => row.innerText.includes("flux.safetensors")).length)`); rows != "1" {
		t.Errorf("one licence makes %s rows", rows)
	}
	press(board, "Rehearse")
	board.WaitText("The last rehearsal of “Portrait” failed.")
	look(t, board, "models-licence-plan")
}
