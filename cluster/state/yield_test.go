package state_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestResultOfAnInterruptedRenderCountsSinceLevel18(t *testing.T) {
	id := jobs.ID{User: "ann", Prompt: "d"}
	lease := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "d-1"}, Worker: "a/0", Epoch: 1}
	for _, c := range []struct {
		level    uint32
		stop     cluster.Command
		reported jobs.State
		want     dailies.State
	}{
		{17, &dailies.Yield{ID: id}, jobs.Done, dailies.Waiting},
		{18, &dailies.Yield{ID: id}, jobs.Done, dailies.Done},
		{18, &dailies.Yield{ID: id}, jobs.Cancelled, dailies.Waiting},
		{18, &dailies.Yield{ID: id}, jobs.Failed, dailies.Waiting},
		{18, &dailies.Withdraw{ID: id}, jobs.Done, dailies.Cancelled},
	} {
		m := state.New(quiet())
		for _, cmd := range []cluster.Command{
			&state.SetLevel{Level: c.level},
			&dailies.Ask{Wish: dailies.Wish{Job: jobs.Submit{ID: id, BodyHash: "h", Body: []byte("b")}}},
			&dailies.Begin{ID: id, Try: 1}, &jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease}, c.stop,
			&jobs.Finish{Lease: lease, State: c.reported, History: ref, Outputs: 1, Failure: map[jobs.State]*jobs.Failure{jobs.Failed: {}}[c.reported]},
		} {
			if _, err := apply(t, m, m.Fit(cmd), ""); err != nil {
				t.Fatal(err)
			}
		}
		m.Dailies(func(table *dailies.Table, _ *jobs.Table) {
			if got := table.All()[0].State; got != c.want {
				t.Errorf("level %d, %T, reported %s: the render is %s, want %s", c.level, c.stop, c.reported, got, c.want)
			}
		})
	}
}
