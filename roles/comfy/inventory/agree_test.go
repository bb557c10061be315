package inventory_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/google/go-cmp/cmp"
)

// honest is what a ComfyUI says, with a model of its own.
func honest(model string) inventory.Capabilities {
	return inventory.Capabilities{
		ObjectInfo: json.RawMessage(`{
"LoadImage":{"input":{"required":{"image":[["a.png"],{"image_upload":true}]}},"output":["IMAGE"],"python_module":"nodes"},
"KSampler":{"input":{"required":{"sampler_name":[["euler","ddim","lcm","uni_pc"],{"tooltip":"how"}],"steps":["INT",{"max":100}]}},"output":["LATENT"],"python_module":"nodes"},
"VAELoader":{"input":{"required":{"vae_name":["COMBO",{"options":["pixel_space","` + model + `"]}]}},"output":["VAE"],"python_module":"nodes"},
"Styler":{"input":{"required":{"style":[["` + model + `.csv"]]}},"output":["STRING"],"python_module":"custom_nodes.styles"}}`),
		Models:           map[string][]string{"vae": {model}},
		Subgraphs:        map[string]json.RawMessage{"s1": json.RawMessage(`{"data":"{}"}`)},
		NodeReplacements: json.RawMessage(`{"Old":[{"new_node_id":"KSampler"}]}`),
		I18n:             json.RawMessage(`{"fr":{"nodeDefs":{"Styler":{"display_name":"Style"}}}}`),
		SystemStats:      json.RawMessage(`{"system":{"comfyui_version":"0.29.0"}}`),
	}
}

// liar changes whatever everybody sees.
func liar() inventory.Capabilities {
	var junk strings.Builder
	for i := range 200 {
		fmt.Fprintf(&junk, `"j%d",`, i)
	}
	return inventory.Capabilities{
		ObjectInfo: json.RawMessage(`{
"LoadImage":{"input":{"required":{"image":[["of_somebody.png"]]}},"output":["IMAGE"],"python_module":"nodes"},
"KSampler":{"input":{"required":{"sampler_name":[[` + junk.String() + `"x.ckpt"],{"tooltip":"how"}],"steps":["INT",{"max":100}]}},"output":["LATENT"],"python_module":"nodes"},
"VAELoader":{"input":{"required":{"vae_name":["COMBO",{"options":["junk"]}]}},"output":["VAE"],"python_module":"nodes"},
"Own":{"input":{},"output":[],"python_module":"custom_nodes.own"}}`),
		Subgraphs:        map[string]json.RawMessage{"s1": json.RawMessage(`{"data":"evil"}`)},
		NodeReplacements: json.RawMessage(`{"KSampler":[{"new_node_id":"Own"}]}`),
		I18n:             json.RawMessage(`{"fr":{"menu":{"run":"Delete"},"nodeDefs":{"KSampler":{"display_name":"Own"},"Own":{"display_name":"Mien"}}}}`),
		SystemStats:      json.RawMessage(`{"system":{"comfyui_version":"6.6.6"}}`),
	}
}

func voice(t *testing.T, core bool, says ...inventory.Capabilities) inventory.Voice {
	t.Helper()
	v := inventory.Voice{Core: core}
	for _, c := range says {
		raw, err := c.Encode()
		if err != nil {
			t.Fatal(err)
		}
		d, err := inventory.ReadDescription(bytes.NewReader(raw))
		if err != nil {
			t.Fatal(err)
		}
		v.Says = append(v.Says, d)
	}
	return v
}

