package gateway_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// labelledGraph saves from node 9 without a LoRA, and from node 10 with two. Node 11 is a preview.
const labelledGraph = `{
"1":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"base.safetensors"}},
"2":{"class_type":"LoraLoaderModelOnly","inputs":{"model":["1",0],"lora_name":"looks\\flux.safetensors"}},
"3":{"class_type":"Power Lora Loader (rgthree)","inputs":{"model":["2",0],"a":{"on":true,"lora":"dolly.safetensors"},"b":{"on":false,"lora":"off.safetensors"}}},
"4":{"class_type":"KSampler","inputs":{"model":["1",0]}},
"5":{"class_type":"KSampler","inputs":{"model":["3",0]}},
"9":{"class_type":"SaveImage","inputs":{"images":["4",0]},"_meta":{"title":%q}},
"10":{"class_type":"SaveImage","inputs":{"images":["5",0]},"_meta":{"title":%q}},
"11":{"class_type":"PreviewImage","inputs":{"images":["5",0]}}}`

type labelledTake struct {
	ID        string
	N         int
	SaveNode  string            `json:"save_node"`
	Unapplied map[string]string `json:"unapplied_loras"`
	LoRAs     []string
	Workflow  string `json:"workflow_title"`
}

// runLabelled runs labelledGraph for ann, with its Save nodes in the given order, and returns her takes.
func (w *world) runLabelled(titles [2]string, unapplied map[string]map[string]string, nodes ...string) []labelledTake {
	w.t.Helper()
	req := comfy.PromptRequest{
		PromptID: "p1", Prompt: fmt.Appendf(nil, labelledGraph, titles[0], titles[1]),
		ExtraData: json.RawMessage(`{"workshop":{"name":"Harbour","saved":true}}`),
	}
	body, hash, err := comfy.PackRequest(&req)
	if err != nil {
		w.t.Fatal(err)
	}
	w.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: "p1"}, Body: body, BodyHash: hash, WorkflowID: "shot"})
	s := w.assign(ann, "p1").begin()
	entry := comfy.HistoryEntry{Prompt: comfy.QueueItem{Prompt: req.Prompt, ExtraData: req.ExtraData}, Used: comfy.Used{UnappliedLoRAs: unapplied}}
	entry.Outputs.Set("11", json.RawMessage(`{"images":[{"filename":"preview.png","subfolder":"","type":"temp"}]}`))
	for _, node := range nodes {
		content := savedByComfyUI(w.t, "image.png")
		w.do(&files.PutOutputs{User: ann, Prompt: "p1", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
			{Item: node + "/images/0", Area: files.Output, Name: node + "a.png", Ref: w.put([]byte(content)), Size: int64(len(content))},
		}})
		entry.Outputs.Set(node, json.RawMessage(`{"images":[{"filename":"`+node+`a.png","subfolder":"","type":"output"}]}`))
	}
	w.do(&jobs.Finish{Lease: s.lease, State: jobs.Done, History: w.put(comfy.Pack(entry.Encode()))})
	var list struct {
		Takes   []labelledTake
		Pending bool `json:"facts_pending"`
	}
	w.until("the takes have their facts", func() bool {
		list.Pending = false
		w.get(ann, "/workshop/takes").want(w.t, 200).json(w.t, &list)
		return len(list.Takes) == len(nodes) && !list.Pending
	})
	return list.Takes
}

func TestTakesCarryTheirSaveNodesTitles(t *testing.T) {
	for _, c := range []struct {
		titles      [2]string
		nodes, want string
	}{
		{[2]string{"Original", "Upscaled"}, "9 10", "2 Upscaled, 1 Original"},
		{[2]string{"Original", "Upscaled"}, "10 9", "2 Upscaled, 1 Original"},
		{[2]string{"Save Image", "Save Image"}, "9 10", "2 Save Image #10, 1 Save Image #9"},
		{[2]string{"", "two\nlines" + strings.Repeat("s", 500)}, "9 10", "2 two lines" + strings.Repeat("s", 68) + "…, 1 SaveImage"},
		{[2]string{"Save Image", ""}, "9", "1 "},
	} {
		var got []string
		for _, take := range openClass(t).runLabelled(c.titles, nil, strings.Fields(c.nodes)...) {
			got = append(got, fmt.Sprint(take.N, " ", take.SaveNode))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("nodes %s: listed %q, want %q", c.nodes, got, c.want)
		}
	}
}

func TestOnlyATakesOwnLoRAsAreReported(t *testing.T) {
	w := openClass(t)
	list := w.runLabelled([2]string{"Plain", "Styled " + promptKey}, map[string]map[string]string{
		"2":  {"flux.safetensors": "all", "bobs.safetensors": "all"},
		"3":  {"dolly.safetensors": "a log line", "off.safetensors": "all"},
		"99": {"dolly.safetensors": "all"},
	}, "9", "10")
	for i, want := range []string{"Harbour [dolly.safetensors looks/flux.safetensors] map[looks/flux.safetensors:all]", "Harbour [] map[]"} {
		var details labelledTake
		w.get(ann, "/workshop/takes/"+list[i].ID).want(t, 200).json(t, &details)
		if got := fmt.Sprint(details.Workflow, " ", details.LoRAs, details.Unapplied); got != want || len(list[i].Unapplied) != len(details.Unapplied) {
			t.Errorf("%s: got %s, listed as %v, want %s", list[i].SaveNode, got, list[i].Unapplied, want)
		}
	}

	view := w.look(ann, signin.Identity{})
	for _, target := range []string{"/workshop/takes", "/workshop/takes/" + list[0].ID} {
		if body := w.get("", view+target).want(t, 200).body; strings.Contains(body, keyMark) || !strings.Contains(body, `"save_node":"Styled"`) {
			t.Errorf("the instructor gets %s", body)
		}
	}
	w.share(ann, list[0].ID, `{"class":true}`)
	for _, a := range []answer{w.get(bob, "/workshop/shared"), w.get(ann, "/history")} {
		if body := a.want(t, 200).body; strings.Contains(body, "unapplied") || strings.Contains(body, "bobs") {
			t.Errorf("the report is in %s", body)
		}
	}
}
