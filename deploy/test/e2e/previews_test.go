//go:build e2e

package e2e_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestLivePreviewsAreOnUnlessTurnedOff(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		agentArgs func(*testing.T) []string
		want      map[string]bool // by the prompt's preview_method
	}{
		"started by the agent": {
			func(*testing.T) []string { return nil }, map[string]bool{"": true, "none": false},
		},
		"turned off by the administrator": {
			func(*testing.T) []string { return []string{"--comfyui-args=--preview-method none"} }, map[string]bool{"": false},
		},
		"attached with its defaults": {
			func(t *testing.T) []string { return []string{"--comfyui-url", startPlainSketch(t).Base} },
			map[string]bool{"": true, "default": true, "none": false},
		},
	} {
		t.Run(name, func(t *testing.T) {
			checkPreviewsArrive(t, e2e.Start(t, e2e.Options{Args: tt.agentArgs(t)}), tt.want)
		})
	}
}

func checkPreviewsArrive(t *testing.T, a *e2e.Agent, want map[string]bool) {
	t.Helper()
	awaitIdleGPUs(t, a, 1)
	colour := 0
	for method, arrive := range want {
		colour++
		if got := countPreviews(t, a.Client("user001"), e2e.Slow(colour, 16, 0.5, 5), method); (got > 0) != arrive {
			t.Errorf("preview_method %q gave %d previews", method, got)
		}
	}
}
