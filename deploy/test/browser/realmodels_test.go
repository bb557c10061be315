//go:build real

package browser_test

import (
	osuser "os/user"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// ComfyUI offers to download a missing model. Here that leads to the workshop's machines.
func TestMissingModelInARealComfyUI(t *testing.T) {
	dir := e2e.RequireComfyUI(t)
	me, err := osuser.Current() // others cannot read the folders of a test
	if err != nil {
		t.Fatal(err)
	}
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			// Pages offer links to few hosts. This one has 47 MB.
			flow := loading("grain.safetensors", "https://huggingface.co/timm/resnet18.a1_in1k/resolve/main/model.safetensors")
			a := start(t, version, "--models-dir", t.TempDir(),
				"--comfyui-dir", dir, "--comfyui-args=--cpu", "--comfyui-user="+me.Username, "--comfyui-port", e2e.FreePort(t))
			e2e.Until(t, 5*time.Minute, "ComfyUI has started", func() bool {
				var classes map[string]any
				a.Client("user001").JSON(t, "GET", "/object_info", nil, &classes)
				return classes["CheckpointLoaderSimple"] != nil
			})
			p := visit(t, a, "user001", "prefix", version, nil)
			p.CloseDialogs()
			p.WaitSettled()
			p.LoadGraph(flow)
			p.WaitSettled()
			p.ShowErrors()
			p.WaitSettled()
			keep(p, "missing-1-"+version)
			p.Click("^Download")
			p.WaitText("grain.safetensors needs to be downloaded to the workshop's GPU machines")
			keep(p, "missing-2-"+version)
			p.CloseDialogs()
			p.Click("^Ask instructor$")
			p.Click("^OK$")
			board := instructor(t, a)
			showPage(board, "templates")
			openFold(board, "Models")
			board.WaitText("grain.safetensors")
			keep(board, "missing-3-"+version)
		})
	}
}
