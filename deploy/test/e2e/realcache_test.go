//go:build real

package e2e_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// One user samples, another runs a workflow with another checkpoint, and the first changes only a later node.
func TestRealCacheSurvivesAnotherUsersJob(t *testing.T) {
	const rounds = 3
	fixture, _ := newProbeFixture(t)
	checkpoints := filepath.Join(fixture.Models, "checkpoints")
	if err := os.Link(filepath.Join(checkpoints, "tiny.safetensors"), filepath.Join(checkpoints, "other.safetensors")); err != nil {
		t.Fatal(err)
	}
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true})
	first, second := workshop.Client("user001"), workshop.Client("user002")
	run := func(c *e2e.Client, checkpoint string, seed, size int) (counts map[string]int) {
		graph := withNode(samplingGraph("a harbour", seed), "checkpoint", "CheckpointLoaderSimple", nodeInputs{"ckpt_name": checkpoint})
		withNode(graph, "scale", "ImageScale", nodeInputs{"image": e2e.Link("image", 0), "upscale_method": "bilinear", "width": size, "height": size, "crop": "disabled"})
		job := runSuccessfully(t, c, probeGraph(graph, "ProbeCounts", nodeInputs{"image": e2e.Link("scale", 0), "attempt": size}))
		if err := json.Unmarshal([]byte(job.text("show")), &counts); err != nil {
			t.Fatal(err)
		}
		return counts
	}
	var samplerReruns, loaderReruns int
	for round := range rounds {
		run(first, "tiny.safetensors", round, 32)
		before := run(second, "other.safetensors", round, 32)
		after := run(first, "tiny.safetensors", round, 48)
		if want := 2*(round+1) + samplerReruns; before["samples"] != want {
			t.Fatalf("the probe counted %d sampler runs, want %d", before["samples"], want)
		}
		samplerReruns += after["samples"] - before["samples"]
		loaderReruns = after["tiny.safetensors"] + after["other.safetensors"] - 2
	}
	fmt.Printf("classroom cache rounds=%d sampler_reruns=%d loader_reruns=%d goal=0\n", rounds, samplerReruns, loaderReruns)
	if samplerReruns != 0 || loaderReruns != 0 {
		t.Error("cached work was repeated")
	}
}
