package day

import (
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const unattendedAfter = 30 * minute

// unattendedClass reports a class in progress that nobody has used for a while. Its warm-up doesn't count.
func (d *Money) unattendedClass(t operations.Table, b bills) []status.Problem {
	now := world.Now()
	if _, inClass := capacity.ClassAt(t.Timetable, now); !inClass || d.Reports == nil {
		return nil
	}
	days := classDays(t.Timetable.Steps)
	i := slices.IndexFunc(days, func(day classDay) bool { return day.start()+unattendedAfter <= now && now < day.until })
	if i < 0 {
		return nil
	}
	day := days[i]
	since := max(day.start(), d.lastVisit(), d.lastJob(day.from))
	if now-since < unattendedAfter {
		return nil
	}
	zone := d.TimeZone()
	what := fmt.Sprintf("nobody has signed in or run a job since %s, and the class is scheduled until %s", zone.Clock(time.UnixMilli(since)), zone.Clock(time.UnixMilli(day.until)))
	return []status.Problem{condition.ClassUnattended.New(condition.Args{Name: day.key(), Detail: what + d.describeCost(day.steps, t, b)})}
}

// lastVisit returns the latest time at which a participant may have used any gateway.
func (d *Money) lastVisit() (at int64) {
	for _, h := range d.Reports.List() {
		if n, known := d.Node(h.Member.ID); !known || !n.HasRole(cluster.Gateway) || h.StandingBy() {
			continue
		}
		at = max(at, lastActivity(&h))
	}
	return at
}

func lastActivity(h *reports.Heard) int64 {
	if h.LastActivity == 0 && len(h.Sockets) > 0 { // an earlier release only reports open pages
		return h.At.UnixMilli()
	}
	return min(h.LastActivity, h.At.UnixMilli())
}

// lastJob returns when a person last had a job. Jobs that have been waiting since before the class don't count.
func (d *Money) lastJob(classFrom int64) (at int64) {
	d.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			switch {
			case rehearsal.IsAutomatic(j):
			case j.State.Ended():
				at = max(at, j.Ended)
			case !j.State.Waiting() || j.Created >= classFrom:
				at = world.Now()
			}
			return true
		})
	})
	return at
}
