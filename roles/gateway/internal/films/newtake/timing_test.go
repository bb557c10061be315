package newtake

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

const videoClasses = `{
"Enhance": {"input": {"required": {"seed": ["INT", {}]}}, "output": ["STRING"]},
"Condition": {"input": {"required": {"text": ["STRING", {}], "frame_rate": ["FLOAT", {"max": 60}]}}, "output": ["CONDITIONING"]},
"Sound": {"input": {"required": {"frame_rate": ["INT", {}]}}, "output": ["LATENT"]},
"Sample": {"input": {"required": {"positive": ["CONDITIONING"], "latent": ["LATENT"], "length": ["INT", {"min": 1, "step": 8}], "seed": ["INT", {}], "cfg": ["FLOAT", {}], "batch_size": ["INT", {}]}}, "output": ["IMAGE"]},
"ImgToVideo": {"input": {"required": {"latent": ["LATENT"], "image": ["IMAGE"], "strength": ["FLOAT", {}]}}, "output": ["LATENT"]},
"RIFE VFI": {"input": {"required": {"frames": ["IMAGE"]}}, "output": ["IMAGE"]},
"Show": {"input": {"required": {"source": ["*"]}}, "output": ["STRING"], "output_node": true},
"SaveVideo": {"input": {"required": {"images": ["IMAGE"], "fps": ["FLOAT", {}]}}, "output": [], "output_node": true}}`

const (
	enhancer  = `"1":{"class_type":"Enhance","inputs":{"seed":0}},"8":{"class_type":"Show","inputs":{"source":["1",0]}},`
	condition = `"2":{"class_type":"Condition","inputs":{"text":["8",0],"frame_rate":25}},"3":{"class_type":"Sound","inputs":{"frame_rate":24}},`
	twoPasses = `"5":{"class_type":"Sample","inputs":{"latent":["4",0],"seed":7,"cfg":1,"batch_size":1}},
		"4":{"class_type":"Sample","inputs":{"positive":["2",0],"latent":["3",0],"length":97,"seed":0,"cfg":4,"batch_size":1}},`
	interpolated = `"6":{"class_type":"RIFE VFI","inputs":{"frames":["5",0]}},"9":{"class_type":"SaveVideo","inputs":{"images":["6",0],"fps":50}}`
	ltx          = enhancer + condition + twoPasses + interpolated
)

func takeOf(t *testing.T, nodes string) *source {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(videoClasses))
	if err != nil {
		t.Fatal(err)
	}
	graph, err := workflow.ParseGraph([]byte("{" + nodes + "}"))
	if err != nil {
		t.Fatal(err)
	}
	return &source{draft: &takes.Draft{}, info: info, graph: graph, unreliable: func(workflow.InputID) bool { return false }}
}

func describeEdits(edits []edit) (out string) {
	for _, e := range edits {
		out += fmt.Sprintf("%s.%s=%s ", e.Node, e.Input, e.to)
	}
	return strings.TrimSpace(out)
}

func TestOneFrameRateSetsEveryInputThatMustAgree(t *testing.T) {
	src := takeOf(t, ltx)
	if got := src.timing(); got.FPS != 24 || !got.Adjustable || got.FrameStep != 8 || got.FrameOffset != 1 {
		t.Errorf("the timing is %+v", got)
	}
	if edits, err := src.rateEdits(30); err != nil || describeEdits(edits) != "2.frame_rate=30 3.frame_rate=30 9.fps=60" {
		t.Errorf("the edits are %s, %v", describeEdits(edits), err)
	}
	for name, c := range map[string]struct {
		nodes string
		rate  int
	}{
		"over a node's limit":      {ltx, 61},
		"negative":                 {ltx, -1},
		"an unrelated rate":        {strings.Replace(ltx, `"fps":50`, `"fps":60`, 1), 25},
		"a rate from footage":      {strings.Replace(ltx, `"fps":50`, `"fps":["4",1]`, 1), 25},
		"the model isn't given it": {`"5":{"class_type":"Sample","inputs":{"length":81}},` + interpolated, 25},
	} {
		if edits, err := takeOf(t, c.nodes).rateEdits(c.rate); err == nil {
			t.Errorf("%s: got %s", name, describeEdits(edits))
		}
	}
	if got := takeOf(t, `"5":{"class_type":"Sample","inputs":{"length":81}},`+interpolated).timing(); got.FrameStep != 0 {
		t.Errorf("the interpolated rate gives a length in seconds: %+v", got)
	}
}

