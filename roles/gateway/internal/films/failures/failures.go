// Package failures lists a participant's failed and cancelled jobs for the Film page, and retries or dismisses them.
//
// A failure is listed until it is retried, dismissed or deleted from the job history. Dismissals are stored with the
// user's settings, so they apply on every device and leave ComfyUI's history and the dashboard unchanged.
package failures

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// MaxRequest bounds the body of a request, in bytes.
const MaxRequest = 128 << 10

// Handler serves the routes below /workshop/failures. All fields are required.
type Handler struct {
	*system.System
	Jobs        *jobview.Reader
	Submissions *submit.Service
}

type failure struct {
	Prompt   string `json:"prompt_id"`
	Title    string `json:"title"`
	Workflow string `json:"workflow_id,omitempty"`
	Batch    string `json:"batch,omitempty"` // the same for jobs that were queued together
	At       int64  `json:"at"`              // milliseconds since 1970
	// FromSaved reports that Film made the job from a saved workflow, which may have changed since, and not from a take.
	FromSaved bool `json:"from_saved,omitempty"`
	Paid      bool `json:"paid,omitempty"` // a retry may cost money
	Cancelled bool `json:"cancelled,omitempty"`
	// Removed reports that the job's prompt is gone, so it can't be retried; see jobs.MaxCancelledBytes.
	Removed bool `json:"removed,omitempty"`
	explanation
}

// List is GET /workshop/failures: the newest first. ?cancelled=1 adds the jobs that the caller cancelled.
func (h *Handler) List(c *web.Call) {
	dismissed, withOwn := h.dismissed(c.User), c.QueryArgs().GetBool("cancelled")
	list := []failure{}
	for _, j := range h.failed(c.User) {
		if jobview.CancelledByOwner(&j) && (!withOwn || h.isQueuedAgain(&j)) {
			continue
		}
		if _, retry := h.Submissions.RetryOf(&j); retry == nil && !slices.Contains(dismissed, j.EndNumber) {
			charged := h.mayBeCharged(c, &j)
			j = redact.Job(c, h.Jobs, j)
			origin := j.Recipe.Provenance
			fromSaved := strings.HasPrefix(origin.Template, "workflows/") && origin.VariedFrom == "" && origin.FinalOf == ""
			list = append(list, failure{
				Prompt: j.ID.Prompt, Title: j.Title, Workflow: j.WorkflowID, Batch: origin.Batch, At: j.Ended, FromSaved: fromSaved, Paid: j.APINodes,
				Cancelled: !jobview.Failed(&j), Removed: j.History == "" && len(j.Body) == 0, explanation: explain(jobview.Failure(&j), &j, charged),
			})
		}
	}
	c.Answer(map[string]any{"failures": list})
}

// isQueuedAgain reports whether a later job has the same prompt, as after Undo.
func (h *Handler) isQueuedAgain(j *jobs.Job) (yes bool) {
	repeats := func(other *jobs.Job) bool {
		return other.Seq > j.Seq && other.Recipe.Provenance.Fingerprint == j.Recipe.Provenance.Fingerprint
	}
	h.Tables.Jobs(func(t *jobs.Table) {
		yes = slices.ContainsFunc(t.Open(j.ID.User), func(other jobs.Job) bool { return repeats(&other) })
		for _, other := range t.Ended(j.ID.User) {
			yes = yes || repeats(other)
		}
	})
	return yes && j.Recipe.Provenance.Fingerprint != ""
}

// Dismiss is POST /workshop/failures/dismiss with {"ids": [...]}. With "undo": true they are listed again.
func (h *Handler) Dismiss(c *web.Call) {
	var req struct {
		IDs  []string `json:"ids"`
		Undo bool     `json:"undo"`
	}
	if !c.Read(&req) {
		return
	}
	if err := h.setDismissed(c, c.User, req.IDs, !req.Undo); err != nil {
		c.Fail(err)
		return
	}
	c.JSON([]byte("{}"))
}

// Retry is POST /workshop/failures/{id}/retry. It queues the same job again and dismisses the failure. Repeating the
// request queues nothing more.
func (h *Handler) Retry(c *web.Call) {
	failed, err := h.find(c.User, c.Params["id"])
	if err != nil {
		c.Fail(err)
		return
	}
	id, err := h.Requeue(c, submit.Rerun, failed)
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string]string{"prompt_id": id})
}

