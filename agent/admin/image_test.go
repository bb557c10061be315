package admin_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// The gateway may still hold the key of a job that has run since the snapshot.
func TestRestoreDoesNotQueueAPaidJobAgain(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := c.StartServer("a")
		submit := func(prompt string, paid bool) {
			c.Commit(n, &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: prompt}, BodyHash: prompt, Body: []byte("body"), APINodes: paid, Secrets: n.Self.ID})
		}
		submit("paid", true)
		submit("free", false)
		snapshot := call(t, n, "GET /api/raft/snapshot", "", http.StatusOK)
		for _, step := range []struct{ query, body, want string }{
			{"", snapshot[:len(snapshot)-10], "Any unfinished paid jobs in it are cancelled"},
			{"", snapshot, "Its unfinished paid jobs are cancelled"},
			{"?confirm=true", snapshot, "Its unfinished paid jobs are cancelled"},
		} {
			if got := call(t, n, "POST /api/raft/snapshot"+step.query, step.body, http.StatusOK); !strings.Contains(got, step.want) {
				t.Errorf("the reply doesn't say %q: %s", step.want, got)
			}
		}
		submit("later", true)
		for prompt, want := range map[string]jobs.State{"paid": jobs.Cancelled, "free": jobs.Pending, "later": jobs.Pending} {
			n.Core.Machine.Jobs(func(table *jobs.Table) {
				if j, _ := table.Job(jobs.ID{User: "ann", Prompt: prompt}); j.State != want {
					t.Errorf("%s is %s, want %s", prompt, j.State, want)
				}
			})
		}
	})
}
