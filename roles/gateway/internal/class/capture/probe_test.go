package capture

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const classes = `{
"Size": {"input": {"required": {"width": ["INT", {"min": 16, "max": 64, "step": 16}]}}, "output": ["INT"], "python_module": "nodes"},
"Load": {"input": {"required": {"width": ["INT", {"forceInput": true}], "cap": ["INT", {}], "format": [["mp4", "gif"], {}]}}, "output": ["IMAGE"], "python_module": "custom_nodes.pack"},
"Save": {"input": {"required": {"images": ["IMAGE"], "loop": ["BOOLEAN", {}], "points": ["STRING", {}]}}, "output": [], "output_node": true, "python_module": "custom_nodes.pack"}}`

const template = `{"version":0.4,"links":[[1,1,0,2,0,"INT"],[2,2,0,3,0,"IMAGE"]],"nodes":[{"id":1,"type":"Size","widgets_values":[64]},
{"id":2,"type":"Load","inputs":[{"name":"width","type":"INT","link":1}],"widgets_values":{"cap":8,"format":"mp4"}},
{"id":3,"type":"Save","inputs":[{"name":"images","type":"IMAGE","link":2}],"widgets_values":[false,"[1,2]"]}]}`

type fixture struct {
	*testing.T
	info     *workflow.ObjectInfo
	template *templates.Template
}

func newFixture(t *testing.T) fixture {
	info, err := workflow.ParseObjectInfo([]byte(classes))
	set, errSet := templates.Single([]byte(template))
	if err != nil || errSet != nil {
		t.Fatal(err, errSet)
	}
	return fixture{t, info, set.ByName[set.Names[0]]}
}

func (f fixture) prompt(flow []byte) json.RawMessage {
	nodes, err := saved.Prompt(flow, f.info)
	if err != nil {
		f.Fatal(err)
	}
	return rawjson.Encode(nodes)
}

func (f fixture) report() *report {
	return &report{First: f.prompt(f.template.Data), Reopened: run{f.prompt(f.template.Data), f.template.Data}}
}

func TestOnlyValuesThatSurviveWithoutSideEffectsAreEditable(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct{ sent, instead, want string }{
		"no script":            {"", "", "points width cap format loop"},
		"rounded":              {`"cap":9`, `"cap":8`, "points width format loop"},
		"another input":        {`"format":"gif"`, `"format":"gif","colours":256`, "points width cap loop"},
		"another node reacts":  {`"width":48}},"2":{"class_type":"Load","inputs":{"cap":9,"format":"mp4","width":["1",0]}},"3":{"class_type":"Save","inputs":{"images":["2",0],"loop":false`, `"width":48}},"2":{"class_type":"Load","inputs":{"cap":9,"format":"mp4","width":["1",0]}},"3":{"class_type":"Save","inputs":{"images":["2",0],"loop":true`, "points width format loop"},
		"the page has crashed": {`"loop":true`, `"loop":`, "points width cap"},
	} {
		d, err := verify(f.template, f.info, f.report())
		if err != nil {
			t.Fatal(err)
		}
		var prompts []json.RawMessage
		for _, p := range d.probes() {
			prompts = append(prompts, json.RawMessage(strings.Replace(string(f.prompt(d.workflowWith(p))), c.sent, c.instead, 1)))
		}
		var got []string
		for _, at := range d.conclude(d.probes(), prompts).Editable {
			got = append(got, at.Input)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v can be edited, want %s", name, got, c.want)
		}
	}
}

// Whatever a script reports, the result is an error or a prompt of the template's own nodes.
func TestDamagedReportsAreRefusedOrHarmless(t *testing.T) {
	f, random := newFixture(t), rand.New(rand.NewPCG(1, 2))
	pieces := []string{"", "null", `"`, "[", "}", "-1", `"Save"`, `"2"`, ",", "1e999"}
	damage := func(raw json.RawMessage) json.RawMessage {
		at := random.IntN(len(raw))
		return fmt.Appendf(nil, "%s%s%s", raw[:at], pieces[random.IntN(len(pieces))], raw[min(len(raw), at+random.IntN(6)):])
	}
	accepted := 0
	for range 2000 {
		r := f.report()
		if random.IntN(2) == 0 {
			r.Reopened.Workflow = damage(r.Reopened.Workflow)
		} else {
			r.First = damage(r.First)
			r.Reopened.Prompt = r.First
		}
		d, err := verify(f.template, f.info, r)
		if err != nil {
			continue
		}
		accepted++
		var prompts []json.RawMessage
		for range d.probes() {
			prompts = append(prompts, damage(r.First))
		}
		g, err := workflow.ParseGraph(d.conclude(d.probes(), prompts).Prompt)
		if err != nil || len(g.Nodes) > 3 || len(g.Classes()) != len(g.Nodes) || templates.Unfit(g, f.info) != "" {
			t.Fatalf("accepted %s: %v", r.First, err)
		}
	}
	if accepted == 0 {
		t.Error("no report was accepted")
	}
}
