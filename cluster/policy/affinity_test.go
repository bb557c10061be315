package policy_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

func TestUsersLastWorkerIsPreferredAmongEquallyWarmOnes(t *testing.T) {
	needing := func(u cluster.User, n int, models ...string) jobs.Job {
		return with(waitingOf(u, n), func(j *jobs.Job) { j.Models = models })
	}
	done := func(u cluster.User, n int, w cluster.WorkerID, models ...string) jobs.Job {
		return with(needing(u, n, models...), func(j *jobs.Job) {
			j.State, j.Worker, j.Started, j.GpuDone, j.Ended = jobs.Done, w, int64(n), int64(n), int64(n)
		})
	}
	for _, c := range []struct {
		name string
		rows []jobs.Job
		want cluster.WorkerID
	}{
		{"no models", []jobs.Job{done("ann", 1, "b"), needing("ann", 9)}, "b"},
		{"both are warm", []jobs.Job{done("bob", 1, "a", "wan"), done("ann", 2, "b", "wan"), needing("ann", 9, "wan")}, "b"},
		{"both are cold", []jobs.Job{done("ann", 1, "b", "wan"), done("bob", 2, "a", "flux"), done("bob", 3, "b", "flux"), needing("ann", 9, "wan")}, "b"},
		{"the last job counts", []jobs.Job{done("ann", 1, "a"), done("ann", 2, "b"), needing("ann", 9)}, "b"},
		{"loaded models count for more", []jobs.Job{done("bob", 1, "a", "wan"), done("ann", 2, "b", "flux"), needing("ann", 9, "wan")}, "a"},
		{"a busy worker is not waited for", []jobs.Job{done("ann", 1, "c"), needing("ann", 9)}, "a"},
		{"a new user gets the longest idle", []jobs.Job{done("bob", 1, "b"), needing("ann", 9)}, "a"},
	} {
		for _, mode := range []policy.Mode{policy.FIFO, policy.Fair} {
			v := policy.View{Jobs: queue(c.rows...), Now: 100, Mode: mode, Idle: []jobs.Claim{worker("a"), worker("b")}, Busy: []jobs.Claim{worker("c")}}
			if got := told(policy.Pick(v)); got != "p9>"+string(c.want) {
				t.Errorf("%s, %s: got %s, want %s", c.name, mode, got, c.want)
			}
			if got := policy.Look(v).Told[0].Worker; got != c.want {
				t.Errorf("%s, %s: the forecast says %s", c.name, mode, got)
			}
		}
	}
}
