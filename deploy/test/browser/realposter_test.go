//go:build real

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestRealCanvasPosters(t *testing.T) {
	a := start(t, usual, "--comfyui-url", e2e.StartComfyUI(t, t.TempDir()).Base)
	waitForNode(t, a.Client("user001"), "SaveVideo")
	p := visit(t, a, "user001", "prefix", usual, nil)
	p.CloseDialogs()
	checkCanvasPosters(t, a, p, "real")
}
