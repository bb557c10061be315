package dashboard

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestNewJobLacksASecondCopyOnlyWithASingleVoter(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		server := c.StartServer("a")
		before := server.Core.Raft.Status().Last
		c.Commit(server, &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: "p1"}, BodyHash: "h", Body: []byte("body")})
		for voters, want := range map[int]int{1: 1, 2: 2, 3: 2} {
			// The leader's last report is older than the job.
			log := consensus.Status{Copied: before, Servers: slices.Repeat([]consensus.Server{{Voter: true}}, voters)}
			queue := []status.Job{{User: "ann", Prompt: "p1"}}
			(&Core{Node: server}).copies(log, queue)
			if got := queue[0].Copies; got != want {
				t.Errorf("with %d voters, the job has %d copies, want %d", voters, got, want)
			}
		}
	})
}
