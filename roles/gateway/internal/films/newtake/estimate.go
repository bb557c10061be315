package newtake

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/paidnodes"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// Allowances describes the instructor's limits on GPU time.
type Allowances interface {
	// TimeLimits returns a user's GPU time per 24 hours, and when their jobs must have finished, in
	// milliseconds since 1970. Zero means no limit.
	TimeLimits(cluster.User) (daily time.Duration, finishBy int64)
}

// estimate describes one job. Zero means unknown.
type estimate struct {
	GPUTime   int64  `json:"gpu_ms"`
	StartsAt  int64  `json:"starts_at"` // milliseconds since 1970
	Note      string `json:"note"`
	Changed   string `json:"changed,omitempty"` // the end of Note: what has changed since a take was made
	FinishBy  int64  `json:"finish_by,omitempty"`
	Allowance *int64 `json:"allowance_ms,omitempty"` // what the user's queued jobs will leave; nil if there is no limit

	ReadyAt []int64 `json:"ready_at,omitempty"` // when the first, the second and later such jobs would end, if queued together

	Price *paidnodes.Price `json:"price,omitempty"`  // nil if it runs no paid node
	NoGPU bool             `json:"no_gpu,omitempty"` // it only calls paid services

	Memory memoryRisk `json:"memory,omitempty"`
}

// memoryRisk says why a job may run out of GPU memory. It is empty if one as large has succeeded.
type memoryRisk string

const (
	memoryExceeded memoryRisk = "exceeded" // a job that was no larger has run out of it
	memoryUntested memoryRisk = "untested"
)

// memoryRiskOf compares a prompt of src with recent jobs that have the same nodes and models.
func (s *Service) memoryRiskOf(src *source, g *workflow.Graph) memoryRisk {
	work := submit.WorkOf(g)
	var recent []jobs.Job
	s.Tables.Jobs(func(t *jobs.Table) {
		recent = t.Recent(100, func(j *jobs.Job) bool { return j.Recipe.Work.Family == work.Family })
	})
	var proven int64 // the most pixels that have succeeded
	for _, j := range recent {
		if j.State == jobs.Done {
			proven = max(proven, j.Recipe.Work.Pixels)
		}
	}
	ranOut := func(j jobs.Job) bool {
		return j.Failure != nil && j.Failure.OutOfMemory() && proven < j.Recipe.Work.Pixels && j.Recipe.Work.Pixels <= work.Pixels
	}
	switch {
	case slices.ContainsFunc(recent, ranOut):
		return memoryExceeded
	case work.Pixels <= proven, src.isTake() && !src.failed && work.Pixels <= submit.WorkOf(src.graph).Pixels:
		return ""
	}
	return memoryUntested
}

// estimate describes a job with g, which is a prompt of src.
func (s *Service) estimate(c *web.Call, src *source, g *workflow.Graph) estimate {
	e := estimate{GPUTime: s.gpuTime(src, g), Price: s.price(c, src, g), Memory: s.memoryRiskOf(src, g)}
	var notes []string
	user, worker := c.User, "GPU"
	outlook := s.Prompts.Outlook(user)
	if e.Price != nil {
		outlook, e.NoGPU = s.Prompts.PaidOutlook(user, g), submit.NeedsNoGPU(g.Classes(), src.info)
	}
	if e.NoGPU {
		worker = "machine"
	}
	if s.Allowances != nil && !outlook.PaidWorker {
		e.Allowance, e.FinishBy = s.timeLeft(user)
	}
	ended, nextClass := s.Prompts.AfterClass(c.TimeZone)
	j, err := s.Submissions.Outline(user, g)
	switch conflict := s.Known.CheckModelLinks(j.Models, func() json.RawMessage { return comfy.Workflow(src.request.ExtraData) }); {
	case conflict != nil:
		notes = append(notes, cluster.MessageOf(conflict))
	case outlook.Held != "":
		notes = append(notes, "New jobs will wait: "+strings.TrimSuffix(outlook.Held, ".")+".")
	case outlook.PaidWorker: // The GPUs' queue says nothing about its start.
	case !outlook.GPU && outlook.Starting:
		notes = append(notes, "A GPU is starting, which takes a few minutes.")
	case !outlook.GPU && ended:
		notes = append(notes, strings.TrimSpace("Class has ended, so this job will wait for a "+worker+". "+nextClass))
	case !outlook.GPU && s.Scheduler.StartsMachines():
		notes = append(notes, "No "+worker+" is online. This job will wait for a rented "+worker+", which costs money and takes several minutes to start.")
	case !outlook.GPU:
		notes = append(notes, "No "+worker+" is online. The job will start when one connects.")
	default:
		if err == nil { // Queueing reports the error.
			if e.StartsAt = s.Scheduler.StartOf(j); e.StartsAt > 0 && e.GPUTime > 0 {
				e.ReadyAt = s.Scheduler.EndsOf(j)
			}
		}
		if e.StartsAt > 0 {
			e.StartsAt = max(e.StartsAt, outlook.AfterOwnJobs)
		}
	}
	if src.draft != nil {
		notes, e.Changed = append(notes, src.draft.Changed...), strings.Join(src.draft.Changed, " ")
	}
	e.Note = strings.Join(notes, " ")
	return e
}

