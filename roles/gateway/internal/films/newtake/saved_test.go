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

func TestVersionOfDamagedWorkflowsIgnoresSurroundingSpace(t *testing.T) {
	random, pieces := rand.New(rand.NewPCG(1, 2)), []string{"", "null", "[]", "{}", "0", ",", `"`}
	for range 5000 {
		at := random.IntN(len(versioned))
		damaged := versioned[:at] + pieces[random.IntN(len(pieces))] + versioned[min(len(versioned), at+random.IntN(30)):]
		if versionOf([]byte(damaged)) != versionOf([]byte("\n "+damaged+"\n")) {
			t.Fatalf("space changes the version of %s", damaged)
		}
	}
}

func TestCFGIsListedOnlyBetweenTwoPrompts(t *testing.T) {
	for negative, want := range map[string]int{`["1",0]`: 0, `["2",0]`: 1, `["1",1]`: 1} {
		g, err := workflow.ParseGraph([]byte(`{"1":{"class_type":"Encode","inputs":{}},"2":{"class_type":"Encode","inputs":{}},
			"3":{"class_type":"LTXVConditioning","inputs":{"positive":["1",0],"negative":` + negative + `}},
			"4":{"class_type":"CFGGuider","inputs":{"cfg":1,"positive":["3",0],"negative":["3",1]}}}`))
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
