package admin_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
)

// call sends a request such as "GET /api/jobs" to a node's API, checks the status and returns the body.
func call(t *testing.T, n *node.Node, request, body string, wantStatus int) string {
	t.Helper()
	cfg := &config.Config{Roles: n.Self.Roles, AdminUsername: "admin", MaxBody: 100, Logger: slog.New(slog.DiscardHandler)}
	api := admin.New(cfg, n, &dashboard.Core{Node: n, Now: time.Now})
	method, target, _ := strings.Cut(request, " ")
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(cluster.ActedBy(t.Context(), "admin"), method, target, strings.NewReader(body))
	admin.Routes(api, http.NotFoundHandler(), prometheus.NewRegistry()).ServeHTTP(w, r)
	if w.Code != wantStatus {
		t.Errorf("%s: status %d, want %d: %.300s", request, w.Code, wantStatus, w.Body)
	}
	return w.Body.String()
}

func decode[T any](t *testing.T, body string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(body), &value); err != nil {
		t.Fatal(err)
	}
	return value
}

func serverWithJobs(c *nodetest.Cluster) *node.Node {
	n := c.StartServer("a")
	c.Commit(n, &people.Put{Name: "ann", Hash: "h"}, &people.Put{Name: "bob", Hash: "h"})
	for _, id := range []jobs.ID{{User: "ann", Prompt: "aaaaaaaa1"}, {User: "ann", Prompt: "aaaaaaaa12"}, {User: "bob", Prompt: "aaaaaaaa34"}} {
		c.Commit(n, &jobs.Submit{ID: id, BodyHash: id.Prompt, Body: []byte("body")})
	}
	return n
}

func TestJobIsFoundByAnUnambiguousPrefix(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := serverWithJobs(c)
		for id, want := range map[string]string{"aaaaaaaa1": "aaaaaaaa1", "aaaaaaaa3": "aaaaaaaa34", "BOB/aaaaaaaa": "aaaaaaaa34"} {
			if got := decode[admin.JobReport](t, call(t, n, "GET /api/job?id="+id, "", http.StatusOK)).Job.Prompt; got != want {
				t.Errorf("%s found %q, want %s", id, got, want)
			}
		}
		call(t, n, "GET /api/job?id=a", "", http.StatusBadRequest)
		call(t, n, "GET /api/job?id=aaaaaaaa", "", http.StatusConflict)
		call(t, n, "GET /api/job?id=bob/aaaaaaaa1", "", http.StatusNotFound)
	})
}

func TestCancelAffectsOnlyTheNamedJob(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := serverWithJobs(c)
		call(t, n, "POST /api/job/cancel?id=aaaaaaaa", "", http.StatusConflict)
		call(t, n, "POST /api/job/cancel?id=aaaaaaaa1", "", http.StatusOK)
		for query, want := range map[string][]string{
			"":                {"aaaaaaaa12", "aaaaaaaa34"},
			"user=Bob":        {"aaaaaaaa34"},
			"state=cancelled": {"aaaaaaaa1"},
			"state=all":       {"aaaaaaaa1", "aaaaaaaa12", "aaaaaaaa34"},
		} {
			var got []string
			for _, job := range decode[admin.JobList](t, call(t, n, "GET /api/jobs?"+query, "", http.StatusOK)).Jobs {
				got = append(got, job.Prompt)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%q lists %v, want %v", query, got, want)
			}
		}
	})
}

func TestSubmitRefusesBadRequests(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := serverWithJobs(c)
		call(t, n, "POST /api/submit?user=eve", "{}", http.StatusNotFound)
		call(t, n, "POST /api/submit?user=ann", strings.Repeat(" ", 101), http.StatusRequestEntityTooLarge)
		call(t, c.Start("g", "gpu"), "POST /api/submit?user=ann", "{}", http.StatusForbidden)
	})
}

func TestTheOnlyVoterRefusesToTransferLeadership(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		if got := call(t, c.StartServer("a"), "POST /api/raft/transfer", "", http.StatusConflict); !strings.Contains(got, "only voting server") {
			t.Error(got)
		}
	})
}
