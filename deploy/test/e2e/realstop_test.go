//go:build real

package e2e_test

import (
	"encoding/json"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Save Video never checks for interruption.
func TestRealStopDuringSaveVideoKeepsTheModels(t *testing.T) {
	fixture, _ := newProbeFixture(t)
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true})
	first, second := workshop.Client("user001"), workshop.Client("user002")
	sample := func(c *e2e.Client, seed int) (counts map[string]int) {
		job := runSuccessfully(t, c, probeGraph(samplingGraph("a harbour", seed), "ProbeCounts", nodeInputs{"image": e2e.Link("image", 0), "attempt": seed}))
		if err := json.Unmarshal([]byte(job.text("show")), &counts); err != nil {
			t.Fatal(err)
		}
		return counts
	}
	sample(first, 1)

	const frames = 240 // of noise, which takes a slow core about 20 seconds to encode
	id := mustSubmitJob(t, first, e2e.Graph{
		"1": graphNode("EmptyImage", nodeInputs{"width": 640, "height": 352, "batch_size": frames, "color": 3368601}),
		"4": graphNode("ImageAddNoise", nodeInputs{"image": e2e.Link("1", 0), "seed": 1, "strength": 0.5}),
		"2": graphNode("CreateVideo", nodeInputs{"images": e2e.Link("4", 0), "fps": 24}),
		"3": graphNode("SaveVideo", nodeInputs{"video": e2e.Link("2", 0), "filename_prefix": "stopped", "format": "auto", "codec": "auto"}),
	}, "")
	e2e.Until(t, jobDeadline, "the video is being saved", func() bool { return hasFile(filepath.Join(workshop.Dir, "gpu-1"), "stopped_00001_.mp4") })
	first.JSON(t, "POST", "/interrupt", map[string]any{"prompt_id": id}, nil)
	awaitEmptyQueue(t, first)
	t.Logf("once the job was cancelled:\n%s", workshop.Command(t, "worker", "ls"))

	if counts := sample(second, 2); counts["samples"] != 2 || counts["tiny.safetensors"] != 1 {
		t.Errorf("ComfyUI has counted %v, want two samples and one load", counts)
	}
	if strings.Contains(workshop.GPU.Output(), "restarting ComfyUI") {
		t.Error("ComfyUI was restarted")
	}
	log := workshop.Command(t, "worker", "log", "gpu-1/0", "--lines=2000")
	if !regexp.MustCompile(`Speed patches in use: .*frames`).MatchString(log) {
		t.Errorf("the GPU's log doesn't list the speed patches:\n%s", log)
	}
}

func hasFile(dir, suffix string) (found bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // Workspaces vanish meanwhile.
		if found = strings.HasSuffix(path, suffix); found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}
