package state_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/takes"
)

func TestOneJobsTakesAreNumberedBySaveNode(t *testing.T) {
	runs := []string{"9 10 10 92:8", "92:8 10 10 9", "92:8 9"} // the nodes that saved a file, in order
	for level, want := range map[uint32]string{16: "[1 2 3 4 5 6 7 8 9 10]", 17: "[1 2 3 4 8 6 7 5 10 9]"} {
		cmds, names := []cluster.Command{&state.SetLevel{Level: level}}, []string{}
		for i, run := range runs {
			l := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: fmt.Sprint("p", i)}, Worker: "a/0", Epoch: 1}
			cmds = append(cmds, &jobs.Submit{ID: l.Job, BodyHash: "h", Body: []byte("b"), WorkflowID: "shot"}, &jobs.Assign{Lease: l}, &jobs.Started{Lease: l})
			for n, node := range strings.Fields(run) {
				name := fmt.Sprintf("%c_00001_.png", 'a'+len(names))
				names = append(names, name)
				output := files.NewOutput{Item: fmt.Sprint(node, "/images/", n), Area: files.Output, Name: name, Ref: ref, Size: 3}
				cmds = append(cmds, &files.PutOutputs{User: "ann", Prompt: l.Job.Prompt, Worker: l.Worker, Epoch: 1, Outputs: []files.NewOutput{output}})
			}
			cmds = append(cmds, &jobs.Finish{Lease: l, State: jobs.Done, History: ref})
		}
		m := state.New(quiet())
		for _, c := range cmds {
			if _, err := apply(t, m, m.Fit(c), ""); err != nil {
				t.Fatal(err)
			}
		}
		var numbers []int64
		m.Takes(func(table *takes.Table, _ *files.Table) {
			for _, name := range names {
				row, _ := table.Take("ann", name)
				numbers = append(numbers, row.Number)
			}
		})
		if got := fmt.Sprint(numbers); got != want {
			t.Errorf("level %d numbers the files %s, want %s", level, got, want)
		}
	}
}
