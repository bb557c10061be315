// Package failures lists a participant's failed jobs for the Film page, and retries or dismisses them.
//
// A failure is listed until it is retried, dismissed or deleted from the job history. Dismissals are stored with the
// user's settings, so they apply on every device and leave ComfyUI's history and the dashboard unchanged.
package failures

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// MaxRequest bounds the body of a request, in bytes.
const MaxRequest = 128 << 10

// Tables give read access to jobs and settings.
type Tables interface {
	Jobs(func(*jobs.Table))
	Files(func(*files.Table))
}

// Handler serves the routes below /workshop/failures. All fields are required.
type Handler struct {
	Tables  Tables
	Jobs    *jobview.Reader
	Submit  func(ctx context.Context, u cluster.User, body []byte, origin jobs.Provenance) (comfy.PromptResponse, error)
	Propose cluster.Proposer
	Quotas  *quota.Book
}

type failure struct {
	Prompt   string `json:"prompt_id"`
	Title    string `json:"title"`
	Workflow string `json:"workflow_id,omitempty"`
	At       int64  `json:"at"` // milliseconds since 1970
	explanation
}

// List is GET /workshop/failures: the newest first.
func (h *Handler) List(c *web.Call) {
	dismissed := h.dismissed(c.User)
	list := []failure{}
	for _, j := range h.failed(c.User) {
		if !slices.Contains(dismissed, j.EndNumber) {
			j = redact.Job(c, h.Jobs, j)
			list = append(list, failure{j.ID.Prompt, j.Title, j.WorkflowID, j.Ended, explain(jobview.Failure(&j), j.Classes)})
		}
	}
	c.Answer(map[string]any{"failures": list})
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
	if err := h.setDismissed(c, req.IDs, !req.Undo); err != nil {
		c.Fail(err)
		return
	}
	c.JSON([]byte("{}"))
}

// Retry is POST /workshop/failures/{id}/retry. It queues the same job again and dismisses the failure. Repeating the
// request queues nothing more.
func (h *Handler) Retry(c *web.Call) {
	id, err := h.retry(c, c.Params["id"])
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string]string{"prompt_id": id})
}

func (h *Handler) retry(c *web.Call, prompt string) (string, error) {
	j, req, err := h.request(c, prompt)
	if err != nil {
		return "", err
	}
	req.PromptID, req.ClientID = uuid.NewSHA1(uuid.NameSpaceURL, fmt.Appendf(nil, "comfyume:retry:%s:%d", j.ID.Prompt, j.Seq)).String(), j.ClientID
	body, err := req.Encode()
	if err != nil {
		return "", err
	}
	queued, err := h.Submit(c, c.User, body, j.Recipe.Provenance)
	if err != nil {
		return "", err
	}
	return queued.PromptID, h.setDismissed(c, []string{prompt}, true)
}

// Draft returns one of the caller's failed jobs as something to edit and run again.
func (h *Handler) Draft(c *web.Call, prompt string) (takes.Draft, error) {
	j, req, err := h.request(c, prompt)
	if err != nil {
		return takes.Draft{}, err
	}
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return takes.Draft{}, errNotSaved
	}
	draft := takes.Draft{Graph: graph, Request: req, Outputs: req.PartialExecutionTargets}
	draft.Take.Shot, draft.Take.Provenance = j.WorkflowID, j.Recipe.Provenance
	return draft, nil
}

var errNotSaved = cluster.Errorf(cluster.NotFound, "This job's workflow wasn't saved. Run it again from ComfyUI.")

// request returns one of the caller's failed jobs, and the request that repeats it.
func (h *Handler) request(c *web.Call, prompt string) (j *jobs.Job, req comfy.PromptRequest, _ error) {
	failed := h.failed(c.User)
	i := slices.IndexFunc(failed, func(j jobs.Job) bool { return j.ID.Prompt == prompt })
	if i < 0 {
		return nil, req, cluster.Errorf(cluster.NotFound, "This job is no longer in your history.")
	}
	j = &failed[i]
	entry, err := h.Jobs.Entry(c, j)
	if err != nil {
		return nil, req, cluster.Errorf(cluster.Unavailable, "This job's workflow can't be loaded right now. Try again in a minute.")
	}
	extra, err := rawjson.ParseObject(rawjson.OrEmpty(entry.Prompt.ExtraData))
	if err != nil || rawjson.Begins(entry.Prompt.Prompt) != '{' {
		return nil, req, errNotSaved
	}
	extra.Delete("create_time")
	extra.Delete("client_id")
	shots.Pin(&extra, j.WorkflowID)
	return j, comfy.PromptRequest{Prompt: entry.Prompt.Prompt, ExtraData: extra.Bytes(), PartialExecutionTargets: entry.Prompt.Outputs}, nil
}

// failed returns a user's failed jobs, the newest first. Overnight renders have their own page.
func (h *Handler) failed(u cluster.User) (out []jobs.Job) {
	h.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Ended(u) {
			if !jobview.Failed(j) || j.Hidden || j.Priority == jobs.Overnight {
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
func (h *Handler) setDismissed(c *web.Call, prompts []string, dismiss bool) error {
	own := h.Quotas.Of(c.User)
	defer own.Change()()
	before, after := h.dismissed(c.User), []int64{}
	for _, j := range h.failed(c.User) {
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
	_, err := web.Commit(c, h.Propose, &files.PutSettings{User: c.User, Settings: []files.Setting{{Key: jobs.DismissedSetting, Value: value}}})
	return err
}
