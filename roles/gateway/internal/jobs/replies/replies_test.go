package replies_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/replies"
)

func TestOutputsAreKeptOnlyUntilTheSocketsSeeTheJob(t *testing.T) {
	id := jobs.ID{User: "ann", Prompt: "p1"}
	for name, commits := range map[string][]bool{"added": {true}, "refused": {false}, "sent twice": {true, false}} {
		var tracker replies.Tracker
		for _, added := range commits {
			tracker.Announce("tab", id, []string{"9"})(added)
		}
		for i, want := range []bool{commits[0], false} {
			if _, got := tracker.TakeOutputs("tab", id); got != want {
				t.Errorf("%s, read %d: got %t, want %t", name, i+1, got, want)
			}
		}
	}
}
