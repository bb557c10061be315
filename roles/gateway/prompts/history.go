package prompts

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// History is GET /history: ended jobs, oldest first. offset counts from the
// oldest; max_items without it means the newest.
func (p *Queue) History(c *web.Call) {
	maxItems, err1 := c.Number("max_items", -1)
	offset, err2 := c.Number("offset", -1)
	if err1 != nil || err2 != nil {
		c.Fail(cluster.Errorf(cluster.Invalid, "max_items and offset must be whole numbers"))
		return
	}
	var rows []jobs.Job
	p.cfg.Tables.Jobs(func(t *jobs.Table) { rows = t.History(c.User) })
	p.writeHistory(c, part(rows, maxItems, offset))
}

// part cuts rows as ComfyUI does.
func part[T any](rows []T, maxItems, offset int) []T {
	if offset < 0 {
		if maxItems >= 0 {
			offset = max(0, len(rows)-maxItems)
		} else {
			offset = 0
		}
	}
	rows = rows[min(offset, len(rows)):]
	if maxItems >= 0 {
		rows = rows[:min(maxItems, len(rows))]
	}
	return rows
}

// HistoryOf is GET /history/{id}: {} for anything that has not ended or is not
// the caller's.
func (p *Queue) HistoryOf(c *web.Call) {
	var rows []jobs.Job
	p.cfg.Tables.Jobs(func(t *jobs.Table) {
		if j, ok := t.Job(jobs.ID{User: c.User, Prompt: c.Params["id"]}); ok && j.State.Ended() && !j.Hidden {
			rows = append(rows, j)
		}
	})
	p.writeHistory(c, rows)
}

func (p *Queue) writeHistory(c *web.Call, rows []jobs.Job) {
	out := c.Long()
	before := "{"
	for i := range rows {
		j := &rows[i]
		e, err := p.cfg.Jobs.Entry(c, j)
		if errors.Is(err, blob.ErrLost) {
			continue
		}
		if err != nil {
			// One damaged entry must not empty the whole list.
			p.cfg.Logger.Error("cannot read a history entry; leaving it out of the list", "job", j.ID, "err", err)
			continue
		}
		out.Add(before, rawjson.Encode(j.ID.Prompt))
		out.Add(":", e.Encode())
		before = ","
	}
	if before == "{" {
		out.Add("{", nil)
	}
	out.Add("}", nil)
	out.Send()
}

// ChangeHistory is POST /history: clear or delete one's own.
func (p *Queue) ChangeHistory(c *web.Call) {
	var body struct {
		Clear  bool     `json:"clear"`
		Delete []string `json:"delete"`
	}
	if !c.Read(&body) {
		return
	}
	if !body.Clear && len(body.Delete) == 0 {
		c.Empty(fasthttp.StatusOK)
		return
	}
	if _, err := web.Commit(c, p.cfg.Propose, &jobs.Forget{User: c.User, IDs: body.Delete, All: body.Clear}); err != nil {
		c.Fail(submit.CommitError(err))
		return
	}
	c.Empty(fasthttp.StatusOK)
}
