package dashboard

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

// queued lists the open jobs and counts them per person.
func queued(t *jobs.Table, known []people.Person, workers []status.Worker, up bool, forecast *policy.Forecast) (rows []status.Job, more int, load map[cluster.User]*status.Person) {
	load = map[cluster.User]*status.Person{}
	person := func(u cluster.User) *status.Person {
		if load[u] == nil {
			load[u] = &status.Person{}
		}
		return load[u]
	}
	add := func(j status.Job) {
		if len(rows) < status.MaxQueue {
			rows = append(rows, j)
		} else {
			more++
		}
	}
	ends, obstacles := map[jobs.ID]int64{}, map[jobs.ID]policy.Obstacle{}
	if forecast != nil {
		for _, told := range forecast.Told {
			obstacles[told.Job] = told.Obstacle
		}
		for _, e := range forecast.Ends {
			ends[e.Job] = e.At
		}
	}
	for _, j := range t.Active() {
		if j.State == jobs.Assigned {
			continue // it still waits, below
		}
		person(j.ID.User).Running++
		r := Row(&j)
		SetProgress(&r, workers, &j)
		r.End = ends[j.ID]
		add(r)
	}
	forecast.Each(t, func(j *jobs.Job, turn jobs.Turn) {
		person(j.ID.User).Waiting++
		if len(rows) == status.MaxQueue {
			more++
			return
		}
		r := Row(j)
		r.Position, r.Start, r.Load, r.Run = turn.Position, turn.Start, turn.Load, turn.Run
		r.Blocked = turn.Worker == "" && turn.Reason != ""
		obstacle := obstacles[j.ID]
		outdated := (turn.Reason == "" || turn.Start > 0) && (!j.PaidOnly || turn.Worker == "") // The forecast still counts on a GPU.
		r.ReasonIsPause = obstacle.Kind == policy.QueuePaused || obstacle.Kind == policy.OwnerPaused
		if j.Reason == jobs.Because(jobs.WhyFreshStart) && turn.Reason == r.Reason {
			r.Blocked = false
		} else if !up && outdated {
			r.Reason, r.Start = "No GPU is online. This job will start when one connects.", 0
		} else if r.Reason == "" {
			r.Reason = turn.Reason
		} else if turn.Reason != "" {
			r.Reason += "; " + turn.Reason
		}
		add(r)
	})
	for _, k := range known {
		if p := person(k.Name); t.Remaining(k.Name) > p.Running+p.Waiting {
			p.Waiting += held(t, k.Name, add)
		}
	}
	return rows, more, load
}

// held adds a user's held jobs, which stand in no index of the queue.
func held(t *jobs.Table, u cluster.User, add func(status.Job)) (n int) {
	for _, j := range t.Open(u) {
		if j.State == jobs.Held {
			add(Row(&j))
			n++
		}
	}
	return n
}

// Row is a job as the page shows it.
func Row(j *jobs.Job) status.Job {
	r := status.Job{
		User: j.ID.User, Prompt: j.ID.Prompt, Number: j.Number, Title: saved.RemoveKeysFromText(j.Title, nil), State: j.State, Created: j.Created, Started: j.Started,
		Ended: j.Ended, Worker: string(j.Worker), Percent: -1, Reason: j.Reason.Say(), Outputs: j.Outputs, Strikes: j.Strikes, Paid: j.APINodes,
	}
	if j.GpuDone > 0 || j.State.Ended() { // a row that does not change is not sent again
		d := gpuTime(j, j.Ended)
		if r.GPU = d.Milliseconds(); r.GPU > 0 && j.Price.Hour > 0 {
			r.Cost, r.Currency = j.Price.Of(d), j.Price.Currency
		}
	}
	if j.Reason.Is(jobs.WhySignIn) { // The stored reason addresses the owner.
		r.Reason = "waiting for its owner to open Film or ComfyUI in the browser that has their Comfy.org key"
	}
	if f := j.Failure; f != nil {
		fix := jobCure(f)
		r.Reason, r.Cure, r.Advice = saved.RemoveKeysFromText(f.Message.Say(), nil), fix.Say(), fix.Advice()
		if f.NodeType != "" {
			r.Reason = fmt.Sprintf("%s (node %s, %s)", r.Reason, f.NodeID, f.NodeType)
		}
	}
	return r
}