// Requeue queues an ended job again for its owner or for staff, and returns the new prompt ID.
func (h *Handler) Requeue(ctx context.Context, caller submit.Caller, id jobs.ID) (string, error) {
	queued, err := h.Submissions.Submit(ctx, submit.Request{Caller: caller, User: id.User, Earlier: id.Prompt})
	if err != nil {
		return "", err
	}
	// List already omits a failure that has a retry, but only the dismissal survives archiving.
	if err := h.setDismissed(ctx, id.User, []string{id.Prompt}, true); err != nil {
		h.Logger.Warn("could not dismiss a retried failure", "job", id, "err", err)
	}
	return queued.PromptID, nil
}

// Draft returns one of the caller's failed jobs as something to edit and run again.
func (h *Handler) Draft(c *web.Call, prompt string) (takes.Draft, error) {
	id, err := h.find(c.User, prompt)
	if err != nil {
		return takes.Draft{}, err
	}
	j, req, err := h.Submissions.Load(c, id)
	if err != nil {
		return takes.Draft{}, err
	}
	isFullRender := stages.IsCut(req.Prompt) && !stages.IsDraft(req.Prompt)
	*req = stages.WholeRequest(*req)
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return takes.Draft{}, submit.ErrNotSaved
	}
	req.PromptID, req.ClientID = "", ""
	draft := takes.Draft{Graph: graph, Request: *req, Outputs: req.PartialExecutionTargets}
	if isFullRender {
		draft.Changed = []string{"This makes a new take, which may differ from the draft. To finish the draft, select Retry instead."}
	}
	draft.Take.Shot, draft.Take.Provenance = j.WorkflowID, j.Recipe.Provenance
	return draft, nil
}

// find returns the ID of one of a user's failed jobs.
func (h *Handler) find(u cluster.User, prompt string) (jobs.ID, error) {
	if !slices.ContainsFunc(h.failed(u), func(j jobs.Job) bool { return j.ID.Prompt == prompt }) {
		return jobs.ID{}, cluster.Errorf(cluster.NotFound, "This job is no longer in your history.")
	}
	return jobs.ID{User: u, Prompt: prompt}, nil
}

// failed returns a user's failed and cancelled jobs, the newest first. Overnight renders have their own list, and
// a full render that its owner cancelled has nothing that its draft lacks.
func (h *Handler) failed(u cluster.User) (out []jobs.Job) {
	h.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Ended(u) {
			isOwn := jobview.CancelledByOwner(j) && j.Recipe.Provenance.FinalOf == ""
			if !isOwn && !jobview.EndedUnexpectedly(j) || j.Priority == jobs.Overnight {
				continue
			}
			if row, ok := t.Job(j.ID); ok {
				out = append(out, row)
			}
		}
	})
	return out
}

// dismissed treats a malformed setting as empty: any page can write it.
func (h *Handler) dismissed(u cluster.User) (numbers []int64) {
	h.Tables.Files(func(t *files.Table) {
		for _, s := range t.Settings(u) {
			if s.Key == jobs.DismissedSetting && json.Unmarshal(s.Value, &numbers) != nil {
				numbers = nil
			}
		}
	})
	return numbers
}

// setDismissed also drops the jobs that have left the history, which bounds the setting's size.
func (h *Handler) setDismissed(ctx context.Context, u cluster.User, prompts []string, dismiss bool) error {
	own := h.Quotas.Of(u)
	defer own.Change()()
	before, after := h.dismissed(u), []int64{}
	for _, j := range h.failed(u) {
		hidden := slices.Contains(before, j.EndNumber)
		if slices.Contains(prompts, j.ID.Prompt) {
			hidden = dismiss
		}
		if hidden {
			after = append(after, j.EndNumber)
		}
	}
	if slices.Equal(before, after) {
		return nil
	}
	value := rawjson.Encode(after)
	if !own.Log(len(value)) {
		return quota.ErrTooMany
	}
	_, err := web.Commit(ctx, h.Propose, &files.PutSettings{User: u, Settings: []files.Setting{{Key: jobs.DismissedSetting, Value: value}}})
	return err
}