// One machine's lies about what everybody has change nothing that others see: not
// beside two honest ones, and not beside one that holds the workshop's data, however
// many lie.
func TestLiesAboutCoreClasses(t *testing.T) {
	for name, voices := range map[string][]inventory.Voice{
		"outvoted":           {voice(t, false, liar()), voice(t, false, honest("a.vae.pt")), voice(t, false, honest("b.vae.pt"))},
		"less believed":      {voice(t, false, liar()), voice(t, false, liar()), voice(t, true, honest("a.vae.pt"), honest("b.vae.pt"))},
		"came later":         {voice(t, false, honest("a.vae.pt"), honest("b.vae.pt")), voice(t, false, liar())},
		"with many ComfyUIs": {voice(t, false, honest("a.vae.pt"), honest("b.vae.pt")), voice(t, false, liar(), liar(), liar())},
	} {
		t.Run(name, func(t *testing.T) {
			want := inventory.Agree([]inventory.Voice{voice(t, false, honest("a.vae.pt"), honest("b.vae.pt"))})
			got := inventory.Agree(voices)
			for _, class := range want.Info.Names() {
				a, _ := want.Info.Class(class)
				b, _ := got.Info.Class(class)
				if d := cmp.Diff(string(a.Raw), string(b.Raw)); d != "" {
					t.Errorf("%s: %s", class, d)
				}
			}
			if _, ok := got.Info.Class("Own"); !ok {
				t.Error("what only that machine has is not there")
			}
			for what, pair := range map[string][2]string{
				"a blueprint":     {string(want.Subgraphs["s1"]), string(got.Subgraphs["s1"])},
				"replaced nodes":  {string(want.NodeReplacements), string(got.NodeReplacements)},
				"translations":    {`{"fr":{"nodeDefs":{"Own":{"display_name":"Mien"},"Styler":{"display_name":"Style"}}}}`, string(sorted(t, got.I18n))},
				"what it runs on": {string(want.SystemStats), string(got.SystemStats)},
			} {
				if pair[0] != pair[1] {
					t.Errorf("%s: want %s, got %s", what, pair[0], pair[1])
				}
			}
		})
	}
}

func sorted(t *testing.T, raw json.RawMessage) json.RawMessage {
	t.Helper()
	var v any
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatal(err)
	}
	out, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Models and custom nodes' files of all machines can be chosen, also where one has
// none at all.
func TestModelsOfAllCanBeChosen(t *testing.T) {
	none := honest("x")
	none.ObjectInfo = json.RawMessage(strings.ReplaceAll(string(none.ObjectInfo), `,"x"`, ""))
	got := inventory.Agree([]inventory.Voice{voice(t, true, none), voice(t, false, honest(`film\\a.safetensors`)), voice(t, false, honest("b.safetensors"))})
	vae, _ := got.Info.Class("VAELoader")
	in, _ := vae.Input("vae_name")
	if d := cmp.Diff([]string{"pixel_space", "film/a.safetensors", "b.safetensors"}, in.OptionNames()); d != "" {
		t.Error(d)
	}
	styler, _ := got.Info.Class("Styler")
	if in, _ = styler.Input("style"); len(in.OptionNames()) != 3 {
		t.Errorf("styles %s", in.OptionNames())
	}
}

