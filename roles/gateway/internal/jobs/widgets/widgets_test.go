package widgets_test

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
)

// nested is a workflow as frontend 1.58 saves it, with a width that is promoted through two subgraphs.
// W stands for the width, and Q for the quarantine entries that override it.
const nested = `{"nodes":[{"id":9,"type":"outer","mode":0,"inputs":[],
	"properties":{"proxyWidgetErrorQuarantine":[Q{"originalEntry":["1","control_after_generate"],"hostValue":null}]},
	"widgets_values":[64,W],"widgets_values_named":{"height":64,"size":W}}],
"definitions":{"subgraphs":[
	{"id":"outer","inputs":[{"name":"image","type":"IMAGE"},{"name":"height","type":"INT"},{"name":"size","type":"INT"}],
	"links":[{"id":4,"origin_id":-10,"origin_slot":2}],
	"nodes":[{"id":5,"type":"inner","inputs":[{"name":"w","link":4}],"widgets_values":[W],"widgets_values_named":{"w":W}}]},
	{"id":"inner","inputs":[{"name":"w","type":"INT"}],"links":[{"id":3,"origin_id":-10,"origin_slot":0}],
	"nodes":[{"id":1,"inputs":[{"name":"width","link":3}],"widgets_values":[512,64],"widgets_values_named":{"width":512,"height":64}}]}]}}`

const override = `{"originalEntry":["-1","size"],"hostValue":1280},`

func nestedWith(width, quarantine string) string {
	return strings.NewReplacer("proxyWidget", "proxyWidget", "ErrorQuarantine", "ErrorQuarantine", "W", width, "Q", quarantine).Replace(nested)
}

// setWidth changes the width from 64 to 128, and reports whether it found the widget.
func setWidth(t *testing.T, flow string) (string, bool) {
	t.Helper()
	g, err := workflow.ParseGraph([]byte(`{"9:5:1":{"inputs":{"width":64,"height":64}}}`))
	if err != nil {
		t.Fatal(err)
	}
	w, ok := widgets.Parse([]byte(flow))
	if !ok {
		return "", false
	}
	widget, ok := w.Locate(g.Nodes[0], g.Nodes[0].Inputs[0])
	if ok {
		w.Set(widget, []byte("128"))
	}
	return string(w.Bytes()), ok
}

func TestSetReachesTheOutermostSubgraphNode(t *testing.T) {
	got, ok := setWidth(t, nestedWith("64", override))
	if want := nestedWith("128", ""); !ok || got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestReopenableDropsValuesThatOverrideTheQueuedOnes(t *testing.T) {
	for flow, want := range map[string]string{
		nestedWith("64", override): nestedWith("64", ""),
		`{ "nodes": [ ] }`:         `{ "nodes": [ ] }`,
		`{"nodes":`:                `{"nodes":`,
		"":                         "",
	} {
		if got := string(widgets.Reopenable([]byte(flow))); got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

// rgthree's Seed node saves -1 for "random", and writes the seed that it drew into widgets_values only.
func TestReopenableHasTheDrawnSeedInBothCopies(t *testing.T) {
	flow := func(values, named string) string {
		return `{"nodes":[{"id":1,"widgets_values":[` + values + `],"widgets_values_named":{` + named + `}}]}`
	}
	for _, c := range []struct{ values, named, want string }{
		{`42,""`, `"seed":-1,"button":""`, `"seed":42,"button":""`},
		{`42`, `"seed":-1`, `"seed":42`},
		{`1,2`, `"noise_seed":2,"seed":1`, `"noise_seed":2,"seed":1`}, // A tool has sorted the names.
		{`20,7`, `"seed":7,"cfg":20`, `"seed":7,"cfg":20`},
		{`20,7`, `"seed":7`, `"seed":7`},
	} {
		if got := string(widgets.Reopenable([]byte(flow(c.values, c.named)))); got != flow(c.values, c.want) {
			t.Errorf("%s and %s became %s", c.values, c.named, got)
		}
	}
}

// Whatever a damaged workflow holds, the result is JSON, and only values equal to the old one change.
func TestDamagedWorkflows(t *testing.T) {
	scalars := regexp.MustCompile(`-?\d+|"[a-zA-Z_]+"|null`)
	junk := []string{`null`, `-10`, `-1`, `4`, `5`, `9`, `64`, `1e99`, `"outer"`, `"inner"`, `"Reroute"`, `"links"`, `"w"`, `[]`, `{}`}
	located := 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 25))
		flow := scalars.ReplaceAllStringFunc(nestedWith("64", ""), func(token string) string {
			if r.IntN(40) == 0 {
				return junk[r.IntN(len(junk))]
			}
			return token
		})
		got, ok := setWidth(t, flow)
		if !ok {
			continue
		}
		located++
		if !json.Valid([]byte(got)) || got == flow || strings.ReplaceAll(got, "128", "64") != string(widgets.Reopenable([]byte(flow))) {
			t.Fatalf("seed %d: %s\nbecame %s", seed, flow, got)
		}
	}
	if located < 100 {
		t.Errorf("only %d workflows were edited", located)
	}
}

// A script may write every number with a fraction.
func TestIDsWithAFractionAreFound(t *testing.T) {
	withFractions := regexp.MustCompile(`(id|link|slot)":-?\d+`)
	got, ok := setWidth(t, withFractions.ReplaceAllString(nestedWith("64", ""), "$0.0"))
	if want := withFractions.ReplaceAllString(nestedWith("128", ""), "$0.0"); !ok || got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// Load Audio saves an unnamed value. Equal values under sorted names could belong to either widget.
func TestLocateWithNamedValues(t *testing.T) {
	for _, c := range []struct{ inputs, values, named, want string }{
		{`"audio":"a.wav"`, `"a.wav",null,null`, `"audio":"a.wav","upload":null`, `[1,null,null]`},
		{`"width":64,"height":64`, `64,64`, `"height":64,"width":64`, `[1,64]`},
		{`"height":32,"width":64`, `64,32`, `"height":32,"width":64`, `[64,1]`},
		{`"height":64,"width":64`, `64,64`, `"height":64,"width":64`, `[64,64]`},
	} {
		g, err := workflow.ParseGraph([]byte(`{"1":{"inputs":{` + c.inputs + `}}}`))
		w, ok := widgets.Parse([]byte(`{"nodes":[{"id":1,"widgets_values":[` + c.values + `],"widgets_values_named":{` + c.named + `}}]}`))
		if err != nil || !ok {
			t.Fatal(err, ok)
		}
		if widget, ok := w.Locate(g.Nodes[0], g.Nodes[0].Inputs[0]); ok {
			w.Set(widget, []byte("1"))
		}
		if got := string(w.Bytes()); !strings.Contains(got, c.want) {
			t.Errorf("setting the first of %s gives %s, want %s", c.inputs, got, c.want)
		}
	}
}
