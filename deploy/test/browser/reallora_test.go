//go:build real

package browser_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"image/png"
	"math"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// loraFile returns a LoRA of rank 4 for layers of these output and input widths.
func loraFile(t *testing.T, layers map[string][2]int) []byte {
	t.Helper()
	header, data := map[string]any{}, []byte{}
	for layer, widths := range layers {
		for name, shape := range map[string][2]int{".lora_B.weight": {widths[0], 4}, ".lora_A.weight": {4, widths[1]}} {
			start := len(data)
			for i := range shape[0] * shape[1] {
				data = binary.LittleEndian.AppendUint32(data, math.Float32bits(float32(math.Sin(float64(i*i)))))
			}
			header[layer+name] = map[string]any{"dtype": "F32", "shape": shape, "data_offsets": []int{start, len(data)}}
		}
	}
	raw, err := json.Marshal(header)
	if err != nil {
		t.Fatal(err)
	}
	return append(append(binary.LittleEndian.AppendUint64(nil, uint64(len(raw))), raw...), data...)
}

func uploadLoRA(t *testing.T, client *e2e.Client, name string, file []byte) {
	t.Helper()
	var begun struct{ ID string }
	client.JSON(t, "POST", "/workshop/uploads", map[string]any{"name": name, "size": len(file), "folder": "loras"}, &begun)
	client.JSON(t, "PUT", "/workshop/uploads/"+begun.ID+"?at=0", file, nil)
	client.JSON(t, "POST", "/workshop/uploads/"+begun.ID+"/finish", "{}", nil)
}

func kleinWithLoRA(lora string, strength float64, seed int) e2e.Graph {
	type in = map[string]any
	return e2e.Graph{
		"1": {Class: "UNETLoader", Inputs: in{"unet_name": "flux-2-klein-4b.safetensors", "weight_dtype": "default"}},
		"2": {Class: "LoraLoaderModelOnly", Inputs: in{"model": e2e.Link("1", 0), "lora_name": lora + ".safetensors", "strength_model": strength}},
		"3": {Class: "CLIPLoader", Inputs: in{"clip_name": "qwen_3_4b.safetensors", "type": "flux2"}},
		"4": {Class: "CLIPTextEncode", Inputs: in{"clip": e2e.Link("3", 0), "text": "The keeper climbs"}},
		"5": {Class: "EmptyFlux2LatentImage", Inputs: in{"width": 64, "height": 64, "batch_size": 1}},
		"6": {Class: "KSampler", Inputs: in{
			"model": e2e.Link("2", 0), "positive": e2e.Link("4", 0), "negative": e2e.Link("4", 0), "latent_image": e2e.Link("5", 0),
			"seed": seed, "steps": 1, "cfg": 1, "sampler_name": "euler", "scheduler": "simple", "denoise": 1,
		}},
		"7": {Class: "VAELoader", Inputs: in{"vae_name": "flux2-vae.safetensors"}},
		"8": {Class: "VAEDecode", Inputs: in{"samples": e2e.Link("6", 0), "vae": e2e.Link("7", 0)}},
		"9": {Class: "SaveImage", Inputs: in{"images": e2e.Link("8", 0), "filename_prefix": fmt.Sprint(lora, "-", strength, "-", seed)}},
	}
}

