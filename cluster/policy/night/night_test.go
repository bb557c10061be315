package night_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/policy/night"
)

func TestRendersOnASharedGPUYieldTogether(t *testing.T) {
	const now = 1_000_000
	peaks := map[string]int64{"small": 6, "large": 16}
	// Workers a1 to a3 share one GPU, and b1 to b3 another. Each has a small render, oldest first.
	for _, c := range []struct{ name, workers, stopping, form, want string }{
		{"one is enough", "a1 a2 a3", "", "small", "a3"},
		{"an unmeasured job", "a1 a2", "", "new", "a1 a2"},
		{"the oldest fits beside it", "a1 a2 a3", "", "large", "a2 a3"},
		{"only one GPU is emptied", "a1 a2 b1 b2", "", "new", "b1 b2"},
		{"a GPU is being emptied already", "a1 a2 b1 b2", "b1 b2", "new", ""},
	} {
		rows := []jobs.Job{{ID: jobs.ID{User: "bob", Prompt: "p"}, Seq: 99, Order: 99, State: jobs.Pending, Priority: jobs.Normal, Form: c.form}}
		var renders []dailies.Daily
		var busy []jobs.Claim
		for i, name := range strings.Fields(c.workers) {
			w, gpu := cluster.WorkerID(name), cluster.WorkerID(name[:1])
			d := dailies.Daily{State: dailies.Rendering, Tries: 1}
			d.Job.ID = jobs.ID{User: "ann", Prompt: name}
			j := jobs.Job{ID: d.Last(), Seq: uint64(i + 1), State: jobs.Running, Priority: jobs.Overnight, Form: "small", Worker: w, Epoch: 1, Assigned: int64(i + 1), Started: now}
			if strings.Contains(c.stopping, name) {
				d.State, j.State = dailies.Yielding, jobs.Cancelling
			}
			rows, renders = append(rows, j), append(renders, d)
			busy = append(busy, jobs.Claim{Worker: w, Shared: &jobs.SharedGPU{Workers: []cluster.WorkerID{gpu + "1", gpu + "2", gpu + "3"}, Capacity: 24, Peaks: peaks}})
		}
		var got []string
		for _, y := range night.Stops(night.View{
			View:    policy.View{Jobs: jobs.Restore(jobs.Snapshot{Rows: rows}), Now: now, Busy: busy},
			Dailies: dailies.Restore(dailies.Snapshot{Rows: renders, Night: dailies.Night{Plan: dailies.Plan{From: 1, Until: 2 * now}}}),
		}) {
			got = append(got, y.ID.Prompt)
		}
		if slices.Sort(got); strings.Join(got, " ") != c.want {
			t.Errorf("%s: stopped %v, want %q", c.name, got, c.want)
		}
	}
}
