package turns_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/turns"
)

func TestJobCanRequireAnEnvironmentWithoutNodesOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer func() { stop(); time.Sleep(time.Minute) }()
		l := &line{waiting: []string{"core+absent", "core+samplers", "core"}}
		w := &turns.Worker{Queue: l}
		l.comfy(ctx, w, "plain", turns.Role{Plain: true, Address: "here"}, "core")
		l.comfy(ctx, w, "a", turns.Role{Class: "samplers"}, "core")
		time.Sleep(10 * time.Second)
		l.mu.Lock()
		defer l.mu.Unlock()
		if got := strings.Join(l.story, ", "); !strings.Contains(got, "a runs core+samplers") || !strings.Contains(got, "plain runs core") || len(l.waiting) != 1 {
			t.Errorf("%s, and %q is waiting", got, l.waiting)
		}
	})
}

// echoQueue assigns a job to a worker that may run paid ones.
type echoQueue struct{ *line }

func (echoQueue) Claim(_ context.Context, c jobs.Claim) (jobs.Assignment, error) {
	return jobs.Assignment{Row: jobs.Job{ID: jobs.ID{Prompt: "p"}, APINodes: c.CancelsTasks}}, nil
}

func TestTheJointClaimSaysThatTasksAreCancelled(t *testing.T) {
	w := &turns.Worker{Queue: echoQueue{}}
	a, err := w.Join(turns.Role{Plain: true, Address: "here"}).Claim(t.Context(), jobs.Claim{CancelsTasks: true})
	if err != nil || !a.Row.APINodes {
		t.Errorf("got %+v, %v", a.Row, err)
	}
}
