package state_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestFinishedJobAcceptsOnlyProxiesFromItsWorker(t *testing.T) {
	result := files.NewOutput{Item: "1", Area: files.Output, Name: "a.mov", Ref: ref, Size: 3}
	withPoster := result
	withPoster.Proxies.Poster = ref
	put := func(worker cluster.WorkerID, epoch uint64, outputs ...files.NewOutput) *files.PutOutputs {
		return &files.PutOutputs{User: "ann", Prompt: "p1", Worker: worker, Epoch: epoch, Outputs: outputs}
	}
	for name, tt := range map[string]struct {
		level    uint32
		late     *files.PutOutputs
		accepted bool
	}{
		"a poster":          {state.LateProxiesLevel, put("n/0", 1, withPoster), true},
		"at an older level": {state.LateProxiesLevel - 1, put("n/0", 1, withPoster), false},
		"another worker":    {state.LateProxiesLevel, put("n/1", 1, withPoster), false},
		"another attempt":   {state.LateProxiesLevel, put("n/0", 2, withPoster), false},
		"with a new result": {state.LateProxiesLevel, put("n/0", 1, withPoster, result), false},
	} {
		m := state.New(quiet())
		lease := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "p1"}, Worker: "n/0", Epoch: 1}
		for _, c := range []cluster.Command{
			&state.SetLevel{Level: tt.level}, &people.Put{Name: "ann", Hash: "h"}, &jobs.Submit{ID: lease.Job, Body: []byte("b")},
			&jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease}, put("n/0", 1, result), &jobs.Finish{Lease: lease, State: jobs.Done, History: ref},
		} {
			if _, err := apply(t, m, c, ""); err != nil {
				t.Fatalf("%T: %v", c, err)
			}
		}
		_, err := apply(t, m, tt.late, "")
		m.Files(func(table *files.Table) {
			f, _ := table.File("ann", files.Place{Area: files.Output, Name: "a.mov"})
			if attached := f.Proxies.Poster != ""; attached != tt.accepted || (err == nil) != tt.accepted {
				t.Errorf("%s: attached is %v with error %v", name, attached, err)
			}
		})
		m.Jobs(func(table *jobs.Table) {
			row, _ := table.Job(lease.Job)
			if table.JustFinished(lease, row.Ended+jobs.ProxyGrace.Milliseconds()+1) {
				t.Errorf("%s: the lease never expires", name)
			}
		})
	}
}
