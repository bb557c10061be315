package prompts

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Jobs is GET /api/jobs, from rows alone: cheap, because newer pages ask for it
// after every event.
func (p *Queue) Jobs(c *web.Call) {
	q, problem := jobsQueryOf(c)
	if problem != "" {
		p.jobsError(c, fasthttp.StatusBadRequest, problem)
		return
	}
	var rows []jobs.Job
	p.cfg.Tables.Jobs(func(t *jobs.Table) { rows = append(t.Open(c.User), t.History(c.User)...) })
	rows = slices.DeleteFunc(rows, func(j jobs.Job) bool {
		return len(q.statuses) > 0 && !slices.Contains(q.statuses, string(statusOfJob(&j))) || q.workflow != "" && shots.WorkflowID(j.WorkflowID) != q.workflow
	})
	slices.SortStableFunc(rows, func(a, b jobs.Job) int {
		n := cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.Seq, b.Seq))
		if q.byDuration {
			n = cmp.Compare(a.Ended-a.Started, b.Ended-b.Started)
		}
		if q.ascending {
			return n
		}
		return -n
	})
	total := len(rows)
	rows = rows[min(q.offset, total):]
	if q.limit > 0 {
		rows = rows[:min(q.limit, len(rows))]
	}
	list := make([]comfy.Job, len(rows))
	for i := range rows {
		row := redact.Job(c, p.cfg.Jobs, rows[i])
		list[i] = jobOf(&row)
	}
	limit := q.limit
	if limit == 0 {
		limit = max(total, 1) // the page's schema wants a number
	}
	c.Compressed(comfy.NewJobList(list, q.offset, limit, total).Encode())
}

type jobsQuery struct {
	statuses              []string
	workflow              string
	byDuration, ascending bool
	limit, offset         int // limit 0 = all
}

func jobsQueryOf(c *web.Call) (q jobsQuery, problem string) {
	a := c.QueryArgs()
	known := []string{"pending", "in_progress", "completed", "failed", "cancelled"}
	for s := range strings.SplitSeq(string(a.Peek("status")), ",") {
		if s = strings.ToLower(strings.TrimSpace(s)); s == "" {
			continue
		}
		if !slices.Contains(known, s) {
			return q, "Invalid status value: " + s
		}
		q.statuses = append(q.statuses, s)
	}
	q.workflow = string(a.Peek("workflow_id"))
	switch string(a.Peek("sort_by")) {
	case "", "created_at":
	case "execution_duration":
		q.byDuration = true
	default:
		return q, "sort_by must be created_at or execution_duration"
	}
	switch string(a.Peek("sort_order")) {
	case "", "desc":
	case "asc":
		q.ascending = true
	default:
		return q, "sort_order must be asc or desc"
	}
	var err error
	if q.limit, err = c.Number("limit", 0); err != nil || q.limit < 0 || q.limit == 0 && len(a.Peek("limit")) > 0 {
		return q, "limit must be a positive integer"
	}
	if q.offset, err = c.Number("offset", 0); err != nil {
		return q, "offset must be an integer"
	}
	q.offset = max(0, q.offset)
	return q, ""
}

func statusOfJob(j *jobs.Job) comfy.JobStatus {
	switch {
	case j.State == jobs.Done:
		return comfy.JobCompleted
	case jobview.Failed(j):
		return comfy.JobFailed
	case j.State == jobs.Cancelled:
		return comfy.JobCancelled
	case jobview.Executing(j):
		return comfy.JobInProgress
	}
	return comfy.JobPending
}

// jobOf is one row of the list. Times of what has not happened are left out.
func jobOf(j *jobs.Job) comfy.Job {
	out := comfy.Job{
		ID: j.ID.Prompt, Status: statusOfJob(j), Priority: float64(j.Number), CreateTime: j.Created, ExecutionStartTime: j.Started,
		OutputsCount: int(j.Outputs), PreviewableOutputsCount: int(j.Previewable), WorkflowID: shots.WorkflowID(j.WorkflowID),
	}
	if j.State.Ended() {
		out.ExecutionEndTime = j.Ended
	}
	if len(j.Preview) > 0 && json.Valid(j.Preview) {
		out.PreviewOutput = j.Preview
	}
	if jobview.Failed(j) {
		var d events.ExecutionErrorData
		if jobview.Terminal(j, nil).Decode(&d) == nil {
			out.ExecutionError = &d
		}
	}
	return out
}

// Job is GET /api/jobs/{id}.
func (p *Queue) Job(c *web.Call) {
	var j jobs.Job
	var ok bool
	p.cfg.Tables.Jobs(func(t *jobs.Table) { j, ok = t.Job(jobs.ID{User: c.User, Prompt: c.Params["id"]}) })
	if !ok || j.Hidden {
		p.jobsError(c, fasthttp.StatusNotFound, "Job not found")
		return
	}
	row := redact.Job(c, p.cfg.Jobs, j)
	d := comfy.JobDetail{Job: jobOf(&row)}
	if j.State.Ended() {
		e, err := p.cfg.Jobs.Entry(c, &j)
		if err != nil {
			c.Fail(err)
			return
		}
		d.Outputs, d.ExecutionStatus = e.Outputs, &e.Status
		d.Workflow = &comfy.JobWorkflow{Prompt: e.Prompt.Prompt, ExtraData: e.Prompt.ExtraData}
	} else {
		item, err := p.cfg.Jobs.Item(&j)
		if err != nil {
			c.Fail(err)
			return
		}
		item = redact.For(c).Item(item)
		d.Workflow = &comfy.JobWorkflow{Prompt: item.Prompt, ExtraData: item.ExtraData}
	}
	c.Compressed(d.Encode())
}

// CancelJob is POST /api/jobs/{id}/cancel.
func (p *Queue) CancelJob(c *web.Call) { p.cancelled(c, []string{c.Params["id"]}) }

// CancelJobs is POST /api/jobs/cancel.
func (p *Queue) CancelJobs(c *web.Call) {
	var body struct {
		IDs []string `json:"job_ids"`
	}
	if !c.Read(&body) {
		return
	}
	var bad []string
	for _, id := range body.IDs {
		if uuid.Validate(id) != nil && !jobs.ValidPromptID(id) {
			bad = append(bad, id)
		}
	}
	if len(bad) > 0 || body.IDs == nil {
		raw, err := json.Marshal(map[string]any{"error": "job_ids must be a list of job ids", "invalid_ids": bad})
		if err != nil {
			c.Fail(err)
			return
		}
		web.JSON(c.RequestCtx, fasthttp.StatusBadRequest, raw)
		return
	}
	p.cancelled(c, body.IDs)
}

func (p *Queue) cancelled(c *web.Call, prompts []string) {
	ids := make([]jobs.ID, len(prompts))
	for i, p := range prompts {
		ids[i] = jobs.ID{User: c.User, Prompt: p}
	}
	touched, err := p.cancelIDs(c, c.User, ids)
	if err != nil {
		c.Fail(submit.CommitError(err))
		return
	}
	body := []byte(`{"cancelled": false}`)
	if len(touched.IDs) > 0 {
		body = []byte(`{"cancelled": true}`)
	}
	c.JSON(body)
}

func (p *Queue) jobsError(c *web.Call, status int, text string) {
	raw, err := json.Marshal(map[string]string{"error": text})
	if err != nil {
		c.Fail(err)
		return
	}
	c.SetUserValue(web.ProblemKey, cluster.Errorf(cluster.Invalid, "%s", text))
	web.JSON(c.RequestCtx, status, raw)
}