// price returns what the paid nodes of g charge, or nil if it runs none.
func (s *Service) price(c *web.Call, src *source, g *workflow.Graph) *paidnodes.Price {
	running := paidnodes.Running(g, src.info, src.request.PartialExecutionTargets)
	if len(running) == 0 {
		return nil
	}
	var reseeded []string
	if !c.QueryArgs().GetBool("keep_seeds") && !c.QueryArgs().GetBool("in_full") {
		for _, group := range src.seedGroups() {
			for _, seed := range group.inputs {
				reseeded = append(reseeded, seed.Node)
			}
		}
	}
	price := s.Prices.Total(c, g, src.info, running, reseeded)
	for _, f := range src.allFields() { // A preview has no files, and an optional one can switch to other paid nodes.
		price.Unknown = price.Unknown || f.Optional
	}
	return &price
}

func (s *Service) timeLeft(user cluster.User) (allowance *int64, finishBy int64) {
	daily, finishBy := s.Allowances.TimeLimits(user)
	if daily == 0 {
		return nil, finishBy
	}
	left, now := daily.Milliseconds(), s.Now().UnixMilli()
	s.Tables.Jobs(func(t *jobs.Table) {
		left -= t.HadSince(user, now-24*time.Hour.Milliseconds(), now)
		for _, j := range t.Open(user) {
			if j.Priority != jobs.Overnight && !j.PaidOnly && j.GpuDone == 0 {
				left -= max(0, policy.Estimate(t, j.Form, j.Recipe.Work)-(now-cmp.Or(j.Started, now)))
			}
		}
	})
	return new(max(0, left)), finishBy
}

// wholeToDraft is how many times as long as its draft a whole job is assumed to take.
// In published logs, the first stage takes 21 to 43% of a job.
const wholeToDraft = 3

// draftTime returns the measured time of a whole prompt's first stage in milliseconds, or 0.
func (s *Service) draftTime(src *source, whole *workflow.Graph) (millis int64) {
	draft, cutErr := stages.Draft(comfy.PromptRequest{Prompt: whole.Bytes()})
	g, err := workflow.ParseGraph(draft.Prompt)
	if cutErr != nil || err != nil {
		return 0
	}
	form, work := g.Form(), submit.WorkOf(g)
	s.Tables.Jobs(func(t *jobs.Table) { millis = policy.Estimate(t, form, work) })
	if millis == 0 && src.isFirstStage() {
		return src.draft.Take.GPUTime
	}
	return millis
}

// gpuTime returns the queue's estimate for a prompt of src in milliseconds, or 0. If the queue knows no similar
// job, as after an upgrade or with another model, it scales the time of src itself.
func (s *Service) gpuTime(src *source, g *workflow.Graph) (millis int64) {
	form, work, ownForm := g.Form(), submit.WorkOf(g), src.graph.Form()
	var own int64
	s.Tables.Jobs(func(t *jobs.Table) {
		millis, own = policy.Estimate(t, form, work), policy.Estimate(t, ownForm, jobs.Work{})
	})
	if millis > 0 {
		return millis
	}
	if whole := stages.WholeGraph(g); whole != g {
		return s.gpuTime(src, whole) // One stage takes at most as long as both.
	}
	if src.draft != nil && !src.isFirstStage() {
		own = cmp.Or(own, src.draft.Take.GPUTime)
	}
	if own == 0 {
		return wholeToDraft * s.draftTime(src, g)
	}
	return int64(float64(own) * work.Scale(submit.WorkOf(src.graph), jobs.Phases{}))
}
