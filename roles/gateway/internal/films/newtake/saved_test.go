package newtake

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const versioned = `{"id":"a","nodes":[{"id":1,"type":"Draw","pos":[0,0],"mode":0,"properties":{"on":true},"widgets_values":[7,"randomize",20,"fixed"]},
{"id":2,"type":"Save","inputs":[{"name":"image","link":1}],"widgets_values":{"crf":19,"videopreview":"old"}}],"links":[[1,1,0,2,0,"IMAGE"]]}`

func TestVersionFollowsWhatAWorkflowDoes(t *testing.T) {
	for change, same := range map[[2]string]bool{
		{`"a"`, `"b"`}: true, {"[0,0]", "[9,9]"}: true, {"[7,", "[8,"}: true, {"old", "new"}: true, {",", ", "}: true,
		{"20", "21"}: false, {"19", "18"}: false, {`"mode":0`, `"mode":4`}: false, {"true", "false"}: false,
		{"1,1,0", "1,1,1"}: false, {`"link":1`, `"link":null`}: false, {"Draw", "Paint"}: false,
	} {
		got := versionOf([]byte(strings.ReplaceAll(versioned, change[0], change[1])))
		if got == "" || (got == versionOf([]byte(versioned))) != same {
			t.Errorf("after %q the version is %q; want the same: %t", change, got, same)
		}
	}
}

func TestVersionsThatTakesHaveStoredStillMatch(t *testing.T) {
	for mode, want := range map[string]string{"randomize": "6e6287d53fc45439", "increment": "3af7f23158e93a51"} {
		if got := versionOf([]byte(strings.Replace(versioned, "randomize", mode, 1))); got != want {
			t.Errorf("%s: got %s, want %s", mode, got, want)
		}
	}
}

// seeded has a seed in a sampler (11), a primitive with its sampler's copy (22) and a subgraph's field (33).
// Its length (97) is a primitive too, and the subgraph has another number (4).
const seeded = `{"nodes":[
{"id":1,"type":"KSampler","widgets_values":[11,"MODE",20]},
{"id":2,"type":"PrimitiveNode","widgets_values":[22,"MODE"]},
{"id":3,"type":"Reroute","inputs":[{"name":"","link":1}]},
{"id":4,"type":"KSampler","inputs":[{"name":"seed","link":2}],"widgets_values":[22,"fixed",30]},
{"id":5,"type":"sub","widgets_values":[33,4]},
{"id":6,"type":"PrimitiveInt","widgets_values":[97,"increment"]},
{"id":7,"type":"Latent","inputs":[{"name":"length","link":3}]}],
"links":[[1,2,0,3,0],[2,3,0,4,0],[3,6,0,7,0]],
"definitions":{"subgraphs":[{"id":"sub","inputs":[{"name":"value"},{"name":"steps"}],"nodes":[
{"id":8,"type":"PrimitiveInt","inputs":[{"name":"value","link":4,"widget":{}}],"widgets_values":[33,"MODE"]},
{"id":9,"type":"KSampler","inputs":[{"name":"seed","link":5,"widget":{}},{"name":"steps","link":6,"widget":{}}],"widgets_values":[0,"fixed",1]}],
"links":[[4,-10,0,8,0],[5,8,0,9,0],[6,-10,1,9,1]]}]}}`

func TestRunVersionIgnoresOnlySeeds(t *testing.T) {
	for _, mode := range []string{"increment", "decrement", "randomize"} {
		flow := strings.ReplaceAll(seeded, "MODE", mode)
		for value, same := range map[string]bool{"[11,": true, "[22,": true, "[33,": true, ",20]": false, ",30]": false, "33,4]": false, "[97,": false} {
			changed := strings.ReplaceAll(flow, value, value[:len(value)-1]+"5"+value[len(value)-1:])
			if got := runVersionOf([]byte(changed)); got == "" || (got == runVersionOf([]byte(flow))) != same {
				t.Errorf("%s, after changing %s: got %q; want the same: %t", mode, value, got, same)
			}
		}
	}
}

func TestVersionOfDamagedWorkflowsIgnoresSurroundingSpace(t *testing.T) {
	random, pieces := rand.New(rand.NewPCG(1, 2)), []string{"", "null", "[]", "{}", "0", ",", `"`}
	for range 5000 {
		at := random.IntN(len(versioned))
		damaged := versioned[:at] + pieces[random.IntN(len(pieces))] + versioned[min(len(versioned), at+random.IntN(30)):]
		if spaced := []byte("\n " + damaged + "\n"); versionOf([]byte(damaged)) != versionOf(spaced) || runVersionOf([]byte(damaged)) != runVersionOf(spaced) {
			t.Fatalf("space changes the version of %s", damaged)
		}
	}
}

func TestCFGIsListedOnlyBetweenTwoPrompts(t *testing.T) {
	for negative, want := range map[string]int{`["1",0]`: 0, `["2",0]`: 1, `["1",1]`: 1} {
		g, err := workflow.ParseGraph([]byte(`{"1":{"class_type":"Encode","inputs":{}},"2":{"class_type":"Encode","inputs":{}},
			"3":{"class_type":"LTXVConditioning","inputs":{"positive":["1",0],"negative":` + negative + `}},
			"4":{"class_type":"CFGGuider","inputs":{"cfg":3,"positive":["3",0],"negative":["3",1]}}}`))
		if err != nil {
			t.Fatal(err)
		}
		cfg := templates.Field{Label: "Cfg", Targets: []saved.Target{{Node: "4", Input: "cfg"}}}
		src := source{graph: g, unreliable: allReliable, others: []field{{Field: cfg}}}
		src.markListed(nil)
		if got := src.others[0].Listed; got != want {
			t.Errorf("with the negative %s, CFG has position %d, want %d", negative, got, want)
		}
	}
}

func TestShotIsNamedAfterTheTextThatWasEdited(t *testing.T) {
	prompt := func(node, value string) field {
		return field{Field: templates.Field{Role: templates.RolePrompt, Value: value, Targets: []saved.Target{{Node: node, Input: "text"}}}}
	}
	src := source{fields: []field{prompt("1", "grain"), prompt("2", "a ferry")}}
	kept := edit{setting{Node: "1", Input: "text", Value: []byte(`"grain"`)}, []byte(`"grain"`)}
	changed := edit{setting{Node: "2", Input: "text", Value: []byte(`"a ferry"`)}, []byte(`"a rope"`)}
	if edited, unedited := src.promptText([]edit{kept, changed}), src.promptText([]edit{kept}); edited != "a rope" || unedited != "grain" {
		t.Errorf("got %q with an edit, and %q without", edited, unedited)
	}
}