// streak is how somebody's last jobs went: how many failed, up to now, and the newest one.
type streak struct {
	failures int
	last     status.Job
	oldest   int64 // when their oldest job ended
}

// longest bounds a streak.
const longest = 50

// streaks are everybody's. What was cancelled says nothing.
func streaks(t *jobs.Table, known []people.Person) map[cluster.User]*streak {
	out := make(map[cluster.User]*streak, len(known))
	for _, p := range known {
		s, over, seen := &streak{}, false, 0
		out[p.Name] = s
		for _, j := range t.Ended(p.Name) {
			if seen++; seen > longest || over && p.FirstSeen() != 0 {
				break
			}
			if j.Restored {
				continue
			}
			s.oldest = j.Ended
			switch {
			case over || j.State == jobs.Cancelled:
			case j.State != jobs.Failed:
				over = true
			default:
				if s.failures++; s.failures == 1 {
					s.last = Row(j)
				}
			}
		}
	}
	return out
}

func grid(known []people.Person, online map[cluster.User]int, load map[cluster.User]*status.Person, last map[cluster.User]*streak) []status.Person {
	var out []status.Person
	for _, p := range known {
		row := status.Person{Name: p.Name, Title: cmp.Or(p.Title, string(p.Name)), Online: online[p.Name], Disabled: p.Disabled, Visited: p.FirstSeen()}
		if s := last[p.Name]; s != nil && row.Visited == 0 {
			row.Visited = s.oldest // They only use the API, or signed in under an earlier release.
		}
		if l := load[p.Name]; l != nil {
			row.Waiting, row.Running = l.Waiting, l.Running
		}
		if s := last[p.Name]; s != nil && s.failures > 0 {
			row.Error, row.Cure, row.Advice = s.last.Reason, s.last.Cure, s.last.Advice
			row.Failures, row.FailedAt = s.failures, s.last.Ended
		}
		out = append(out, row)
	}
	return out
}

// auditedJob is how a line of the audit names a job.
var auditedJob = regexp.MustCompile(`\bjob ([^\s/]+)/([^\s:]+)`)

// withModeLabel returns an audit line's text, with a class mode named as on the dashboard.
func withModeLabel(a state.Audit) string {
	if a.Kind != state.KindSetClass || len(a.Names) == 0 {
		return a.What
	}
	mode := a.Names[0]
	labels := map[policy.ClassMode]string{
		policy.FreeRun:  "Normal",
		policy.Demo:     "Demo",
		policy.HandsOff: "Instructor only",
		policy.Sprint:   "Job limit",
		policy.WindDown: "Wind down",
	}
	label := cmp.Or(labels[policy.ClassMode(mode)], mode)
	return strings.Replace(a.What, mode, label, 1)
}

// audit is who did what, newest first. The table names jobs by their ids; people by their
// numbers, as the lists do.
func (v *Core) audit() (out []status.Act) {
	lines := v.Node.Core.Machine.Audits(status.MaxAudit)
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) {
		for _, a := range lines {
			what := auditedJob.ReplaceAllStringFunc(withModeLabel(a), func(said string) string {
				m := auditedJob.FindStringSubmatch(said)
				if j, ok := t.Job(jobs.ID{User: cluster.User(m[1]), Prompt: m[2]}); ok {
					return fmt.Sprintf("job %s #%d", j.ID.User, j.Number)
				}
				return fmt.Sprintf("job %s %.8s", m[1], m[2]) // as comfyume-agent errors takes it
			})
			out = append(out, status.Act{At: a.At, Actor: a.Actor, What: what})
		}
	})
	return out
}

// classWords says what the class does.
func classWords(c *state.Class, zone cluster.TimeZone) string {
	switch {
	case c == nil || policy.ClassMode(c.Mode) == policy.FreeRun:
		return ""
	case policy.ClassMode(c.Mode) == policy.Sprint:
		return fmt.Sprintf("sprint: %d jobs each (%s)", c.N, c.Actor)
	case policy.ClassMode(c.Mode) == policy.WindDown:
		return fmt.Sprintf("wind-down until %s (%s)", zone.Stamp(time.UnixMilli(c.Until), "15:04"), c.Actor)
	}
	return fmt.Sprintf("%s (%s)", c.Mode, c.Actor)
}
