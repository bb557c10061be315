package saved_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func paidServiceInfo(t *testing.T) *workflow.ObjectInfo {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(`{
		"Paid":{"input":{"required":{"seed":["INT",{}],"text":["STRING",{}],"api_key":["STRING",{"default":"your key here"}],"credentials":[["environment","workflow"]]}},"output":[]},
		"PrimitiveString":{"input":{"required":{"value":["STRING",{}]}},"output":["STRING"]}}`))
	if err != nil {
		t.Fatal(err)
	}
	return info
}

// documentsWithKeys have the word KEY wherever a key is.
var documentsWithKeys = map[string]string{
	"by position":             `{"nodes":[{"type":"Paid","widgets_values":[18446744073709551615,"fixed","an environment","KEY","environment"]},{"type":"Note","widgets_values":["Use KEY."]}]}`,
	"bypassed":                ` {"nodes":[{"type":"Paid","mode":4,"widgets_values":[1,"rain","KEY"]}]}`,
	"not in the copy by name": `{"nodes":[{"type":"Paid","widgets_values":[1,"rain","KEY"],"widgets_values_named":{"api_key":""}}]}`,
	"by name":                 `{"nodes":[{"type":"Unknown","widgets_values":{"api_key":"KEY"}}]}`,
	"not installed": `{"nodes":[{"type":"Unknown","inputs":[{"name":"image"},{"name":"seed","widget":{}},{"name":"api_key","widget":{}}],
		"widgets_values":[1,"randomize","KEY"]}]}`,
	"wired into a muted node": `{"nodes":[{"id":1,"type":"PrimitiveString","widgets_values":["KEY"]},
		{"id":2,"type":"Paid","mode":2,"inputs":[{"name":"api_key","link":7}],"widgets_values":[1,"rain",""]}],"links":[[7,1,0,2,0,"STRING"]]}`,
	"in a subgraph": `{"nodes":[],"definitions":{"subgraphs":[{"id":"s","nodes":[{"type":"Paid","widgets_values":[1,"rain","KEY"]}]}]}}`,
	"on a subgraph node": `{"nodes":[{"id":1,"type":"s","inputs":[],"widgets_values":["KEY"]}],"definitions":{"subgraphs":[{"id":"s","inputs":[{"name":"value","type":"STRING"}],
		"nodes":[{"id":2,"type":"Paid","inputs":[{"name":"api_key","type":"STRING","widget":{"name":"api_key"},"link":7}],"widgets_values":[1,"rain",""]}],
		"links":[{"id":7,"origin_id":-10,"origin_slot":0,"target_id":2,"target_slot":0}]}]}}`,
	"in a job's history": `{"job":{"prompt":[0,"job",{"1":{"class_type":"PrimitiveString","inputs":{"value":"KEY"}},"2":{"class_type":"Unknown","inputs":{"api_key":["1",0]}}},
		{"extra_pnginfo":{"workflow":{"nodes":[{"widgets_values":["KEY"]}]}}}]}}`,
}

func TestKeysAreRemovedWhereverTheyAreStored(t *testing.T) {
	info := paidServiceInfo(t)
	for name, doc := range documentsWithKeys {
		want := strings.ReplaceAll(doc, "KEY", "")
		got, found := saved.RemoveKeys([]byte(strings.ReplaceAll(doc, "KEY", "not-a-real-key")), info)
		if string(got) != want || !found {
			t.Errorf("%s: got %s, found=%t", name, got, found)
		}
		if got, found := saved.RemoveKeys([]byte(want), info); string(got) != want || found {
			t.Errorf("%s, without a key: got %s, found=%t", name, got, found)
		}
	}
}

