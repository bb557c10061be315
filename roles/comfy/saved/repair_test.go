package saved_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// withSubgraph is a workflow with one subgraph node, whose fields are width, height, seed and text. Its inputs
// image and tag feed no widget.
func withSubgraph(properties, values string) string {
	return `{"nodes":[{"id":92,"type":"sub","properties":{` + properties + `},"widgets_values":` + values + `}], "links":[],
	"definitions":{"subgraphs":[{"id":"sub","name":"Text to Video",
		"inputs":[{"name":"image","type":"IMAGE"},{"name":"width","type":"INT"},{"name":"height","type":"INT"},
			{"name":"tag","type":"STRING"},{"name":"seed","type":"INT"},{"name":"text","type":"STRING"}],
		"nodes":[{"id":1,"type":"Video","widgets_values":[8,8,"inner"],"inputs":[{"name":"image","link":1},{"name":"tag","link":4},
				{"name":"width","widget":{},"link":2},{"name":"height","widget":{},"link":3},{"name":"text","widget":{},"link":6}]},
			{"id":2,"type":"Noise","widgets_values":[7,"fixed"],"inputs":[{"name":"seed","widget":{},"link":5}]}],
		"links":[[1,-10,0,1,0],[2,-10,1,1,2],[3,-10,2,1,3],[4,-10,3,1,1],[5,-10,4,2,0],[6,-10,5,1,4]]}]}}`
}

const (
	textFirst  = `"proxyWidgets":[["-1","text"],["-1","width"],["-1","height"],["-1","seed"],["2","control_after_generate"]]`
	quarantine = `"proxyWidgetErrorQuarantine":[{"originalEntry":["-1","text"],"hostValue":"rain"},{"originalEntry":["-1","width"],"hostValue":1280},` +
		`{"originalEntry":["-1","height"],"hostValue":720},{"originalEntry":["-1","seed"],"hostValue":10},{"originalEntry":["2","control_after_generate"]}]`
	released = `"proxyWidgetErrorQuarantine":[{"originalEntry":["2","control_after_generate"]}]`
	unused   = `["-1","(unused)"],`
)

func videoClasses() *workflow.ObjectInfo {
	return workflow.NewObjectInfo(
		workflow.ParseClass("Video", []byte(`{"input":{"required":{"width":["INT"],"height":["INT"],"text":["STRING"]}}}`)),
		workflow.ParseClass("Noise", []byte(`{"input":{"required":{"seed":["INT"]}}}`)))
}

func promptOf(t *testing.T, raw []byte, info *workflow.ObjectInfo) string {
	t.Helper()
	nodes, err := saved.Prompt(raw, info)
	if err != nil {
		t.Fatal(err)
	}
	return string(rawjson.Encode(nodes))
}

func TestRepair(t *testing.T) {
	for _, c := range []struct{ name, before, after string }{
		{"the prompt box would show the seed", withSubgraph(textFirst, `["rain",1280,720,18446744073709551615,null]`), withSubgraph("", `[1280,720,18446744073709551615,"rain"]`)},
		{"edits would be lost on reopening", withSubgraph(`"proxyWidgets":[["-1","width"],["-1","height"]],"ver":"1"`, `[1280,720]`), withSubgraph(`"ver":"1"`, `[1280,720]`)},
		{"the list is stored as a string", withSubgraph(`"proxyWidgets":"[[\"-1\",\"height\"],[\"-1\",\"width\"]]"`, `[720,1280]`), withSubgraph("", `[1280,720]`)},
		{"a gap takes the inner value", withSubgraph(textFirst, `["rain",1280,720,null,null]`), withSubgraph("", `[1280,720,7,"rain"]`)},
		{"an old copy overrides an edit", withSubgraph(quarantine, `[720,1280,10,"snow"]`), withSubgraph(released, `[720,1280,10,"snow"]`)},
		{"saved in the wrong fields", withSubgraph(quarantine, `["rain",1280,720,10]`), withSubgraph(released, `[1280,720,10,"rain"]`)},
		{"only the copy has values", withSubgraph(quarantine, `[]`), withSubgraph(released, `[1280,720,10,"rain"]`)},
		{
			"an inner widget stays on the node", withSubgraph(`"proxyWidgets":[["1","fps"],["-1","height"],["-1","width"]]`, `[null,720,1280]`),
			withSubgraph(`"proxyWidgets":[`+unused+unused+`["1","fps"],["-1","height"],["-1","width"]]`, `[1280,720]`),
		},
	} {
		got, problems := saved.Repair([]byte(c.before))
		if string(got) != c.after || problems != nil {
			t.Errorf("%s: got %.250s, %q", c.name, got, problems)
		}
		if again, problems := saved.Repair(got); !bytes.Equal(again, got) || problems != nil {
			t.Errorf("%s: a second repair gives %.250s, %q", c.name, again, problems)
		}
	}
}

