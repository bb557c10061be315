package admin_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestPrioritiseOverridesAMoveToTheBack(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := newSite(t, c)
		expect := func(action string, waitsBehind, hasPriority bool) {
			t.Helper()
			s.post("/api/do", action, http.StatusOK)
			s.node.Core.Machine.Jobs(func(table *jobs.Table) {
				if j, _ := table.Job(jobs.ID{User: "ann", Prompt: "aaaaaaaa12"}); (j.Behind.User == "bob") != waitsBehind {
					t.Errorf("after %s, the job waits behind %q", action, j.Behind)
				}
			})
			people, err := json.Marshal((&dashboard.Core{Node: s.node, Now: time.Now}).View().People)
			if err != nil || strings.Contains(string(people), "priority_until") != hasPriority {
				t.Errorf("after %s, the people are %s, %v", action, people, err)
			}
		}
		for range 2 {
			expect(`{"verb":"boost","user":"ann","until":99999999999999}`, false, true)
			expect(`{"verb":"move"`+annsJob+`}`, true, true)
		}
		expect(`{"verb":"boost","user":"ann","until":0}`, true, false)
	})
}