// TestRealUnappliedLoRA checks each warning against the pixels: only a LoRA that had no effect is reported as such.
func TestRealUnappliedLoRA(t *testing.T) {
	const block = "diffusion_model.double_blocks.0."
	var (
		wrongModel = loraFile(t, map[string][2]int{"diffusion_model.transformer_blocks.0.attn2.to_v": {64, 64}})
		wrongSize  = loraFile(t, map[string][2]int{block + "img_attn.qkv": {768, 256}})
		working    = loraFile(t, map[string][2]int{block + "img_attn.qkv": {384, 128}})
	)
	c := &realClass{classFixture: newClassFixture(t)}
	for name, file := range map[string][]byte{
		"wrong-model": wrongModel, "wrong-size": wrongSize, "working": working,
		"unused-keys": loraFile(t, map[string][2]int{
			block + "img_attn.proj": {128, 128}, "transformer.transformer_blocks.0.attn.to_v": {128, 128}, block + "unknown": {8, 8},
			"text_encoder.0": {8, 8}, "text_encoder.1": {8, 8}, "text_encoder.2": {8, 8},
		}),
		"few-keys": loraFile(t, map[string][2]int{block + "img_attn.qkv": {384, 128}, block + "img_attn.proj": {64, 64}, block + "unknown": {8, 8}}),
	} {
		lay(t, filepath.Join(c.models, "loras", name+".safetensors"), file)
	}
	runTool(t, "cp", "-R", c.models, filepath.Join(c.root, "models"))
	c.startAgent(t)
	ann, bob := c.agent.Client("user001"), c.agent.Client("user002")
	for client, file := range map[*e2e.Client][]byte{ann: wrongSize, bob: working} {
		uploadLoRA(t, client, "mine.safetensors", file)
	}

	extra := map[string]any{
		"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": "8f0e9ad0-1d1c-4a3a-9d2b-0c8a3f1f2a33", "nodes": []any{}}},
		"workshop":      map[string]any{"name": "Keeper", "saved": true},
	}
	run := func(client *e2e.Client, graph e2e.Graph) (unapplied map[string]string, pixels any, loaderCached bool) {
		var queued struct {
			ID string `json:"prompt_id"`
		}
		client.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "extra_data": extra}, &queued)
		allEnded(t, client)
		var history map[string]struct{ Status json.RawMessage }
		client.JSON(t, "GET", "/history/"+queued.ID, nil, &history)
		listed := listTakes(t, client)
		if len(listed) == 0 || listed[0].Job != queued.ID {
			t.Fatalf("%v made no take: %s", graph["2"], history[queued.ID].Status)
		}
		var take struct {
			File      e2e.Image
			Unapplied map[string]string `json:"unapplied_loras"`
		}
		client.JSON(t, "GET", "/workshop/takes/"+listed[0].ID, nil, &take)
		pixels, err := png.Decode(bytes.NewReader(download(t, client, take.File)))
		if err != nil {
			t.Fatal(err)
		}
		return take.Unapplied, pixels, strings.Contains(string(history[queued.ID].Status), `"2"`)
	}
	plain := map[int]any{}
	for seed := range 2 {
		_, plain[seed], _ = run(ann, kleinWithLoRA("working", 0, seed))
	}
	for _, step := range []struct {
		client *e2e.Client
		lora   string
		seed   int // 1 finds the loader in ComfyUI's cache
		want   string
	}{
		{ann, "working", 0, ""},
		{ann, "working", 1, ""},
		{ann, "unused-keys", 0, ""},
		{ann, "few-keys", 0, "most"},
		{ann, "wrong-size", 0, "all"},
		{ann, "mine", 0, "all"},
		{ann, "mine", 1, "all"},
		{bob, "mine", 0, ""},
		{ann, "wrong-model", 0, "all"},
		{ann, "wrong-model", 1, "all"},
		{bob, "wrong-model", 1, "all"},
	} {
		unapplied, pixels, cached := run(step.client, kleinWithLoRA(step.lora, 1, step.seed))
		unchanged := reflect.DeepEqual(pixels, plain[step.seed])
		if unapplied[step.lora+".safetensors"] != step.want || len(unapplied) > 1 || unchanged != (step.want == "all") || cached != (step.seed == 1) {
			t.Errorf("%s, %s, seed %d: unapplied = %v, want %q; unchanged = %t, cached = %t", step.client.User, step.lora, step.seed, unapplied, step.want, unchanged, cached)
		}
	}

	p := deskPage(t, c.agent, "film")
	becomes(t, p, `document.querySelector(".tile .lora-warning")?.textContent ?? ""`, "LoRA not applied")
	look(t, p, "lora-tiles")
	clickTile(p, "Take 11 ")
	becomes(t, p, playerSummary, "Workflow|Keeper|Model|flux-2-klein-4b|LoRA|wrong-model|Size|64 × 64|Seed|1")
	p.WaitText("ComfyUI couldn't apply the LoRA “wrong-model”, so it had no effect.")
	look(t, p, "lora-player")
}