func TestRepairLeavesUncertainAndValidNodesUnchanged(t *testing.T) {
	for _, c := range []struct{ workflow, problem string }{
		{withSubgraph("", `[1280,720,10,"rain"]`), ""},
		{withSubgraph(textFirst, `[]`), ""},
		{withSubgraph(`"proxyWidgets":[["1","text"]]`, `["rain"]`), ""},
		{`{"nodes":`, ""},
		{withSubgraph("", `["rain",1280,720,10]`), `in node 92 ("Text to Video"), the field "width" holds a value that belongs to another field`},
		{withSubgraph(textFirst, `[1280,720,10,5,null]`), `in node 92 ("Text to Video"), the field "text" holds a value that belongs to another field`},
		{withSubgraph(textFirst, `["rain",null,720,10,null]`), `in node 92 ("Text to Video"), the field "width" has no stored value`},
	} {
		if got, problems := saved.Repair([]byte(c.workflow)); string(got) != c.workflow || strings.Join(problems, "; ") != c.problem {
			t.Errorf("%.200s: got %.200s, %q; want %q", c.workflow, got, problems, c.problem)
		}
	}
}

func TestRepairKeepsWhatRunSendsInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(25, 3))
	for range 200 {
		entries := [][2]string{{`["-1","width"]`, "1280"}, {`["-1","height"]`, "720"}, {`["-1","seed"]`, "10"}, {`["-1","text"]`, `"rain"`}, {`["2","control_after_generate"]`, "null"}, {`["1","fps"]`, "null"}}
		entries = entries[:4+random.IntN(3)]
		random.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
		var proxies, values []string
		for _, e := range entries {
			proxies, values = append(proxies, e[0]), append(values, e[1])
		}
		before := []byte(withSubgraph(`"proxyWidgets":[`+strings.Join(proxies, ",")+`]`, "["+strings.Join(values, ",")+"]"))
		after, problems := saved.Repair(before)
		if problems != nil || !bytes.Contains(after, []byte(`"widgets_values":[1280,720,10,"rain"]`)) || promptOf(t, after, videoClasses()) != promptOf(t, before, videoClasses()) {
			t.Fatalf("%.250s became %.250s, %q", before, after, problems)
		}
	}
}

func TestPromptSendsTheQuarantinedValueAsThePageDoes(t *testing.T) {
	if got := promptOf(t, []byte(withSubgraph(quarantine, `[512,720,10,"snow"]`)), videoClasses()); !strings.Contains(got, `"text":"rain","width":1280`) {
		t.Error(got)
	}
}

func FuzzRepair(f *testing.F) {
	f.Add([]byte(withSubgraph(textFirst, `["rain",1280,720,10,null]`)))
	f.Add([]byte(withSubgraph(quarantine, `[]`)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if got, _ := saved.Repair(raw); json.Valid(got) != json.Valid(raw) {
			t.Fatalf("got %s", got)
		}
	})
}
