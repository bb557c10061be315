package state_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestOnlyTheLatestJobsKeepTheirRequests(t *testing.T) {
	for level, want := range map[uint32]int{14: 0, 15: 20} {
		m := state.New(quiet())
		keptAfter := func(cmds ...cluster.Command) (kept int) {
			for _, c := range cmds {
				if _, err := apply(t, m, m.Fit(c), ""); err != nil {
					t.Fatal(err)
				}
			}
			m.Jobs(func(table *jobs.Table) {
				table.Rows(func(j *jobs.Job) bool { kept += len(j.Body); return true })
			})
			return kept
		}
		cmds := []cluster.Command{&state.SetLevel{Level: level}}
		for i := range 25 {
			l := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: fmt.Sprint("p", i)}, Worker: "a/0", Epoch: 1}
			cmds = append(cmds, &jobs.Submit{ID: l.Job, BodyHash: "h", Body: []byte("b")}, &jobs.Assign{Lease: l}, &jobs.Started{Lease: l},
				&jobs.Finish{Lease: l, State: jobs.Done, History: ref, KeepBody: true})
		}
		if got := keptAfter(cmds...); got != want {
			t.Errorf("level %d keeps %d requests, want %d", level, got, want)
		}
		if got := keptAfter(&jobs.Forget{User: "ann", All: true}); got != 0 {
			t.Errorf("%d requests outlive the history", got)
		}
	}
}
