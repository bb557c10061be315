package capacity

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/cluster/operations"
)

func TestFailuresInARowShareOneProblemAndNotification(t *testing.T) {
	o := &observation{}
	for _, step := range []struct {
		name        string
		minutes     int64
		cause, ends string
	}{
		{"a", 0, "rental a", "kept failing."},
		{"b", 40, "rental a", "1 earlier machine also failed."},
		{"c", 80, "rental a", "2 earlier machines also failed."},
		{"d", 200, "rental d", "kept failing."},
	} {
		o.Now = step.minutes * minute
		row := operations.Rented{Name: step.name, Stage: operations.StageDeleted, Reason: health.SetupFailed, Released: o.Now}
		o.table.Renting.Machines = append(o.table.Renting.Machines, row)
		got := machineProblems(o, &snapshot{})
		if len(got) != 1 || got[0].Subject.Name != step.name || got[0].Cause != step.cause || !strings.HasSuffix(got[0].Summary, step.ends) {
			t.Errorf("after %s failed: %+v", step.name, got)
		}
	}
}
