package prompts

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Queue is GET /queue: this user's jobs only. A job that is being prepared or
// stored counts as what the page understands: pending until it executes,
// running until its outputs are safe.
func (p *Queue) Queue(c *web.Call) {
	var open []jobs.Job
	p.cfg.Tables.Jobs(func(t *jobs.Table) { open = t.Open(c.User) })
	out := c.Long()
	for i, list := range []string{`{"queue_running":[`, `],"queue_pending":[`} {
		before := list
		for k := range open {
			j := &open[k]
			if jobview.Executing(j) != (i == 0) {
				continue
			}
			item, err := p.cfg.Jobs.Item(j)
			if err != nil {
				// One damaged row must not empty the whole list.
				p.cfg.Logger.Error("cannot read a queued job; leaving it out of the list", "job", j.ID, "err", err)
				continue
			}
			out.Add(before, redact.For(c).Item(item).Encode())
			before = ","
		}
		if before == list {
			out.Add(list, nil)
		}
	}
	out.Add("]}", nil)
	out.Send()
}

// ChangeQueue is POST /queue: clear or delete, waiting jobs only.
func (p *Queue) ChangeQueue(c *web.Call) {
	var body struct {
		Clear  bool     `json:"clear"`
		Delete []string `json:"delete"`
	}
	if !c.Read(&body) {
		return
	}
	if body.Clear {
		if err := p.withdrawFollowers(c); err != nil {
			c.Fail(submit.CommitError(err))
			return
		}
	}
	var ids []jobs.ID
	p.cfg.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(c.User) {
			if !jobview.Executing(&j) && (body.Clear || slices.Contains(body.Delete, j.ID.Prompt)) {
				ids = append(ids, j.ID)
			}
		}
	})
	p.cancel(c, ids)
}

// withdrawFollowers removes the caller's full renders that would enter the queue after an earlier shot.
func (p *Queue) withdrawFollowers(c *web.Call) error {
	tables, ok := p.cfg.Tables.(interface {
		Dailies(func(*dailies.Table, *jobs.Table))
	})
	if !ok {
		return nil
	}
	var ids []jobs.ID
	tables.Dailies(func(t *dailies.Table, _ *jobs.Table) { ids = t.Followers() })
	for _, id := range slices.DeleteFunc(ids, func(id jobs.ID) bool { return id.User != c.User }) {
		if _, err := web.Commit(c, p.cfg.Propose, &dailies.Withdraw{ID: id}); err != nil && cluster.CodeOf(err) != cluster.NotFound {
			return err
		}
	}
	return nil
}

// Interrupt is POST /interrupt: only ever this user's own running jobs, with or
// without a prompt_id; any body is understood.
func (p *Queue) Interrupt(c *web.Call) {
	var body struct {
		PromptID string `json:"prompt_id"`
	}
	_ = json.Unmarshal(c.Body, &body) // pages send nothing at all
	var ids []jobs.ID
	p.cfg.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(c.User) {
			if jobview.Executing(&j) && (body.PromptID == "" || body.PromptID == j.ID.Prompt) {
				ids = append(ids, j.ID)
			}
		}
	})
	p.cancel(c, ids)
}

// cancel ends jobs and answers 200 with an empty body, as ComfyUI does.
func (p *Queue) cancel(c *web.Call, ids []jobs.ID) {
	if _, err := p.cancelIDs(c, c.User, ids); err != nil {
		c.Fail(submit.CommitError(err))
		return
	}
	c.Empty(fasthttp.StatusOK)
}

// Cancel cancels one of a user's jobs, if it has not ended.
func (p *Queue) Cancel(ctx context.Context, u cluster.User, prompt string) error {
	_, err := p.cancelIDs(ctx, u, []jobs.ID{{User: u, Prompt: prompt}})
	return err
}

func (p *Queue) cancelIDs(ctx context.Context, u cluster.User, ids []jobs.ID) (jobs.Touched, error) {
	var touched jobs.Touched
	if len(ids) == 0 {
		return touched, nil
	}
	out, err := web.Commit(ctx, p.cfg.Propose, &jobs.Cancel{IDs: ids, Reason: jobs.Because(jobs.WhyCancelled, u)})
	if err != nil {
		return touched, err
	}
	return touched, out.Decode(&touched)
}

// PromptInfo is GET /prompt.
func (p *Queue) PromptInfo(c *web.Call) {
	raw, err := json.Marshal(map[string]any{"exec_info": map[string]int{"queue_remaining": p.remaining(c.User)}})
	if err != nil {
		c.Fail(err)
		return
	}
	c.JSON(raw)
}

func (p *Queue) remaining(u cluster.User) (n int) {
	p.cfg.Tables.Jobs(func(t *jobs.Table) { n = t.Remaining(u) })
	return n
}
