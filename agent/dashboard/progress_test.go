package dashboard

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestJobRowShowsWholeJobProgress(t *testing.T) {
	j := jobs.Job{ID: jobs.ID{User: "ann", Prompt: "p1"}, State: jobs.Running, Worker: "g/0"}
	workers := []status.Worker{{ID: "g/0", Job: &j.ID, Percent: 60, Stage: jobs.Stage{Activity: jobs.ActivitySampling, Pass: 2, Passes: 2}}}
	var row status.Job
	SetProgress(&row, workers, &j)
	if row.Percent != 60 || row.Stage != "Sampling, pass 2 of 2" {
		t.Errorf("running: got %q at %d%%", row.Stage, row.Percent)
	}

	// The worker starts its next job while it stores this one's outputs.
	j.State, workers[0].Job, workers[0].Percent = jobs.Storing, &jobs.ID{User: "bob", Prompt: "p2"}, 0
	SetProgress(&row, workers, &j)
	if row.Percent != 99 || row.Stage != "Saving" {
		t.Errorf("storing: got %q at %d%%", row.Stage, row.Percent)
	}
}
