package submit

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func graphWithSeed(t *testing.T, name string, seed int) *workflow.Graph {
	t.Helper()
	g, err := workflow.ParseGraph(fmt.Appendf(nil, `{
		"1":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"a.safetensors"}},
		"2":{"class_type":"KSampler","inputs":{"model":["1",0],"cfg":4.0,"text":"caf\u00e9",%q:%d}}}`, name, seed))
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// Jobs, takes and lessons store these digests, and later ones are compared with them.
func TestStoredDigestsDoNotChange(t *testing.T) {
	for name, want := range map[string]string{
		"seed":       "9cced33dae3d8fc2205b9c4f 68578a4bc8924fd9 f6289925b8e788d7",
		"noise_seed": "a00078946102836a3d81ca64 68578a4bc8924fd9 f6289925b8e788d7",
		"Seed":       "23d3699c5f53007efcba3200 3d81537612f5cb81 9f16961b11882077",
	} {
		g := graphWithSeed(t, name, 7)
		if got := fmt.Sprintln(fingerprint(g, []string{"2"}, &jobs.Submit{}), g.Form(), g.Content()); got != want+"\n" {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestSeedsAreRecognisedInAnyCase(t *testing.T) {
	for name, want := range map[string]bool{"seed": true, "Seed": true, "mode.noise_seed": true, "seed_behavior": false} {
		if random := fingerprint(graphWithSeed(t, name, -1), nil, &jobs.Submit{}) == ""; random != want {
			t.Errorf("a negative %s asks for a random seed: %t", name, random)
		}
	}
}
