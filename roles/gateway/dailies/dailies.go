// Package dailies answers people's page of dailies: they name takes and settings by day, and find
// the renders beside their drafts by morning. It promises that a daily differs from its draft in the
// named settings alone, and that what cannot run is refused now and not at night. It refuses to say
// when one begins: that is policy/night.
// Package newtake builds the renders.
package dailies

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Tables are where dailies stand.
type Tables interface {
	Dailies(func(*dailies.Table, *jobs.Table))
}

// Desk answers about dailies. The fields without a comment are required.
type Desk struct {
	Tables  Tables
	Takes   *takes.Desk
	Prompts *prompts.Queue
	Known   *capabilities.Known
	Propose cluster.Proposer
	Quotas  *quota.Book
	Now     func() time.Time
	History redact.History // if nil, viewers are shown no errors

	NewTakes *newtake.Service // builds the renders; if nil, one is made from Takes, Prompts and Known
}

// daily is one as the page gets it.
type daily struct {
	ID      string           `json:"id"`
	Draft   string           `json:"draft"` // its path in the output folder
	Changes []dailies.Change `json:"changes"`
	State   dailies.State    `json:"state"`
	Job     string           `json:"job,omitempty"`     // as the takes have it that it made
	Shot    string           `json:"shot_id,omitempty"` // until it ends
	Why     string           `json:"why,omitempty"`
	Stalled bool             `json:"stalled,omitempty"` // the render that it follows needs its owner's attention
	Tonight bool             `json:"tonight,omitempty"` // once it stops following, it waits for the night
}

// List is GET /workshop/dailies: the caller's, the newest first, and the night's hours in
// milliseconds since 1970 unless they are over. Of the budget it says only how many percent are spent.
func (d *Desk) List(c *web.Call) {
	now := d.Now().UnixMilli()
	out := struct {
		Dailies []daily `json:"dailies"`
		From    int64   `json:"from,omitempty"`
		Until   int64   `json:"until,omitempty"`
		Open    bool    `json:"open"`
		Spent   int64   `json:"spent_percent"`
	}{Dailies: []daily{}}
	failed := map[int]jobs.Job{} // for a viewer, by index in out.Dailies
	following := map[int]*dailies.Daily{}
	d.Tables.Dailies(func(t *dailies.Table, jobTable *jobs.Table) {
		if n := t.Night(now); n.Until > now {
			out.From, out.Until, out.Open = n.From, n.Until, n.Open(now)
			if n.Budget > 0 {
				out.Spent = min(100, 100*n.Spent/n.Budget)
			}
		}
		for _, row := range slices.Backward(t.All()) {
			if row.Job.ID.User != c.User {
				continue
			}
			one := daily{ID: row.Job.ID.Prompt, Draft: row.Draft, Changes: append([]dailies.Change{}, row.Changes...), State: row.State, Shot: row.Job.WorkflowID, Why: row.Why.Say()}
			if row.State.Ended() {
				one.Job = row.Last().Prompt
			}
			if row.State == dailies.Following && d.NewTakes != nil {
				following[len(out.Dailies)], one.Tonight = &row, !row.Join.Now
			}
			if one.Why != "" && redact.For(c) != nil {
				one.Why = "" // only its job tells which words are API keys
				if j, ok := jobTable.Job(row.Last()); ok && j.Failure != nil && d.History != nil {
					failed[len(out.Dailies)] = j
				}
			}
			out.Dailies = append(out.Dailies, one)
		}
	})
	for i, j := range failed {
		out.Dailies[i].Why = redact.Job(c, d.History, j).Failure.Message.Say()
	}
	if len(following) > 0 {
		index := d.NewTakes.Drafts.Index(c.User)
		for i, row := range following {
			out.Dailies[i].Why, out.Dailies[i].Stalled = index.Reason(c, row)
		}
	}
	c.Answer(out)
}

// Withdraw is POST /workshop/dailies/{id}/remove.
func (d *Desk) Withdraw(c *web.Call) {
	id := jobs.ID{User: c.User, Prompt: cluster.Clip(c.Params["id"], jobs.MaxPromptID)}
	if err := d.commit(c, 0, &dailies.Withdraw{ID: id}); err != nil {
		c.Fail(err)
		return
	}
	c.JSON([]byte("{}"))
}

// commit makes a change that brings so many bytes, if the caller has not made too many.
func (d *Desk) commit(c *web.Call, size int, cmd cluster.Command) error {
	if !d.Quotas.Of(c.User).Log(size + 1<<10) {
		return quota.ErrTooMany
	}
	_, err := web.Commit(c, d.Propose, cmd)
	return err
}
