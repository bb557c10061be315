//go:build real

package e2e_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Two templates take turns on a machine where both sets of models fit. At 1:30, it has about 128 GB,
// the models have 44 GB and 18 GB, and each video's frames have 1.3 GB.
func TestRealOldFramesDoNotEvictModels(t *testing.T) {
	const rounds, takesPerRound = 13, 5
	fixture, _ := newProbeFixture(t)
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true, GPUArgs: []string{"--comfyui-memory=8GiB"}})
	users := []*e2e.Client{workshop.Client("user001"), workshop.Client("user002")}

	var counts struct{ Loads, Encodings, Renders int }
	seed, attempt := 0, 0
	save := func(c *e2e.Client, megabytes, frames, height int) {
		attempt++
		graph := withNode(e2e.Graph{}, "model", "ProbeHeavyModel", nodeInputs{"megabytes": megabytes})
		withNode(graph, "text", "ProbeEncode", nodeInputs{"text": "a harbour"})
		withNode(graph, "frames", "ProbeRender", nodeInputs{"model": e2e.Link("model", 0), "text": e2e.Link("text", 0), "seed": seed, "frames": frames, "height": height})
		withNode(graph, "video", "CreateVideo", nodeInputs{"images": e2e.Link("frames", 0), "fps": 24})
		job := runSuccessfully(t, c, probeGraph(graph, "ProbeVideoCounts", nodeInputs{"video": e2e.Link("video", 0), "attempt": attempt}))
		if err := json.Unmarshal([]byte(job.text("show")), &counts); err != nil {
			t.Fatal(err)
		}
	}
	play := func(rounds int) (loads int) {
		before := counts.Loads
		for range rounds {
			for take := range takesPerRound {
				seed++
				save(users[take%2], 1470, 4, 704)
			}
			save(users[0], 600, 1, 32)
		}
		return counts.Loads - before
	}

	play(1)
	first := counts
	reloads := play(rounds)
	if reloads != 0 || counts.Encodings != first.Encodings {
		t.Errorf("%d reloads and %d further encodings, want none", reloads, counts.Encodings-first.Encodings)
	}

	seed++
	save(users[0], 1470, 48, 704) // more than earlier jobs' frames may use
	rendered := counts.Renders
	if save(users[0], 1470, 48, 704); counts.Renders != rendered {
		t.Error("changing only the last node rendered the video again")
	}

	runSuccessfully(t, users[0], probeGraph(e2e.Graph{}, "ProbeBreakFrameLimit", nodeInputs{}))
	play(1)
	unlimited := play(rounds)
	if unlimited == 0 {
		t.Error("the scenario reloads nothing without the limit, so it proves nothing")
	}
	e2e.Until(t, jobDeadline, "doctor warns that the limit is off", func() bool {
		return strings.Contains(site(t, workshop.Agent, "/api/doctor"), "frames-unlimited")
	})
	fmt.Printf("classroom eviction switches=%d reloads=%d without_limit=%d\n", 2*rounds, reloads, unlimited)
}
