package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// ClassMode is what the class does now. It says who may begin at all; in which
// order is the Mode's.
type ClassMode string

// The class modes.
const (
	FreeRun  ClassMode = "free"      // everybody as the mode says; "" is the same
	Demo     ClassMode = "demo"      // the instructor's jobs go first, the others' after them
	HandsOff ClassMode = "hands-off" // only the instructor's jobs begin
	Sprint   ClassMode = "sprint"    // everybody gets N jobs, then waits
	WindDown ClassMode = "wind-down" // nothing begins that would not be over at Until
)

// ClassModes lists them.
func ClassModes() []ClassMode { return []ClassMode{FreeRun, Demo, HandsOff, Sprint, WindDown} }

// ParseClassMode reads a class mode's name.
func ParseClassMode(s string) (ClassMode, error) {
	m := ClassMode(strings.ToLower(strings.TrimSpace(s)))
	if slices.Contains(ClassModes(), m) {
		return m, nil
	}
	return "", cluster.Errorf(cluster.Invalid, "Unknown class mode %q. Use free (Normal), demo, hands-off (Instructor only), sprint (Job limit) or wind-down.", s)
}

// Class is a class mode with its numbers.
type Class struct {
	Mode  ClassMode
	N     int   // Sprint
	Since int64 // milliseconds since 1970
	Until int64 // WindDown

	TimeZone cluster.TimeZone // in which Until is shown
}

// endTime formats Until.
func (c Class) endTime() string { return c.TimeZone.Clock(time.UnixMilli(c.Until)) }

// Words are what the class means for its participants; "" = their jobs run as always.
func (c Class) Words() string {
	switch c.Mode {
	case Demo:
		return "The instructor is giving a demo. Their jobs run first, then yours."
	case HandsOff:
		return "Only the instructor's jobs can start right now. Yours keep their position in the queue."
	case Sprint:
		return fmt.Sprintf("Everyone is limited to %s for now. Additional jobs will wait until the limit is lifted.", english.Plural(c.N, "job", ""))
	case WindDown:
		return fmt.Sprintf("The class ends at %s. Only jobs that can finish by then will start.", c.endTime())
	}
	return ""
}

// Limits bound a user; 0 = no bound.
type Limits struct {
	Running int
	Minutes int // of GPU time in 24 hours
}

const day = 24 * 60 * 60 * 1000

// blocks is why no job of a user's in j's lane may begin now, "" if it may.
func (r *round) blocks(p *person, j *jobs.Job) string {
	v := r.view
	if v.Paused.Users[p.name] {
		return "jobs are paused for this account"
	}
	if v.Class.Mode == Sprint && p.sprinted >= v.Class.N {
		return fmt.Sprintf("job limit reached (%s each); this job will start when the limit is lifted", english.Plural(v.Class.N, "job", ""))
	}
	switch l := p.limits; {
	case l.Running > 0 && p.running >= l.Running:
		return fmt.Sprintf("this account is limited to %s at a time", english.Plural(l.Running, "running job", ""))
	case p.spent && !v.usesNoGPU(j):
		return fmt.Sprintf("this account has reached its GPU time limit (%d min per 24 hours)", l.Minutes)
	}
	return ""
}

// usesNoGPU reports whether a job has a worker for paid services, or can wait for one. The GPUs
// leave such a job alone (see jobs.Claim.Can).
func (v *View) usesNoGPU(j *jobs.Job) bool {
	if j.State == jobs.Assigned {
		return j.NoGPU
	}
	return j.PaidOnly && slices.ContainsFunc(v.workers(), func(c jobs.Claim) bool { return c.PaidOnly && v.takes(c) && c.Can(j) })
}

// keeps is why this job of theirs may not begin now, "" if it may. What the instructor
// wants now, and a daily, pass the class's and the user's bounds, and no pause.
func (r *round) keeps(p *person, j *jobs.Job) string {
	if r.view.inputIsAway(j) {
		return "an input file is in the backup bucket, which can't be reached right now; the job will start when it's back"
	}
	if (j.Urgent || j.Priority == jobs.Overnight) && !r.view.Paused.Users[p.name] {
		return ""
	}
	return r.blocks(p, j)
}

func (v *View) inputIsAway(j *jobs.Job) bool {
	return len(v.Paused.Inputs) > 0 && slices.ContainsFunc(j.Inputs, func(in jobs.Input) bool { return v.Paused.Inputs[in.Ref] })
}

// bound notes what bounds a user.
func (r *round) bound(p *person) {
	v := r.view
	if v.Limits != nil {
		p.limits = v.Limits(p.name)
		p.spent = p.limits.Minutes > 0 && v.Jobs.HadSince(p.name, v.Now-day, v.Now) >= int64(p.limits.Minutes)*60_000
	}
	if v.Class.Mode != Sprint {
		return
	}
	p.sprinted = v.Jobs.BegunSince(p.name, v.Class.Since)
	for _, j := range v.Jobs.Active() {
		if j.ID.User == p.name && j.State == jobs.Assigned {
			p.sprinted++
		}
	}
}

// holds is why this job may not begin in the class as it is, "" if it may.
func (r *round) holds(j *jobs.Job, w cluster.WorkerID) string {
	v := r.view
	switch {
	case j.Priority == jobs.Overnight: // it has the night's own hours
	case v.Class.Mode == HandsOff && j.Priority != jobs.Instructor && !j.Urgent:
		return "only the instructor's jobs can start right now"
	case v.Class.Mode == WindDown:
		run, load := r.expectNext(j, w, j.LoadKey())
		if v.Now+run+load > v.Class.Until {
			return "On hold: this won't finish before class ends at " + v.Class.endTime() + "."
		}
	}
	return ""
}

