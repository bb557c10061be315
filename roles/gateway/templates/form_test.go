package templates_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/operations"
	converter "github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const formClasses = `{
"LoadImage":{"input":{"required":{"image":[[],{"image_upload":true}]}}},
"CLIPTextEncode":{"input":{"required":{"text":["STRING"]}}},
"PrimitiveInt":{"input":{"required":{"value":["INT",{"min":1,"max":999}]}}},
"ToVideo":{"input":{"required":{"width":["INT"],"height":["INT"],"length":["INT"],"start_image":["IMAGE"],"end_image":["IMAGE"]}}},
"KSampler":{"input":{"required":{"seed":["INT"],"steps":["INT"],"positive":["CONDITIONING"],"negative":["CONDITIONING"],"latent_image":["LATENT"]}}},
"SaveVideo":{"input":{"required":{"video":["VIDEO"],"format":[["mp4","webm"]]}},"output_node":true}}`

// shot has a subgraph whose fields have meaningless names. Its height is promoted as frontend 1.37
// does it, its seed comes from a page-only primitive, and node 8 leads to no result.
const shot = `{"nodes":[
{"id":1,"type":"LoadImage","widgets_values":["last.png","image"]},
{"id":2,"type":"LoadImage","inputs":[],"widgets_values":["first.png","image"]},
{"id":3,"type":"sub","inputs":[{"name":"a","link":2},{"name":"b","link":1},{"name":"value_3","link":3,"widget":{"name":"value_3"}}],
 "properties":{"proxyWidgets":[["-1","value_1"],["-1","value"],["22","height"],["-1","value_2"],["-1","value_4"]]},"widgets_values":["blurry","rain",null,49,640]},
{"id":4,"type":"PrimitiveNode","widgets_values":[18446744073709551615,"fixed"]},
{"id":5,"type":"SaveVideo","inputs":[{"name":"video","link":4}],"widgets_values":["mp4"]},
{"id":7,"type":"SaveVideo","mode":4,"widgets_values":["mp4"]},
{"id":8,"type":"LoadImage","widgets_values":["unused.png"]}],
"links":[[1,1,0,3,1],[2,2,0,3,0],[3,4,0,3,2],[4,3,0,5,0]],
"definitions":{"subgraphs":[{"id":"sub","name":"Generate",
"inputs":[{"name":"a"},{"name":"b"},{"name":"value"},{"name":"value_1"},{"name":"value_2"},{"name":"value_3"},{"name":"value_4"}],
"nodes":[
{"id":20,"type":"CLIPTextEncode","inputs":[{"name":"text","link":12,"widget":{}}],"widgets_values":[""]},
{"id":21,"type":"CLIPTextEncode","inputs":[{"name":"text","link":13,"widget":{}}],"widgets_values":[""]},
{"id":22,"type":"ToVideo","inputs":[{"name":"start_image","link":10},{"name":"end_image","link":11},{"name":"length","link":17,"widget":{}},{"name":"width","link":16,"widget":{}}],"widgets_values":[1,360,1]},
{"id":23,"type":"PrimitiveInt","inputs":[{"name":"value","link":14,"widget":{}}],"widgets_values":[1]},
{"id":24,"type":"KSampler","inputs":[{"name":"seed","link":15,"widget":{}},{"name":"positive","link":18},{"name":"negative","link":19},{"name":"latent_image","link":20}],"widgets_values":[0,"fixed",8]}],
"links":[[10,-10,0,22,0],[11,-10,1,22,1],[12,-10,2,20,0],[13,-10,3,21,0],[14,-10,4,23,0],[15,-10,5,24,0],[16,-10,6,22,3],[17,23,0,22,2],[18,20,0,24,1],[19,21,0,24,2],[20,22,0,24,3],[21,24,0,-20,0]]}]},
"extra":{"ds":1}}`

const derivedLabels = "Prompt, Start image, End image, Width, Height, Length (frames), Seed"

func formInfo(t *testing.T) *workflow.ObjectInfo {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(formClasses))
	if err != nil {
		t.Fatal(err)
	}
	return info
}

// formOf returns the form of shot.json and its labels, and checks that serving it doesn't change what Run sends.
func formOf(t *testing.T, set *templates.Set) (form templates.Form, labels, served string) {
	t.Helper()
	info := formInfo(t)
	form, err := set.Form("shot.json", info)
	if err != nil {
		t.Fatal(err)
	}
	served = string(set.Served("shot.json", info))
	before, _ := converter.Prompt(set.ByName["shot.json"].Data, info)
	if after, err := converter.Prompt([]byte(served), info); err != nil || !reflect.DeepEqual(before, after) {
		t.Fatalf("the form changes the prompt (%v): %s", err, served)
	}
	var all []string
	for _, f := range form.Fields {
		all = append(all, f.Label)
	}
	return form, strings.Join(all, ", "), served
}

func wantParts(t *testing.T, served string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(served, part) {
			t.Errorf("%s is missing from %s", part, served)
		}
	}
}

func TestFormIsDerivedFromTheGraph(t *testing.T) {
	form, _, served := formOf(t, newLibrary(t, nil).do(put("shot", shot, false)))
	var got []string
	for _, f := range form.Fields {
		got = append(got, fmt.Sprintf("%s: %s %s %v", f.Label, f.Kind, f.Value, f.Targets))
	}
	want := []string{
		"Prompt: text rain [{3:20 text}]", "Start image: image first.png [{2 image}]", "End image: image last.png [{1 image}]",
		"Width: integer 640 [{3:22 width}]", "Height: integer 360 [{3:22 height}]", "Length (frames): integer 49 [{3:23 value}]",
		"Seed: integer 18446744073709551615 [{3:24 seed}]",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
	if len(form.Others) != 2 || form.Others[0].Label != "Negative prompt" || fmt.Sprint(form.Others[1].Choices) != "[mp4 webm]" {
		t.Errorf("other settings: %+v", form.Others)
	}
	wantParts(t, served,
		`"extra":{"ds":1,"linearData":{"inputs":[["3","value"],["2","image"],["1","image"],["3","value_4"],["22","height"],["3","value_2"],["4","value",{"description":"Seed"}]],"outputs":["5"]}`,
		`{"name":"value","type":"STRING","widget":{"name":"value"},"link":null,"label":"Prompt"}`, `"label":"Height"`, `"label":"End image"`)
	if form.OpensAsForm || strings.Contains(served, "linearMode") {
		t.Error("the template doesn't open as a graph")
	}
}

func TestWorkflowKeepsItsOwnForm(t *testing.T) {
	own := strings.NewReplacer(
		`"ds":1`, `"linearMode":true,"linearData":{"inputs":[["another-workflow:3:value_2","value_2",{"height":9}],[20,"text"],[2,"image"],[5,"custom"],[]],"outputs":[7]}`,
		`"inputs":[],`, `"inputs":[{"name":"image","label":"Your photo"}],`).Replace(shot)
	form, labels, served := formOf(t, newLibrary(t, nil).do(put("shot", own, false)))
	if labels != "Length (frames), Prompt, Your photo, custom" || form.Source != templates.FormSaved || !form.OpensAsForm || form.Fields[3].Kind != templates.KindOther {
		t.Errorf("%s: %+v", labels, form)
	}
	wantParts(t, served, `"linearMode":true,"linearData":{"inputs":[["3","value_2",{"height":9}],["3","value"],["2","image"],["5","custom"]],"outputs":["7"]}`)
}

func TestFormOfAServedCopyIsDerivedAgain(t *testing.T) {
	l := newLibrary(t, nil)
	_, _, served := formOf(t, l.do(put("shot", strings.Replace(shot, `[1,1,0,3,1],`, "", 1), false)))
	if _, labels, _ := formOf(t, l.do(put("shot", strings.Replace(served, `"links":[`, `"links":[[1,1,0,3,1],`, 1), true))); labels != derivedLabels {
		t.Errorf("after an end image was connected in a copy: %s", labels)
	}
}

func TestEditedFormSurvivesOnlyASimilarReplacement(t *testing.T) {
	l := newLibrary(t, map[string]string{"shot.json": shot})
	form, _, _ := formOf(t, l.live.Refresh())
	for _, bad := range [][]templates.FieldChoice{{{Node: "8", Widget: "image"}}, {{Node: "3", Widget: "value"}, {Node: "3", Widget: "value"}}} {
		if _, err := form.Choose(bad); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("choosing %v: %v", bad, err)
		}
	}
	fields, err := form.Choose([]templates.FieldChoice{{Node: "3", Widget: "value_1"}, {Node: "3", Widget: "value", Label: "Describe <it>"}})
	if err != nil {
		t.Fatal(err)
	}
	version := l.live.Now().ByName["shot.json"].Version()
	set := l.do(&classroom.SetTemplateResult{Name: "shot", Result: classroom.TemplateResult{Rehearsal: 1, Version: version, Passed: true}},
		&classroom.SetTemplateForm{Name: "shot", Form: classroom.TemplateForm{Fields: fields, Version: version, Opens: classroom.OpensAsForm}})
	form, labels, served := formOf(t, set)
	if labels != "Negative prompt, Describe <it>" || form.Source != templates.FormEdited {
		t.Errorf("the edited form is %s, %s", labels, form.Source)
	}
	wantParts(t, served, `"inputs":[["3","value_1"],["3","value"]]`, `"linearMode":true`)
	if got := set.ByName["shot.json"].Result(l.data.t.Listings(), "shot"); got != operations.Passed {
		t.Errorf("after editing the form, the rehearsal result is %q", got)
	}

	if _, labels, _ := formOf(t, l.do(put("shot", strings.Replace(shot, "rain", "fog", 1), true))); labels != "Negative prompt, Describe <it>, Start image, End image" {
		t.Errorf("with another prompt: %s", labels)
	}
	renumbered := strings.NewReplacer(`{"id":3,`, `{"id":9,`, ",0,3,", ",0,9,", "[4,3,", "[4,9,").Replace(shot)
	if form, labels, _ := formOf(t, l.do(put("shot", renumbered, true))); labels != "Negative prompt, Describe <it>, Start image, End image" || form.Fields[1].Node != "9" {
		t.Errorf("with another node ID: %s, %+v", labels, form)
	}
	swapped := strings.NewReplacer("[12,-10,2,", "[12,-10,3,", "[13,-10,3,", "[13,-10,2,").Replace(shot)
	if form, labels, _ := formOf(t, l.do(put("shot", swapped, true))); labels != derivedLabels || !form.Outdated || !form.OpensAsForm {
		t.Errorf("with the two prompts swapped: %s, %+v", labels, form)
	}
	if form, _, _ := formOf(t, l.do(&classroom.SetTemplateForm{Name: "shot"})); form.Outdated || form.OpensAsForm {
		t.Errorf("after a reset: %+v", form)
	}
}

func TestFormsOfDamagedWorkflowsChangeNoPrompt(t *testing.T) {
	info, random := formInfo(t), rand.New(rand.NewPCG(1, 2))
	source := strings.Replace(shot, `{"ds":1}`, `{"linearData":{"inputs":[[3,"value"]],"outputs":[5]}}`, 1)
	values := regexp.MustCompile(`\[\]|\{\}|-?\d+\b|"\w*"`).FindAllStringIndex(source, -1)
	damage := []string{"null", "3", "-10", "22", `"sub"`, `"value"`, `"\u0000control 9"`, "[]", "[null]", "{}"}
	checked := 0
	for range 500 {
		at := values[random.IntN(len(values))]
		damaged := []byte(source[:at[0]] + damage[random.IntN(len(damage))] + source[at[1]:])
		set, err := templates.Single(damaged)
		if err != nil {
			continue
		}
		checked++
		served := set.Served(set.Names[0], info)
		before, _ := converter.Prompt(set.ByName[set.Names[0]].Data, info)
		if after, _ := converter.Prompt(served, info); !json.Valid(served) || !reflect.DeepEqual(before, after) {
			t.Fatalf("%s\nis served as\n%s", damaged, served)
		}
	}
	if checked < 100 {
		t.Errorf("only %d workflows were readable", checked)
	}
}

func TestWidgetOfADynamicListIsDescribedInsteadOfLabelled(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(`{"SaveVideo":{"input":{"required":{"mode":["COMFY_DYNAMICCOMBO_V3",
		{"options":[{"key":"a","inputs":{"required":{"width":["INT"],"length":["INT"]}}}]}]}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	set := newLibrary(t, nil).do(put("shot", `{"nodes":[{"id":1,"type":"SaveVideo","widgets_values":["a",64,9]}]}`, false))
	wantParts(t, string(set.Served("shot.json", info)), `"widgets_values":["a",64,9]}]`, `[["1","mode.width"],["1","mode.length",{"description":"Length (frames)"}]]`)
}
