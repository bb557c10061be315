package jobs_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Two people drag at the same moment: jobs never wait for each other, and a job's user does
// not change a place that the instructor chose.
func TestPlacesAreNeverCircular(t *testing.T) {
	tab := jobs.New()
	do := func(cmd cluster.Command) (any, cluster.Code) {
		change, _, err := tab.Plan(cmd, 7)
		if err != nil {
			return nil, cluster.CodeOf(err)
		}
		return change(), ""
	}
	id := func(prompt string) jobs.ID { return jobs.ID{User: "ann", Prompt: prompt} }
	a, b, c := id("a"), id("b"), id("c")
	for _, j := range []jobs.ID{a, b, c} {
		do(&jobs.Submit{ID: j, BodyHash: "h", Body: []byte("b"), Priority: jobs.Normal})
	}
	for _, tt := range []struct {
		name string
		move jobs.Move
		want cluster.Code
	}{
		{"after another", jobs.Move{IDs: []jobs.ID{a}, After: b}, ""},
		{"and that one after it", jobs.Move{IDs: []jobs.ID{b}, After: a}, cluster.Conflict},
		{"over a third", jobs.Move{IDs: []jobs.ID{b}, After: c, Left: []jobs.Place{{Job: c, After: a}}}, cluster.Conflict},
		{"after itself", jobs.Move{IDs: []jobs.ID{c}, After: c}, cluster.Conflict},
		{"what stood behind it has another place", jobs.Move{IDs: []jobs.ID{b}, After: a, Left: []jobs.Place{{Job: a, After: c}}}, ""},
		{"two in their order", jobs.Move{IDs: []jobs.ID{c, b}, Left: []jobs.Place{{Job: a, After: b}}}, ""},
	} {
		if _, code := do(&tt.move); code != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, code, tt.want)
		}
	}
	if out, _ := do(&jobs.Front{User: "ann", IDs: []jobs.ID{a, b, c}}); len(out.(jobs.Touched).IDs) > 0 {
		t.Errorf("ann has moved %v", out)
	}
	if j, _ := tab.Job(c); !j.Fronted() || j.Behind != (jobs.ID{}) {
		t.Errorf("the first is %+v", j)
	}
	do(&jobs.Front{IDs: []jobs.ID{a}})
	if j, _ := tab.Job(a); !j.Fronted() || j.Behind != (jobs.ID{}) {
		t.Errorf("to the front: %+v", j)
	}
}