// stopBefore is how long before the end of a wind-down jobs are stopped that
// will not be over in time, in milliseconds.
const stopBefore = 10 * 60 * 1000

// Ending are the running jobs that a wind-down stops now.
func Ending(v View) (out []jobs.Job) {
	if v.Class.Mode != WindDown || v.Now < v.Class.Until-stopBefore {
		return nil
	}
	for _, j := range v.Jobs.Active() {
		if !j.Preemptible(true) || j.Priority == jobs.Overnight {
			continue
		}
		run, load := v.expect(&j, j.Worker, v.Jobs.Cold(j.ID))
		if v.Now >= v.Class.Until || max(j.Started, j.Assigned)+run+load > v.Class.Until {
			out = append(out, j)
		}
	}
	return out
}

// Urgent are the jobs that wait and should begin at once: those that the instructor wants
// now, and in a demo the next one of their own, if none of theirs has a GPU. Looking for
// them costs next to nothing outside a demo.
func Urgent(t *jobs.Table, class ClassMode) (out []jobs.Job) {
	own := class == Demo && !slices.ContainsFunc(t.Active(), func(j jobs.Job) bool { return j.Priority == jobs.Instructor })
	t.Waiting(func(j *jobs.Job) bool {
		if next := own && j.Priority == jobs.Instructor; j.State == jobs.Pending && (j.Urgent || next) {
			out = append(out, *j)
			own = own && !next
		}
		return own || j.Fronted()
	})
	return out
}

// ahead reports whether a job was given to a worker that still runs another.
func ahead(t *jobs.Table, j *jobs.Job) (yes bool) {
	t.Held(func(o *jobs.Job) bool {
		yes = j.State == jobs.Assigned && o.Worker == j.Worker && o.Started != 0 && o.GpuDone == 0
		return !yes
	})
	return yes
}

// Victims are running jobs to stop so that the urgent ones that wait can begin:
// for each of those one whose worker can run it and that loses least, not on a
// worker that skip names. A worker that is idle and can run it, or one that is being
// emptied (coming), makes one fewer necessary. Nothing is stopped for a job that could
// not begin then. On a shared GPU, all the jobs that keep it from fitting stop together.
func Victims(v View, coming int, skip map[cluster.WorkerID]bool) (out []jobs.Job) {
	urgent := Urgent(v.Jobs, v.Class.Mode)
	if len(urgent) == 0 || v.Paused.All {
		return nil
	}
	active := v.Jobs.Active()
	active = slices.DeleteFunc(active, func(j jobs.Job) bool { return ahead(v.Jobs, &j) })
	slices.SortStableFunc(active, func(a, b jobs.Job) int { return cmp.Compare(v.loss(&a), v.loss(&b)) })
	r := newRound(&v)
	idle := r.idle
	for _, u := range urgent {
		could := func(c jobs.Claim) bool { // begin there, were it free
			r.idle = []jobs.Claim{c}
			return r.feasible(&head{person: r.person(u.ID.User), job: &u})
		}
		fits := func(c jobs.Claim) bool { return could(c) && r.vram.fits(c, &u) }
		if slices.ContainsFunc(v.Coming, func(a jobs.Assign) bool { return a.Lease.Job == u.ID }) {
			continue // its worker is found
		}
		if free := slices.IndexFunc(idle, fits); free >= 0 {
			idle = slices.Delete(idle, free, free+1)
			continue
		}
		if coming > 0 {
			coming--
			continue
		}
		stoppable := slices.DeleteFunc(slices.Clone(active), func(j jobs.Job) bool {
			return !j.Preemptible(false) || skip[j.Worker] || j.Priority == jobs.Instructor
		})
		var fewest []jobs.Job // if it stays empty, another urgent job may still find a worker
		for _, j := range stoppable {
			at := slices.IndexFunc(v.Busy, func(c jobs.Claim) bool { return c.Worker == j.Worker && v.takes(c) && could(c) })
			if at < 0 {
				continue
			}
			others, ok := r.vram.blockers(v.Busy[at], &u, stoppable)
			if all := append(others, j); ok && (fewest == nil || cmp.Or(countDaytime(all)-countDaytime(fewest), len(all)-len(fewest)) < 0) {
				fewest = all
			}
			if len(fewest) == 1 { // Overnight renders come first, so no later choice is better.
				break
			}
		}
		out = append(out, fewest...)
		active = slices.DeleteFunc(active, func(j jobs.Job) bool {
			return slices.ContainsFunc(fewest, func(stopped jobs.Job) bool { return stopped.ID == j.ID })
		})
	}
	return out
}

// countDaytime counts the jobs that are not overnight renders.
func countDaytime(all []jobs.Job) (n int) {
	for i := range all {
		if all[i].Priority != jobs.Overnight {
			n++
		}
	}
	return n
}

// loss is what stopping a job throws away, in milliseconds. A daily would stop for the stopped job anyway.
func (v *View) loss(j *jobs.Job) int64 {
	if j.Priority == jobs.Overnight {
		return -1
	}
	return v.Now - max(j.Started, j.Assigned)
}
