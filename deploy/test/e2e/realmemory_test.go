//go:build real && linux

package e2e_test

import (
	"fmt"
	"os/user"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// largeFrames holds 400 MB for each frame, and saves a small image.
func largeFrames(rgb, frames int) e2e.Graph {
	g := e2e.Inverted(rgb, 4096, "large")
	g["1"].Inputs["batch_size"] = frames
	g["3"] = e2e.Node{Class: "ImageScale", Inputs: map[string]any{"image": e2e.Link("2", 0), "upscale_method": "nearest-exact", "width": 8, "height": 8, "crop": "disabled"}}
	g["9"].Inputs["images"] = e2e.Link("3", 0)
	return g
}

func TestRealComfyUIStaysWithinItsMemoryLimit(t *testing.T) {
	me, err := user.Current() // Other users cannot read a test's folders.
	if err != nil {
		t.Fatal(err)
	}
	a := e2e.Start(t, e2e.Options{Args: []string{
		"--comfyui-dir", e2e.RequireComfyUI(t), "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t), "--comfyui-user=" + me.Username, "--comfyui-memory=2GiB",
	}})
	awaitIdleGPUs(t, a, 1)
	c := a.Client("user001")
	finish := func(g e2e.Graph) e2e.Entry {
		var accepted struct {
			ID string `json:"prompt_id"`
		}
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": g}, &accepted)
		var history map[string]e2e.Entry
		e2e.Until(t, 10*time.Minute, "the job has ended", func() bool {
			c.JSON(t, "GET", "/history/"+accepted.ID, nil, &history)
			return len(history) > 0
		})
		return history[accepted.ID]
	}
	const killed = "killed a ComfyUI process that ran out of memory"

	// A ComfyUI that only saw the machine's memory would keep all of these in its cache.
	for rgb := range 7 {
		if entry := finish(largeFrames(rgb, 1)); !entry.Status.Completed || strings.Contains(a.Output(), killed) {
			t.Fatalf("job %d did not fit: %v", rgb, entry.Status.Messages)
		}
	}
	if told := fmt.Sprint(finish(largeFrames(9, 12)).Status.Messages...); !strings.Contains(told, "ran out of system memory") {
		t.Errorf("the owner of a job that is too large was told %s", told)
	}
	if entry := finish(e2e.Inverted(1, 32, "next")); !entry.Status.Completed {
		t.Errorf("the next job failed: %v", entry.Status.Messages)
	}
	if n := strings.Count(a.Output(), killed); n != 2 {
		t.Errorf("ComfyUI was killed %d times, want once for each of two attempts", n)
	}
}
