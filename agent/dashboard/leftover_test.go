package dashboard

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestLeftoverJobKeepsItsReasonWithoutAGPU(t *testing.T) {
	id := jobs.ID{User: "ann", Prompt: "p1"}
	table := jobs.Restore(jobs.Snapshot{Rows: []jobs.Job{{ID: id, State: jobs.Pending, Seq: 1, Order: 1}}})
	rows, _, _ := queued(table, nil, nil, false, &policy.Forecast{Told: []policy.Told{{Job: id, Turn: jobs.Turn{Reason: status.LeftOverReason}, Obstacle: policy.Obstacle{Kind: policy.LeftOver}}}})
	if len(rows) != 1 || rows[0].Reason != status.LeftOverReason {
		t.Errorf("got %+v", rows)
	}
}
