package dailies

import (
	"encoding/json"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func (d *Desk) newTakes() *newtake.Service {
	return &newtake.Service{Tables: d.Tables, Takes: d.Takes, Prompts: d.Prompts, Known: d.Known, Propose: d.Propose, Quotas: d.Quotas}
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
	request := newtake.Request{Take: c.Params["take"], Overnight: true}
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
