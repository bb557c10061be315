package diagnostics

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

const (
	maxCheckJobs  = 8
	maxJobEvents  = 200
	maxEventBytes = 8 << 10
)

var eventRules = fieldRules{keep: wordSet(`node node_id display_node node_type nodes executed value max timestamp
	exception_type exception_message traceback`)}

func newEvent(at string, m events.Message) Event {
	e := Event{At: at, Type: withheld}
	if identifier.MatchString(m.Type) {
		e.Type = m.Type
	}
	rules := eventRules
	if m.Custom() { // a node pack can give its fields any meaning
		rules = fieldRules{}
	}
	if rawjson.Check(m.Data) == nil {
		if data := rules.filter(m.Data); len(data) <= maxEventBytes {
			e.Data = data
		}
	}
	return e
}

// eventLog keeps the events of the latest check jobs.
type eventLog struct {
	mu   sync.Mutex
	jobs []jobEvents
}

type jobEvents struct {
	ID     string
	Events []Event
}

// add keeps only the latest of consecutive events that report progress.
func (l *eventLog) add(id string, e Event, isProgress bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.jobs, func(j jobEvents) bool { return j.ID == id })
	if i < 0 {
		l.jobs = append(newest(l.jobs, 4*maxCheckJobs-1), jobEvents{ID: id})
		i = len(l.jobs) - 1
	}
	all := l.jobs[i].Events
	if last := len(all) - 1; isProgress && last >= 0 && all[last].Type == e.Type {
		all = all[:last]
	}
	l.jobs[i].Events = newest(append(all, e), maxJobEvents)
}

func (l *eventLog) all() []jobEvents {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := slices.Clone(l.jobs)
	for i := range out {
		out[i].Events = slices.Clone(out[i].Events)
	}
	return out
}

// Hear records an event if it belongs to a check job. It does not block.
func (s *Service) Hear(e jobs.Event) {
	if e.ClientID != gpus.CheckClient || e.Text == nil || e.Type == events.TypeProgressState {
		return
	}
	var job jobs.Job
	s.node.Core.Machine.Jobs(func(t *jobs.Table) { job, _ = t.Job(e.Job) })
	m, err := events.ParseMessage(e.Text)
	if err != nil || !gpus.IsCheckJob(&job) {
		return
	}
	s.events.add(job.ID.Prompt, newEvent(stamp(time.Now()), m), e.Droppable)
	if m.Type == events.TypeExecutionStart || m.Type == events.TypeExecuted {
		machine, _, _ := strings.Cut(string(job.Worker), "/")
		select {
		case s.refresh <- machine:
		default: // enough are waiting
		}
	}
}

// describeJob returns what may be shown of anybody's job.
func describeJob(j *jobs.Job, isNodeType func(string) bool) Job {
	out := Job{
		State: string(j.State), Worker: string(j.Worker), Strikes: j.Strikes,
		Created: stampMillis(j.Created), Started: stampMillis(j.Started), Ended: stampMillis(j.Ended),
	}
	if f := j.Failure; f != nil {
		out.ErrorType, out.Error = identifier.FindString(f.Type), summarise(f.Message.Say())
		if reason, ours := strings.CutPrefix(string(f.Message), "="); ours {
			code, _, _ := strings.Cut(reason, ":")
			out.Error = code + " " + out.Error
		}
		if isNodeType(f.NodeType) { // otherwise a participant may have typed it
			out.NodeType = f.NodeType
		}
	}
	return out
}

// recentJobs returns the latest failed jobs and check jobs, newest first. Failed check jobs are
// chosen before the others.
func recentJobs(tables *state.Machine) (failed, checks []jobs.Job) {
	tables.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			if gpus.IsCheckJob(j) {
				checks = append(checks, *j)
			} else if j.State == jobs.Failed {
				failed = append(failed, *j)
			}
			return true
		})
	})
	newestFirst := func(a, b jobs.Job) int { return int(b.Seq) - int(a.Seq) }
	slices.SortFunc(failed, newestFirst)
	slices.SortFunc(checks, newestFirst)
	for i := len(checks) - 1; i >= maxCheckJobs/2 && len(checks) > maxCheckJobs; i-- {
		if checks[i].State != jobs.Failed {
			checks = slices.Delete(checks, i, i+1)
		}
	}
	return failed[:min(len(failed), maxFailedJobs)], checks[:min(len(checks), maxCheckJobs)]
}

// describeCheckJob adds the events that a gateway heard, and those that only the job's history
// has. It tells s about the template's prompts.
func describeCheckJob(ctx context.Context, j *jobs.Job, heard []Event, history *jobview.Reader, s *scrubber) Job {
	out := describeJob(j, func(string) bool { return true })
	out.Title, out.Events = j.Title, heard
	entry, err := history.Entry(ctx, j)
	if err != nil || rawjson.Check(entry.Prompt.Prompt) != nil {
		return out // it has not ended, or its history is gone
	}
	_, _ = rawjson.RewriteStrings(entry.Prompt.Prompt, func(text string) (string, error) { // the function never fails
		s.addPrompt(text)
		return text, nil
	})
	if j.Failure != nil {
		out.Error = j.Failure.Message.Say()
	}
	for _, m := range entry.Status.Messages {
		if !slices.ContainsFunc(heard, func(e Event) bool { return e.Type == m.Type }) {
			out.Events = append(out.Events, newEvent("", events.Message(m)))
		}
	}
	return out
}
