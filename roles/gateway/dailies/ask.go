package dailies

import (
	"encoding/json"

	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func (d *Desk) newTakes() *newtake.Service {
	if d.NewTakes != nil {
		return d.NewTakes
	}
	sys := &system.System{Tables: overnightTables{own: d.Tables}, Propose: d.Propose, Quotas: d.Quotas}
	return &newtake.Service{System: sys, Takes: d.Takes, Submissions: d.Prompts.Submissions(), Known: d.Known}
}

type overnightTables struct {
	system.Tables // nil: overnight renders only read Dailies and Jobs
	own           Tables
}

// Dailies implements system.Tables.
func (t overnightTables) Dailies(read func(*dailies.Table, *jobs.Table)) { t.own.Dailies(read) }

// Jobs implements system.Tables.
func (t overnightTables) Jobs(read func(*jobs.Table)) {
	t.own.Dailies(func(_ *dailies.Table, all *jobs.Table) { read(all) })
}

// Settings is GET /workshop/takes/{take}/settings: what a daily of it can have otherwise.
func (d *Desk) Settings(c *web.Call) {
	settings, err := d.newTakes().Settings(c, c.Params["take"])
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(settings)
}

// Ask is POST /workshop/takes/{take}/daily with {"changes": [{"node", "input", "value"}]}.
func (d *Desk) Ask(c *web.Call) {
	var asked struct {
		Changes []struct {
			Node, Input string
			Value       json.RawMessage
		}
	}
	if !c.Read(&asked) {
		return
	}
	request := newtake.Request{Take: c.Params["take"], Overnight: true, ReplacesDraft: true}
	for _, change := range asked.Changes {
		text, isText := rawjson.Text(change.Value)
		if !isText {
			text = string(change.Value)
		}
		request.Values = append(request.Values, newtake.Value{Node: change.Node, Widget: change.Input, Value: text})
	}
	result, err := d.newTakes().Queue(c, request)
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string]string{"id": result.Jobs[0]})
}
