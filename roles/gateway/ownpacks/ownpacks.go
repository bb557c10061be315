// Package ownpacks is where a participant asks for a pack of custom nodes, and reads what became of it. It
// promises that nobody learns who else asked, or for what, before it is installed for all.
package ownpacks

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// MaxAsked bounds a request, in bytes.
const MaxAsked = 8 << 10

// Desk answers them.
type Desk struct {
	Leader func(context.Context, status.Order) (status.Plan, error) // nil: there is none to ask
	Quotas *quota.Book
}

// List is GET /workshop/packs: {"packs": [{"name", "words"}]}.
func (d *Desk) List(c *web.Call) { d.answer(c, status.Order{}, 8<<10) }

// Ask is POST /workshop/packs, with a name or link, or the classes of node that a workflow misses.
func (d *Desk) Ask(c *web.Call) {
	var asked struct {
		Name    string
		Classes []string
	}
	if c.Read(&asked) {
		d.answer(c, status.Order{Verb: "pack/ask", Name: asked.Name, Names: asked.Classes}, 256<<10) // each may fetch a repository
	}
}

func (d *Desk) answer(c *web.Call, o status.Order, weight int) {
	var plan status.Plan
	var err error
	if o.User = c.User; !d.Quotas.Of(c.User).Log(weight) {
		err = quota.ErrTooMany
	} else if d.Leader != nil {
		plan, err = d.Leader(c.Life, o)
	}
	if err != nil {
		c.Fail(err)
		return
	}
	list := []map[string]string{}
	for _, p := range plan.Packs {
		if p.State == operations.Approved || slices.Contains(p.AskedBy, c.User) {
			list = append(list, map[string]string{"name": p.Name, "words": p.Words})
		}
	}
	c.Answer(map[string]any{"words": plan.Words, "packs": list})
}