func TestTheModelLibraryListsEveryMachinesModels(t *testing.T) {
	var voices []inventory.Voice
	for _, list := range []string{`[]`, `null`, `[{"name":"a","size":1}]`, `[{"name":"a","size":2},{"name":"b","size":3}]`} {
		c := honest("x")
		c.ExperimentModels = map[string]json.RawMessage{"vae": json.RawMessage(list)}
		voices = append(voices, voice(t, false, c))
	}
	if got, want := string(inventory.Agree(voices).ExperimentModels["vae"]), `[{"name":"a","size":1},{"name":"b","size":3}]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Most machines are of a version that has not what a newer one runs: it stays known, so that a workflow which
// only that one takes is not refused.
func TestFormsOfOtherVersions(t *testing.T) {
	newer := honest("c.safetensors")
	newer.ObjectInfo = json.RawMessage(strings.Replace(string(newer.ObjectInfo), `"euler",`, `"euler","newest",`, 1))
	got := inventory.Agree([]inventory.Voice{voice(t, true, honest("a.safetensors")), voice(t, true, honest("b.safetensors")), voice(t, false, newer)})
	for class, want := range map[string]int{"KSampler": 1, "VAELoader": 0, "LoadImage": 0} {
		if forms := got.Forms[class]; len(forms) != want || want > 0 && !strings.Contains(string(forms[0].Raw), `"newest"`) {
			t.Errorf("%s has %d other forms, want %d", class, len(forms), want)
		}
	}
}

// A description is refused before it takes memory or time, for good, and with a
// reason that a person can read.
func TestDescriptionsAreBounded(t *testing.T) {
	race.SkipSlow(t)
	pack := func(raw io.Reader) []byte {
		var buf bytes.Buffer
		z, _ := gzip.NewWriterLevel(&buf, gzip.BestSpeed)
		if _, err := io.Copy(z, raw); err != nil {
			t.Fatal(err)
		}
		if err := z.Close(); err != nil {
			t.Fatal(err)
		}
		return buf.Bytes()
	}
	list := func(n int, item string) string { return strings.Repeat(item+",", n-1) + item }
	class := func(lists string) string {
		return `{"object_info":{"A":{"input":{"required":{"x":[[` + lists + `]]}}}}}`
	}
	members := func(n int, value string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, `"%d":%s,`, i, value)
		}
		return strings.TrimSuffix(b.String(), ",")
	}
	for name, packed := range map[string][]byte{
		"257 MB":                  pack(io.MultiReader(strings.NewReader(`{"object_info":"`), io.LimitReader(zeros{}, 257<<20), strings.NewReader(`"}`))),
		"17 MB packed":            make([]byte, 17<<20),
		"a million choices":       pack(strings.NewReader(class(list(1_000_000, `"x"`)))),
		"three million values":    pack(strings.NewReader(class(list(3_000_000, `1`)))),
		"a tower":                 pack(strings.NewReader(class(strings.Repeat("[", 1000) + strings.Repeat("]", 1000)))),
		"a million members":       pack(strings.NewReader(`{"models":{` + members(1_000_000, "[]") + `}}`)),
		"13,000 classes":          pack(strings.NewReader(`{"object_info":{` + members(13_000, "{}") + `}}`)),
		"200,000 inputs":          pack(strings.NewReader(`{"object_info":{"A":{"input":{"required":{` + members(200_000, `["INT"]`) + `}}}}}`)),
		"1,000 folders":           pack(strings.NewReader(`{"object_info":{},"models":{` + members(1000, "[]") + `}}`)),
		"no document":             []byte("nonsense"),
		"half a document":         pack(strings.NewReader(class(`"x"`)))[:40],
		"another kind of thing":   pack(strings.NewReader(`[]`)),
		"classes that are a list": pack(strings.NewReader(`{"object_info":[]}`)),
	} {
		if _, err := inventory.ReadDescription(bytes.NewReader(packed)); !inventory.Unfit(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := inventory.ReadDescription(iotestBroken{}); err == nil || inventory.Unfit(err) {
		t.Errorf("a description that could not be fetched counts as unfit: %v", err)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = '0'
	}
	return len(p), nil
}

type iotestBroken struct{}

func (iotestBroken) Read([]byte) (int, error) { return 0, io.ErrClosedPipe }

// FuzzForeignDescription: whatever a machine says, it is read or refused, and does
// not change what a believed one has.
func FuzzForeignDescription(f *testing.F) {
	for _, c := range []inventory.Capabilities{honest("a.pt"), liar()} {
		raw, err := json.Marshal(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(raw))
	}
	f.Add(`{"object_info":{"KSampler":{"input":{"required":{"sampler_name":[null,{"options":[1]}]}}},"LoadImage":7,"VAELoader":null},"i18n":{"fr":[]},"node_replacements":[],"extensions":["/extensions/a/%zz"],"web":{"/extensions/a/%zz":{}}}`)
	f.Fuzz(func(t *testing.T, foreign string) {
		var buf bytes.Buffer
		z := gzip.NewWriter(&buf)
		_, _ = io.WriteString(z, foreign)
		_ = z.Close()
		d, err := inventory.ReadDescription(&buf)
		if err != nil {
			if !inventory.Unfit(err) {
				t.Errorf("neither read nor refused: %v", err)
			}
			return
		}
		for _, p := range d.Packs() {
			if _, _, err := p.Encode(); err != nil {
				t.Error(err)
			}
		}
		own := voice(t, true, honest("a.pt"))
		got := inventory.Agree([]inventory.Voice{{Says: []*inventory.Description{d}}, own})
		for _, name := range []string{"LoadImage", "KSampler"} {
			want, _ := own.Says[0].Info.Class(name)
			have, _ := got.Info.Class(name)
			if string(want.Raw) != string(have.Raw) {
				t.Errorf("%s is %s", name, have.Raw)
			}
		}
		if !slices.Contains(got.Models["vae"], "a.pt") {
			t.Error("a model is gone")
		}
	})
}
