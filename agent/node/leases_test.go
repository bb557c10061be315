package node_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestUnknownLeaseIsRefusedOnlyAfterCatchingUp(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		core := c.StartServer("server").Core
		before, _ := core.Machine.Applied()
		for range 100 {
			lease := jobs.Lease{Job: jobs.ID{User: "user001", Prompt: "unknown"}, Worker: "gpu/0", Epoch: 1}
			if verdict, err := core.Scheduler.Renew(t.Context(), lease); verdict != jobs.Lost || err != nil {
				t.Fatalf("Renew = %q, %v, want lost", verdict, err)
			}
		}
		if after, _ := core.Machine.Applied(); after == before || after > before+10 {
			t.Errorf("100 renewals wrote %d entries, want at least one, and not one each", after-before)
		}
	})
}
