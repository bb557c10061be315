//go:build browser

package browser_test

import (
	"os/exec"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

func TestAGatedModelStopsTheBarAndRentingUntilATokenIsAdded(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	const model, stopped = "grain.safetensors", "Stopped: a model can't be downloaded"
	hub := hubtest.New(t)
	hub.Token = "hf_plantedPlantedPlantedPlanted"
	link := hub.AddGated("org/repo", model, weightstest.Noise(1, 5001))
	account := rented.NewAccount(t, "--comfyui-url=sketch", "--models-dir="+t.TempDir())
	a, board := startWithoutGPU(t, account, "--huggingface-url", hub.URL)
	turnOnRenting(t, board)
	machine := rentOnDashboard(t, board, account)
	waitForBanner(t, board, "Running")
	download := exec.CommandContext(t.Context(), e2e.Binary(t), "model", "download", "loras/"+model, "--link", link, "--state-dir", a.StateDir)
	if out, err := download.CombinedOutput(); err == nil {
		t.Fatalf("the download needed no token: %s", out)
	}

	// Sketch has no loaders, but any input that names a model makes the job wait for it.
	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(1, 8, model)}, nil)
	waitForBanner(t, board, stopped)
	look(t, board, "stopped-model")
	chooseFrom(board, "Actions for "+rowName(board, machine), "Release")
	confirm(t, board)
	openFold(board, "Deleted")
	board.WaitText("Released on request")
	waitForBanner(t, board, stopped)
	if n := len(account.Instances()); n != 1 {
		t.Fatalf("%d machines were rented for a job that can't run", n)
	}

	board.ClickOn(`#bar [data-look="main"]`, 1)
	setField(board, "Access token", hub.Token)
	confirm(t, board)
	e2e.Until(t, time.Minute, "the job rents another machine", func() bool { return len(account.Instances()) == 2 })
}
