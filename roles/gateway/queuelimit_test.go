package gateway_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway"
)

// submitHook calls before ahead of each job's commit, which fails if before does.
type submitHook struct {
	cluster.Proposer
	before func() error
}

func (h submitHook) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	if _, isJob := cmds[0].(*jobs.Submit); isJob {
		if err := h.before(); err != nil {
			return cluster.Outcome{}, err
		}
	}
	return h.Proposer.Propose(ctx, cmds...)
}

func openDeskWithLimitOfFour(t *testing.T, beforeCommit func() error) deskWorld {
	return openDesk(t, func(c *gateway.Config) {
		c.QueueLimit, c.Propose = func(cluster.User) int64 { return 4 }, submitHook{c.Propose, beforeCommit}
	})
}

func TestSimultaneousRequestsStayWithinTheJobLimit(t *testing.T) {
	type request struct{ path, body string }
	take := func(id string, count int) request {
		return request{"/workshop/new", fmt.Sprintf(`{%s,"request":%q,"count":%d,"allow_repeat":true}`, fromTemplate, id, count)}
	}
	fixedSeed := func(id string) request {
		return request{"/workshop/new", fmt.Sprintf(`{%s,"request":%q}`, withFixedSeed, id)}
	}
	prompt := func(id string) request {
		return request{"/prompt", promptBody(id, `{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`, "")}
	}
	for name, tt := range map[string]struct {
		requests []request
		want     string // their statuses
	}{
		"new takes":    {[]request{take("a", 2), take("b", 2), take("c", 2), take("d", 1)}, "[200 200 429 429]"},
		"prompts":      {[]request{prompt("a"), prompt("b"), prompt("c"), prompt("d"), prompt("e")}, "[200 200 200 200 429]"},
		"mixed":        {[]request{prompt("a"), take("b", 4), take("c", 3), prompt("d")}, "[200 429 200 429]"},
		"duplicates":   {[]request{fixedSeed("a"), fixedSeed("b"), take("c", 3)}, "[200 409 200]"},
		"sent 3 times": {[]request{prompt("a"), prompt("a"), prompt("a"), take("b", 3), prompt("c")}, "[200 200 200 200 429]"},
	} {
		t.Run(name, func(t *testing.T) {
			// No job is committed until every request has been admitted or refused.
			decided, commit := make(chan struct{}, 100), make(chan struct{})
			w := openDeskWithLimitOfFour(t, func() error {
				decided <- struct{}{}
				<-commit
				return nil
			})
			statuses := make([]int, len(tt.requests))
			var wg sync.WaitGroup
			for i, r := range tt.requests {
				wg.Go(func() {
					defer func() { decided <- struct{}{} }()
					statuses[i] = w.post(bob, r.path, r.body).status
				})
				<-decided
			}
			close(commit)
			wg.Wait()
			if got := fmt.Sprint(statuses); got != tt.want || w.openJobs() != 4 {
				t.Errorf("got statuses %s and %d jobs, want %s and 4", got, w.openJobs(), tt.want)
			}
		})
	}
}

func TestFailedRequestFreesItsPlacesInTheQueue(t *testing.T) {
	var failed atomic.Bool
	w := openDeskWithLimitOfFour(t, func() error {
		if failed.CompareAndSwap(false, true) {
			return cluster.Errorf(cluster.Invalid, "refused")
		}
		return nil
	})
	w.create(400, fromTemplate+`,"count":4`)
	w.create(200, fromTemplate+`,"count":4`)
}
