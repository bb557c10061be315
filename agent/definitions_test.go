package agent

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestHealthIsDegradedUntilNodeDefinitionsAreLoaded(t *testing.T) {
	workers := func() []status.Worker { return []status.Worker{{ID: "mello/0", State: "idle"}} }
	for _, loading := range []bool{true, false} {
		check := withDefinitions(checkComfyUI(workers, time.Now), func() bool { return loading })
		if r := life.NewHealth("test", time.Now, check).Report(); !r.Ready || (len(r.Degraded) > 0) != loading {
			t.Errorf("loading = %v: ready %v, degraded %v", loading, r.Ready, r.Degraded)
		}
	}
}
