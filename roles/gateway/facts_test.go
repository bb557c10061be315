package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
)

// twoPasses saves its first pass in node 8 and its upscale pass in node 9. As in the LTX-2
// templates, the text encoder's name and the upscale pass's seed come first in the document.
const twoPasses = `{
"1":{"class_type":"LTXAVTextEncoderLoader","inputs":{"text_encoder":"encoder.safetensors"}},
"2":{"class_type":"KSampler","inputs":{"seed":420,"steps":3,"positive":["4",0],"latent_image":["3",0]}},
"3":{"class_type":"KSampler","inputs":{"seed":18446744073709551615,"steps":20,"cfg":4.0,"positive":["4",0]}},
"4":{"class_type":"CLIPTextEncode","inputs":{"text":%q,"clip":["1",0]}},
"8":{"class_type":"SaveImage","inputs":{"images":["3",0]}},
"9":{"class_type":"SaveImage","inputs":{"images":["2",0]}}}`

// An earlier release recorded the wrong prompt and seed in the rows. The history has the right ones.
func TestTakesOfAnEarlierReleaseShowTrueFacts(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	prompt := strings.Repeat("a ferry at dawn, ", 40) + "pelicans"
	body, hash, err := comfy.PackRequest(&comfy.PromptRequest{PromptID: "p1", Prompt: fmt.Appendf(nil, twoPasses, prompt)})
	if err != nil {
		t.Fatal(err)
	}
	w.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: "p1"}, Body: body, BodyHash: hash, Recipe: jobs.Recipe{Seed: "420", Steps: 3, Words: "encoder.safetensors"}})
	s := w.assign(ann, "p1").begin()
	w.do(&files.PutOutputs{User: ann, Prompt: "p1", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "8/images/0", Area: files.Output, Name: "small.png", Ref: w.put([]byte("small")), Size: 5},
		{Item: "9/images/0", Area: files.Output, Name: "large.png", Ref: w.put([]byte("large")), Size: 5},
	}})
	s.done("large.png")

	type facts struct {
		ID, Item, Prompt, Seed string
		Seeds                  []string
		Steps                  int
	}
	var list struct {
		Takes   []facts
		Pending bool `json:"facts_pending"`
	}
	w.until("the list has both takes' facts", func() bool {
		list.Pending = false
		w.get(ann, "/workshop/takes").want(t, 200).json(t, &list)
		return len(list.Takes) == 2 && !list.Pending
	})
	wantSeeds := map[string]string{"8/images/0": "[18446744073709551615]", "9/images/0": "[18446744073709551615 420]"}
	for _, listed := range list.Takes {
		var details struct {
			facts
			Prompts  []string
			Settings map[string]string
			Nodes    []struct {
				Unused bool
				Inputs []struct{ Value string }
			}
		}
		w.get(ann, "/workshop/takes/"+listed.ID).want(t, 200).json(t, &details)
		for _, got := range []facts{listed, details.facts} {
			if got.Prompt != prompt || got.Seed != "18446744073709551615" || got.Steps != 20 || fmt.Sprint(got.Seeds) != wantSeeds[got.Item] {
				t.Errorf("facts = %+v", got)
			}
		}
		if len(details.Prompts) != 1 || details.Settings["cfg"] != "4" {
			t.Errorf("prompts = %q, settings = %v", details.Prompts, details.Settings)
		}
		if n := details.Nodes; len(n) != 6 || n[1].Unused != (listed.Item == "8/images/0") || fmt.Sprint(n[2].Inputs[:3]) != "[{18446744073709551615} {20} {4}]" {
			t.Errorf("nodes of %s = %+v", listed.Item, n)
		}
	}
}