func TestFrameRateIsTracedThroughAVideosComponents(t *testing.T) {
	const upscaled = `"6":{"class_type":"CreateVideo","inputs":{"images":["5",0],"fps":24}},"7":{"class_type":"GetVideoComponents","inputs":{"video":["6",0]}},
		"9":{"class_type":"SaveVideo","inputs":{"images":["7",0],"fps":["7",2]}}`
	src := takeOf(t, enhancer+condition+twoPasses+upscaled)
	edits, err := src.rateEdits(30)
	if got := describeEdits(edits); err != nil || got != "2.frame_rate=30 3.frame_rate=30 6.fps=30" || src.timing().FrameStep != 8 {
		t.Errorf("the edits are %s, %v, and the timing is %+v", got, err, src.timing())
	}
	footage := strings.Replace(upscaled, "CreateVideo", "LoadVideo", 1)
	if got := takeOf(t, enhancer+condition+twoPasses+footage).timing(); got.Adjustable || got.FrameStep != 0 {
		t.Errorf("with the rate of footage, the timing is %+v", got)
	}
}

func TestSeedThatOnlyLeadsToTextIsKeptUnlessItIsTheOnlyOne(t *testing.T) {
	for nodes, want := range map[string]string{
		ltx: "[{5 seed}] [{4 seed}]",
		strings.NewReplacer(`"seed":7,`, "", `"seed":0,`, "").Replace(ltx): "[{1 seed}]",
	} {
		var got []string
		for _, g := range takeOf(t, nodes).seedGroups() {
			got = append(got, fmt.Sprint(g.inputs))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("new seeds go to %v, want %s", got, want)
		}
	}
}

func TestMoreSettingsIsAShortListWithDistinctLabels(t *testing.T) {
	listed := func(own *classroom.TemplateForm) (out string) {
		src := takeOf(t, ltx)
		src.completeFields()
		src.markListed(own)
		for _, f := range src.others {
			if f.Listed > 0 {
				out += fmt.Sprintf("%d %s=%s;", f.Listed, f.ListedLabel, f.Value)
			}
		}
		return out
	}
	const usual = "1 Prompt strength (CFG)=4;"
	own := func(purpose string) *classroom.TemplateForm {
		return &classroom.TemplateForm{Fields: []classroom.FormField{{Node: "4", Widget: "batch_size", Label: "Copies", Purpose: purpose}}}
	}
	for form, want := range map[*classroom.TemplateForm]string{nil: usual, {}: "", own("integer Sample"): "1 Copies=1;", own("integer Replaced"): usual} {
		if got := listed(form); got != want {
			t.Errorf("with %+v: got %q, want %q", form, got, want)
		}
	}
}

func TestStartImageHasOneStrength(t *testing.T) {
	for second, want := range map[string]string{"1": "3 Start image strength;", "2": "4 Start image strength 2;3 Start image strength 1;"} {
		src := takeOf(t, `"1":{"class_type":"Image","inputs":{}},"2":{"class_type":"Image","inputs":{}},
			"4":{"class_type":"ImgToVideo","inputs":{"latent":["3",0],"image":["`+second+`",0],"strength":1}},
			"3":{"class_type":"ImgToVideo","inputs":{"image":["1",0],"strength":0.7}}`)
		src.completeFields()
		src.markListed(nil)
		got := ""
		for _, f := range src.others {
			if f.Listed > 0 {
				got += f.Node + " " + f.ListedLabel + ";"
			}
		}
		if got != want {
			t.Errorf("with image %s in the second pass: got %q, want %q", second, got, want)
		}
	}
}
