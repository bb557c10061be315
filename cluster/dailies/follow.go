package dailies

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Follow lets dailies go with their jobs, after a command of that table. It looks at the rows, not
// at the command: however a job loses its GPU, the time is charged.
func (t *Table) Follow(cmd cluster.Command, jt *jobs.Table, now int64) {
	for i := range t.rows {
		if d := &t.rows[i]; d.State.AtWork() {
			j, ok := jt.Job(d.Last())
			if !ok {
				j.State = jobs.Cancelled
			}
			t.follow(d, &j, now)
		}
	}
	if c, leaves := cmd.(*jobs.Clear); leaves {
		t.rows = slices.DeleteFunc(t.rows, func(d Daily) bool { return d.Job.ID.User == c.User })
	}
}

func (t *Table) follow(d *Daily, j *jobs.Job, now int64) {
	started := j.Started
	if j.GpuDone > 0 || j.State.Ended() {
		started = 0
	}
	if d.Started > 0 && started != d.Started {
		t.night.charge(d, now)
		d.Least = max(d.Least, now-d.Started)
	}
	d.Started, d.Price = started, j.Price
	switch {
	case !j.State.Ended():
		return
	case d.State == Yielding && j.State == jobs.Cancelled:
		d.State = Waiting
		return
	case j.State == jobs.Done:
		t.night.Done++
	case j.Failure != nil:
		t.night.Failed++
		d.Why = j.Failure.Message
	}
	d.State, d.Job = State(j.State), jobs.Submit{ID: d.Job.ID}
}
