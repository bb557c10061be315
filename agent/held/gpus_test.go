package held_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/held"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestParticipantsLearnWhyNoGPUStartsTheirJobs(t *testing.T) {
	budget, class := held.GPU{DrainedBy: status.DrainedByBudget}, held.GPU{DrainedBy: status.DrainedByTimetable}
	for _, tc := range []struct {
		gpus  []held.GPU
		spent bool
		want  string
	}{
		{nil, false, ""},
		{[]held.GPU{budget, {}}, true, ""},
		{[]held.GPU{{DrainedBy: status.DrainedByRenting}}, false, ""},
		{nil, true, "budget has been spent"},
		{[]held.GPU{budget, {Paused: true}}, true, "budget has been spent"},
		{[]held.GPU{{Paused: true}}, true, "instructor has paused"},
		{[]held.GPU{{DrainedBy: "admin"}}, false, "instructor has paused"},
		{[]held.GPU{class}, false, "class has ended"},
	} {
		if got := held.GPUs(tc.gpus, func() bool { return tc.spent }); !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