func TestKeysAreRemovedAndOrdinaryValuesKept(t *testing.T) {
	info := paidServiceInfo(t)
	for _, tt := range []struct{ input, value, want string }{
		{"api_key", "not-a-real-key", ""},
		{"api_key", "your key here", "your key here"},
		{"credentials", "environment", "environment"},
		{"text", "sk-0123456789abcdefghijklmn", ""},
		{"url", "https://example.net/a.mp4?token=abc", "https://example.net/a.mp4"},
		{"text", "[a](https://example.net/a?token=b&key=c&type=Model&api_key=d)", "[a](https://example.net/a?type=Model)"},
		{"trigger_token", "ohwx woman", "ohwx woman"},
		{"trigger_token", "<my_character_style_v2>", "<my_character_style_v2>"},
		{"trigger_token", "一位在雨中行走的女人穿着红色的长外套", "一位在雨中行走的女人穿着红色的长外套"},
		{"key", "expanded_caption", "expanded_caption"},
		{"key", "choices[0].finishReason", "choices[0].finishReason"},
		{"key", "3f2b8c1e-9a4d-4e7f-b6a0-5d1c2e8f7a93", ""},
		{"image", "key_light_reference_from_the_left_01.png", "key_light_reference_from_the_left_01.png"},
		{"image", "Key_VisualCampaignSpring2027.png", "Key_VisualCampaignSpring2027.png"},
		{"lora_name", "R8_car_commercial_style_v1.5.safetensors", "R8_car_commercial_style_v1.5.safetensors"},
		{"title", "Sk-0123456789abcdefghijklmn. Heavy rain", ". Heavy rain"},
	} {
		prompt := []byte(`{"1":{"class_type":"Paid","inputs":{"` + tt.input + `":"` + tt.value + `"}}}`)
		flow := func(value string) string { return `{"nodes":[{"widgets_values":["` + value + `"]}]}` }
		got, found := saved.RemoveKeys([]byte(flow(tt.value)), info, prompt)
		if string(got) != flow(tt.want) || found != (tt.value != tt.want) {
			t.Errorf("%s: got %s, found=%t", tt.input, got, found)
		}
	}
}

func TestRandomKeysInVaguelyNamedFieldsAreRemoved(t *testing.T) {
	const lower, upper, digits = "abcdefghijklmnopqrstuvwxyz", "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "0123456789"
	random := rand.New(rand.NewPCG(1, 1))
	for _, alphabet := range []string{digits, lower, upper + digits, digits + "abcdef", lower + digits, lower + upper + digits + "-_"} {
		for range 300 {
			key := make([]byte, 24+random.IntN(40))
			for i := range key {
				key[i] = alphabet[random.IntN(len(alphabet))]
			}
			if got, _ := saved.RemoveKeys(fmt.Appendf(nil, `{"token":"%s"}`, key), nil); string(got) != `{"token":""}` {
				t.Errorf("kept %s", got)
			}
		}
	}
}

func TestManyKeysAreAllRemoved(t *testing.T) {
	var nodes []string
	for i := range 500 {
		nodes = append(nodes, fmt.Sprintf(`{"widgets_values":{"api_key":"not-a-real-key-%d"}}`, i))
	}
	if got, found := saved.RemoveKeys([]byte(`{"nodes":[`+strings.Join(nodes, ",")+`]}`), nil); !found || strings.Contains(string(got), "real") {
		t.Errorf("got %.200s, found=%t", got, found)
	}
}

func TestRemovingKeysNeverBreaksADocument(t *testing.T) {
	info := paidServiceInfo(t)
	for name, doc := range documentsWithKeys {
		for seed := range uint64(200) {
			random := rand.New(rand.NewPCG(seed, 1))
			raw := []byte(strings.ReplaceAll(doc, "KEY", "not-a-real-key"))
			raw[random.IntN(len(raw))] = `{}[]"0 x`[random.IntN(8)]
			if got, _ := saved.RemoveKeys(raw, info); json.Valid(got) != json.Valid(raw) {
				t.Fatalf("%s, seed %d: %s became %s", name, seed, raw, got)
			}
		}
	}
}
