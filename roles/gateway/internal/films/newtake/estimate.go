package newtake

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// recentJobs is the number of a template's latest jobs from which its GPU time is estimated.
const recentJobs = 25

// estimate describes one job with the source's own settings. Zero means unknown.
type estimate struct {
	GPUTime  int64  `json:"gpu_ms"`
	StartsAt int64  `json:"starts_at"` // milliseconds since 1970
	Note     string `json:"note"`
}

func (s *Service) estimate(user cluster.User, src *source) estimate {
	e := estimate{GPUTime: s.gpuTime(src)}
	var notes []string
	outlook, paidNode := s.Prompts.Outlook(user), s.Submissions.PaidNode(&src.request)
	if paidNode != "" {
		outlook = s.Prompts.PaidOutlook(user, src.graph)
	}
	switch {
	case outlook.Held != "":
		notes = append(notes, "New jobs will wait: "+strings.TrimSuffix(outlook.Held, ".")+".")
	case outlook.PaidWorker: // The GPUs' queue says nothing about its start.
	case !outlook.GPU && s.Scheduler.StartsMachines():
		notes = append(notes, "No GPU is online. Queueing this starts a rented GPU, which costs money and takes several minutes.")
	case !outlook.GPU:
		notes = append(notes, "No GPU is online. The job will start when one connects.")
	default:
		if next := s.Scheduler.NextStart(); next > 0 {
			e.StartsAt = max(next, outlook.AfterOwnJobs)
		}
	}
	if paidNode != "" {
		notes = append(notes, "The "+paidNode+" node is a paid service. Each job uses your Comfy.org credits.")
	}
	if src.draft != nil {
		notes = append(notes, src.draft.Changed...)
	}
	e.Note = strings.Join(notes, " ")
	return e
}

// gpuTime returns the median of the most similar runs in milliseconds, or 0 if there are none.
func (s *Service) gpuTime(src *source) int64 {
	forms := []string{src.graph.Form()}
	if src.rehearsed != "" {
		forms = append(forms, src.rehearsed)
	}
	var warm, cold, ofTemplate []int64
	s.Tables.Jobs(func(t *jobs.Table) {
		for _, form := range slices.Compact(forms) {
			for _, run := range t.Runs(form) {
				if run.Cold {
					cold = append(cold, run.Millis)
				} else {
					warm = append(warm, run.Millis)
				}
			}
		}
		if src.draft != nil || len(warm)+len(cold) > 0 {
			return
		}
		id := templates.WorkflowID(src.template)
		for _, j := range t.Recent(recentJobs, func(j *jobs.Job) bool {
			return j.State == jobs.Done && j.Started > 0 && j.Priority != jobs.Overnight && (j.Recipe.Provenance.Template == src.template || j.WorkflowID == id)
		}) {
			ofTemplate = append(ofTemplate, cmp.Or(j.GpuDone, j.Ended)-j.Started)
		}
	})
	for _, times := range [][]int64{warm, cold, ofTemplate} {
		if len(times) > 0 {
			slices.Sort(times)
			return max(1, times[len(times)/2])
		}
	}
	if src.draft != nil {
		return src.draft.Take.GPUTime
	}
	return 0
}

// rehearsedForm returns the form of a template's job in a rehearsal, which lists inputs in another order.
func rehearsedForm(src *source) string {
	if nodes, err := saved.Prompt(comfy.Workflow(src.request.ExtraData), src.info); err == nil {
		if g, err := workflow.ParseGraph(rawjson.Encode(nodes)); err == nil {
			return g.Form()
		}
	}
	return src.graph.Form()
}
