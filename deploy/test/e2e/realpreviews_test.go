//go:build real

package e2e_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestRealAttachedComfyUISendsPreviews(t *testing.T) {
	a := e2e.Start(t, e2e.Options{Args: []string{"--comfyui-url", startPlainComfyUI(t).Base}})
	checkPreviewsArrive(t, a, map[string]bool{"": true, "none": false})
}
