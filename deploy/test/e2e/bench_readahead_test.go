//go:build real && linux

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/throttled"
)

// TestBenchReadAhead measures, inside ComfyUI, how long a job waits for a model on a throttled
// volume: on an idle GPU, and behind a job that takes longer than reading the model.
func TestBenchReadAhead(t *testing.T) {
	const modelMiB, mibPerSecond, renderSeconds = 256, 32, 12
	if os.Getenv("COMFYUME_BENCH") != "1" || os.Geteuid() != 0 {
		t.Skip("optional: a measurement that needs root and COMFYUME_BENCH=1")
	}
	fixture := newGPUTimeFixture(t)
	fixture.Routes.HandleFunc("GET /vram", func(http.ResponseWriter, *http.Request) {})
	volume := filepath.Join(fixture.Root, "volume")
	throttle := throttled.Mount(t, volume)
	current, next := filepath.Join(volume, "loras", "current.safetensors"), filepath.Join(volume, "loras", "next.safetensors")
	sums := []string{throttled.WriteModel(t, current, 32<<20), throttled.WriteModel(t, next, modelMiB<<20)}
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true, GPUArgs: []string{"--models-dir", volume}})
	e2e.Until(t, jobDeadline, "the agent has hashed the models, which also reads them", func() bool {
		known, _ := os.ReadFile(filepath.Join(workshop.GPU.StateDir, "model-digests.json"))
		return strings.Contains(string(known), sums[0]) && strings.Contains(string(known), sums[1])
	})
	throttle(mibPerSecond << 20)

	first, second, seed := workshop.Client("user001"), workshop.Client("user002"), 0
	submit := func(c *e2e.Client, model string, seconds int) (wait func() float64) {
		seed++
		id := mustSubmitJob(t, c, e2e.Graph{"show": graphNode("TimedModel", nodeInputs{"lora_name": filepath.Base(model), "seconds": seconds, "seed": seed})}, "")
		return func() float64 {
			waited, err := strconv.ParseFloat(awaitSuccess(t, c, id).text("show"), 64)
			if err != nil {
				t.Fatal(err)
			}
			return waited
		}
	}
	var full, behind, alone, ahead []float64
	for range 3 {
		throttled.Evict(t, current, next)
		alone = append(alone, submit(first, current, 0)())
		full = append(full, submit(second, next, 0)())
		throttled.Evict(t, current, next)
		long, queued := submit(first, current, renderSeconds), submit(second, next, 0)
		ahead, behind = append(ahead, long()), append(behind, queued())
	}
	fmt.Printf("classroom readahead model_mib=%d volume_mib_s=%d render_s=%d full_read_s=%.2f wait_s=%.2f percent=%.1f goal_percent=20 own_load_alone_s=%.2f own_load_s=%.2f\n",
		modelMiB, mibPerSecond, renderSeconds, at(full, 50), at(behind, 50), 100*at(behind, 50)/at(full, 50), at(alone, 50), at(ahead, 50))
	if at(full, 50) < 0.8*modelMiB/mibPerSecond {
		t.Error("the volume was not throttled")
	}
	if at(behind, 50) > at(full, 50)/5 {
		t.Error("the wait is above the goal")
	}
}
