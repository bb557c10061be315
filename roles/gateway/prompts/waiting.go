package prompts

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// waitingJob is one of the user's own open jobs, in words for them.
type waitingJob struct {
	Prompt   string `json:"prompt_id"`
	Title    string `json:"title"`
	Workflow string `json:"workflow_id,omitempty"` // the same for all jobs of one workflow
	Batch    string `json:"batch,omitempty"`       // the same for jobs that were queued together
	FinalOf  string `json:"final_of,omitempty"`    // the draft that it renders in full
	State    string `json:"state"`                 // waiting, held or running
	Paid     bool   `json:"paid,omitempty"`        // it has a paid node
	PaidOnly bool   `json:"paid_only,omitempty"`   // and needs no GPU
	Position int    `json:"position,omitempty"`
	Start    int64  `json:"expected_start,omitempty"` // milliseconds since 1970
	Wait     int64  `json:"wait_s,omitempty"`         // seconds from now, at least 1 while it waits; 0 = not known
	Load     int64  `json:"load_s,omitempty"`         // models are loaded for so long then
	Run      int64  `json:"run_s,omitempty"`
	Reason   string `json:"reason,omitempty"`
}

// waitingList answers GET /workshop/queue: of others it has counts only.
type waitingList struct {
	Waiting int          `json:"waiting"` // everybody's
	Running int          `json:"running"`
	GPU     bool         `json:"gpu"`               // one is there that can take jobs
	Stopped string       `json:"stopped,omitempty"` // why no GPU may start a job
	Jobs    []waitingJob `json:"jobs"`

	PaidWorker bool `json:"paid_worker,omitempty"` // one is online, so jobs that need no GPU start regardless
	ClassEnded bool `json:"class_ended,omitempty"` // so a new job won't start a GPU machine

	NextClass string `json:"next_class,omitempty"` // a sentence that says when, if ClassEnded and one is planned
}

// waitingOf reads a user's open jobs and what is expected of them.
func (p *Queue) waitingOf(c *web.Call) waitingList {
	now := p.cfg.Now().UnixMilli()
	var turns map[jobs.ID]jobs.Turn
	if p.cfg.Turns != nil {
		turns = p.cfg.Turns(c.User)
	}
	out := waitingList{GPU: p.gpuThere(), Stopped: p.stopped(), PaidWorker: p.paidWorkerOnline(), Jobs: []waitingJob{}}
	out.ClassEnded, out.NextClass = p.AfterClass(c.TimeZone)
	held, starting := cmp.Or(p.held(c.User), out.Stopped), p.gpuStarting()
	p.cfg.Tables.Jobs(func(t *jobs.Table) {
		n := t.Count()
		out.Waiting, out.Running = n.Waiting, n.Running
		for _, j := range t.Open(c.User) {
			j = redact.Job(c, p.cfg.Jobs, j)
			w := waitingJob{Prompt: j.ID.Prompt, Title: j.Title, Workflow: j.WorkflowID, Batch: j.Recipe.Provenance.Batch, FinalOf: j.Recipe.Provenance.FinalOf, State: "running"}
			w.Paid, w.PaidOnly = j.APINodes, j.PaidOnly
			if j.State.Waiting() {
				turn := turns[j.ID]
				w.State, w.Position, w.Start, w.Reason = "waiting", turn.Position, turn.Start, turn.Reason
				w.Wait, w.Load, w.Run = turn.Wait(now)/1000, (turn.Load+999)/1000, (turn.Run+999)/1000
				if starting && !j.PaidOnly && (w.Reason == "" && !out.GPU || strings.HasPrefix(w.Reason, "No GPU is online.")) {
					w.Reason = "A GPU is starting. This job will run when it's ready."
				}
				if held != "" && (held != out.Stopped || !hasPaidTurn(&j, turn, out.PaidWorker)) {
					w.Start, w.Wait, w.Reason = 0, 0, held
				}
				if j.State == jobs.Held {
					w.State, w.Reason = "held", j.Reason.Say()
				}
			}
			out.Jobs = append(out.Jobs, w)
		}
	})
	return out
}

// WaitingList returns the response of Waiting, for another response to include.
func (p *Queue) WaitingList(c *web.Call) any { return p.waitingOf(c) }

// Waiting is GET /workshop/queue.
func (p *Queue) Waiting(c *web.Call) {
	raw, err := json.Marshal(p.waitingOf(c))
	if err != nil {
		c.Fail(err)
		return
	}
	c.JSON(raw)
}

// WaitingPage is the same for people; it looks again by itself.
func (p *Queue) WaitingPage(c *web.Call) {
	list := p.waitingOf(c)
	type line struct{ Prompt, Words string }
	var rows []line
	for _, j := range list.Jobs {
		rows = append(rows, line{j.Prompt, j.words()})
	}
	c.Response.Header.Set("Refresh", "5")
	web.Page(c.RequestCtx, "waiting", map[string]any{"Waiting": list.Waiting, "Running": list.Running, "Rows": rows, "TimeZone": c.TimeZone.Name(), "Home": c.Prefix + "/"})
}

// words is a job in one sentence.
func (j waitingJob) words() string {
	if j.State == "held" {
		return fmt.Sprintf("%s: on hold (%s)", j.Title, j.Reason)
	}
	if j.State != "waiting" {
		return j.Title + ": running"
	}
	if j.Position == 0 { // queued a moment ago: the leader has not told its place yet
		return fmt.Sprintf("%s: waiting. Checking queue position…", j.Title)
	}
	when := "no estimated start time"
	if j.Wait > 0 {
		when = fmt.Sprintf("starts in about %s and takes about %s", formatSeconds(j.Wait), formatSeconds(j.Load+j.Run))
	}
	return fmt.Sprintf("%s: position %d, %s · %s", j.Title, j.Position, when, j.Reason)
}

// formatSeconds rounds an estimate for display: "40 s", "3 min".
func formatSeconds(seconds int64) string {
	if seconds < 90 {
		return fmt.Sprintf("%d s", seconds)
	}
	return fmt.Sprintf("%d min", (seconds+30)/60)
}

// waitsForGPU is what a page shows at a workflow that was queued while no GPU
// machine is there.
const waitsForGPU = "Queued. This job will start when a GPU comes online. You can keep editing or close the page."

// HoldsUp is what keeps every job of a user from beginning, in words for their page: no
// GPU, or a pause with its reason.
func (p *Queue) HoldsUp(u cluster.User) string {
	stopped, gpu := p.stopped(), p.gpuThere()
	if (stopped != "" || !gpu) && p.onlyPaidTurns(u) {
		stopped, gpu = "", true
	}
	if stopped == "" && !gpu {
		return waitsForGPU
	}
	if why := cmp.Or(p.held(u), stopped); why != "" {
		return "Queued, but on hold: " + why + "."
	}
	return ""
}

func (p *Queue) held(u cluster.User) string {
	if p.cfg.Held == nil {
		return ""
	}
	return p.cfg.Held(u)
}

func (p *Queue) stopped() string {
	if p.cfg.Stopped == nil {
		return ""
	}
	return p.cfg.Stopped()
}

// gpuThere reports whether a worker can be expected to take jobs now.
func (p *Queue) gpuThere() bool {
	if p.cfg.GPUs != nil {
		return p.cfg.GPUs() > 0
	}
	known := false
	p.cfg.Tables.Models(func(t *models.Table) { known = len(t.Workers()) > 0 })
	return known
}
