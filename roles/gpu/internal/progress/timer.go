package progress

import (
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

type phase int

const (
	phaseOther phase = iota
	phaseLoading
	phaseTextEncoding
	phaseSampling
	phaseDecoding
	phaseSaving
	phaseCount
)

// phaseOf narrows a node's activity to the phases that are timed. class is nil if ComfyUI did not describe it.
func phaseOf(n *workflow.Node, class *workflow.Class, activity jobs.Activity) phase {
	switch {
	case class != nil && class.APINode: // it waits for a remote service, whatever its name says
		return phaseOther
	case activity == jobs.ActivityLoading:
		return phaseLoading
	case activity == jobs.ActivityEncoding && strings.Contains(n.ClassType, "Text"):
		return phaseTextEncoding
	case activity == jobs.ActivitySampling:
		return phaseSampling
	case activity == jobs.ActivityDecoding:
		return phaseDecoding
	case activity == jobs.ActivitySaving:
		return phaseSaving
	}
	return phaseOther
}

// Timer divides a job's time into phases. A node runs from its "executing" message until the next
// one; ComfyUI sends none for a cached node.
//
// ComfyUI moves weights to the GPU inside the first node that uses them. A sampler's steps reveal
// that time. Text encoders and decoders report nothing comparable, so their phases include it.
//
// The zero value is ready to use. It is not safe for concurrent use.
type Timer struct {
	spent            [phaseCount]time.Duration
	ended, discarded bool

	node        string // as ComfyUI names the running one
	phase       phase
	since       time.Time // when it started; zero before the job has
	first, last step      // of its first run of steps
	recounted   bool      // it has begun to count again, as for the next item of a list
}

// step is one "progress" message.
type step struct {
	at           time.Time
	value, total float64
}

// Observe takes one of the job's messages and the time at which it arrived. job supplies the nodes' types.
func (t *Timer) Observe(job *Tracker, m events.Message, at time.Time) {
	switch {
	case t.ended:
	case t.since.IsZero():
		t.since, t.discarded = at, t.discarded || m.Type != events.TypeExecutionStart
	case m.Ends() || m.Terminal() && !m.Blocked():
		t.closeNode(at, m.Ends() || m.Type == events.TypeExecutionSuccess)
		t.ended = true
	case m.Type == events.TypeExecuting:
		var data events.ExecutingData
		if m.Decode(&data) != nil || data.Node == nil {
			return
		}
		t.closeNode(at, true)
		t.node = *data.Node
		if n := job.find(data); n != nil {
			t.phase = n.phase
		}
	case m.Type == events.TypeProgress && t.phase == phaseSampling:
		var data events.ProgressData
		if m.Decode(&data) == nil && data.Node == t.node && data.Value >= 0 {
			t.count(step{at, data.Value, data.Max})
		}
	}
}

func (t *Timer) count(s step) {
	switch {
	case t.first.at.IsZero():
		t.first, t.last = s, s
	case t.recounted || s.total != t.last.total || s.value < t.last.value:
		t.recounted = true
	default:
		t.last = s
	}
}

// closeNode adds the running node's time to its phase.
func (t *Timer) closeNode(at time.Time, completed bool) {
	took := at.Sub(t.since)
	if t.phase == phaseSampling {
		loading := t.samplerLoading(took, completed)
		t.spent[phaseLoading] += loading
		took -= loading
	}
	t.spent[t.phase] += took
	t.node, t.phase, t.since = "", phaseOther, at
	t.first, t.last, t.recounted = step{}, step{}, false
}

// samplerLoading estimates how long the running sampler spent loading: the time until its first
// step was reported, less that step at the pace of the later ones.
func (t *Timer) samplerLoading(took time.Duration, completed bool) time.Duration {
	steps := t.last.value - t.first.value
	switch {
	case t.first.at.IsZero() && !completed: // it failed or was cancelled before its first step
		return took
	case steps < 1: // there is no pace to compare with
		return 0
	}
	firstSteps := float64(t.last.at.Sub(t.first.at)) * (t.first.value / steps)
	return time.Duration(max(0, float64(t.first.at.Sub(t.since))-firstSteps))
}

// Discard gives up on the measurement because messages may have been lost.
func (t *Timer) Discard() { t.discarded = t.discarded || !t.ended }

// Phases returns the result, which is zero unless the job was followed from its start to its end.
func (t *Timer) Phases() jobs.Phases {
	if !t.ended || t.discarded {
		return jobs.Phases{}
	}
	millis := func(p phase) int64 { return (t.spent[p] + time.Millisecond - 1).Milliseconds() }
	return jobs.Phases{
		Loading: millis(phaseLoading), TextEncoding: millis(phaseTextEncoding), Sampling: millis(phaseSampling),
		Decoding: millis(phaseDecoding), Saving: millis(phaseSaving), Other: millis(phaseOther),
	}
}
