package preview_test

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway"
)

const repository = "https://huggingface.co/org/repo"

func linkOf(name string) string { return repository + "/resolve/main/" + name }

func node(class, more string) string { return fmt.Sprintf(`{"type":%q%s}`, class, more) }

func loader(name, link string, mode int) string {
	return node("VAELoader", fmt.Sprintf(`,"mode":%d,"widgets_values":[%q],"properties":{"models":[{"name":%[2]q,"directory":"vae","url":%q}]}`, mode, name, link))
}

func workflowOf(nodes ...string) []byte {
	for i, n := range nodes {
		nodes[i] = fmt.Sprintf(`{"id":%d,%s`, i+1, n[1:])
	}
	return []byte(`{"nodes":[` + strings.Join(nodes, ",") + `]}`)
}

func service(t *testing.T, installed gateway.Installed, rows ...catalogue.Model) *preview.Service {
	t.Helper()
	library := &catalogue.Table{}
	for _, row := range rows {
		apply, err := library.Plan(&catalogue.Put{Model: row})
		if err != nil {
			t.Fatal(err)
		}
		apply()
	}
	return &preview.Service{Source: source{Installed: installed, Library: library}}
}

func describe(t *testing.T, s *preview.Service, listed preview.Listed, nodes ...string) preview.Preview {
	t.Helper()
	p, err := s.Describe(t.Context(), workflowOf(nodes...), listed)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestOnlyNewModelsCountAsDownloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listed := func(name, link, digit string) catalogue.Model {
			return catalogue.Model{
				ID: catalogue.ID{Folder: "vae", Name: name}, Link: link, Templates: []string{"first"},
				Facts: catalogue.Facts{Size: 100, SHA256: cluster.Ref(strings.Repeat(digit, 64)), Witness: catalogue.ByHub},
			}
		}
		s := service(t, gateway.Installed{Models: map[string][]string{"vae": {"a-present.sft"}}},
			listed("b-listed.sft", linkOf("b-listed.sft"), "b"), listed("c-clash.sft", linkOf("other.sft"), "c"), listed("d-mirror.sft", linkOf("same.sft"), "1"))
		nodes := []string{loader("h-unlinked.sft", "file:///model.sft", 0), loader("i-bypassed.sft", linkOf("i.sft"), 4)}
		for _, name := range []string{"a-present.sft", "b-listed.sft", "c-clash.sft", "d-mirror.sft", "e-new.sft", "f-gated.sft", "g-silent.sft"} {
			nodes = append(nodes, loader(name, linkOf(name), 0))
		}
		p := describe(t, s, preview.Listed{}, nodes...)

		var got []string
		for _, m := range p.Models {
			got = append(got, strings.TrimSpace(fmt.Sprintln(m.Name, m.State, m.Size, m.Optional, m.Gated, m.Conflict, m.Problem)))
		}
		want := []string{ // name, state, size, optional, gated, conflict, problem
			"a-present.sft present 100 false false false",
			"b-listed.sft listed 100 false false false",
			"c-clash.sft listed 100 false false true",
			"d-mirror.sft listed 100 false false false",
			"e-new.sft download 100 false false false",
			"f-gated.sft download 0 false true false",
			"g-silent.sft download 0 false false false the download source is not responding",
			"h-unlinked.sft no_link 0 false false false",
			"i-bypassed.sft download 100 true false false",
		}
		if !slices.Equal(got, want) {
			t.Errorf("models:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		if p.Download != 100 || p.UnknownSizes != 2 {
			t.Errorf("download = %d bytes and %d unknown, want 100 and 2", p.Download, p.UnknownSizes)
		}
		licences := []preview.Licence{
			{Licence: licence, Models: []string{"a-present.sft", "c-clash.sft", "d-mirror.sft", "e-new.sft"}},
			{Models: []string{"b-listed.sft", "f-gated.sft", "g-silent.sft", "h-unlinked.sft"}},
		}
		if !reflect.DeepEqual(p.Licences, licences) {
			t.Errorf("licences = %+v, want %+v", p.Licences, licences)
		}
	})
}

func TestVersionNodesAndPaidServices(t *testing.T) {
	gpus := gateway.Installed{Version: "0.29.0", Nodes: map[string]bool{"SaveVideo": false, "Kling": true}}
	save, builtIn := node("SaveVideo", ""), node("Future", `,"properties":{"cnr_id":"comfy-core","ver":"0.40.1"}`)
	for name, c := range map[string]struct {
		installed gateway.Installed
		minimum   string
		node      string
		want      string // version, nodes checked, missing nodes, paid
	}{
		"runs":              {gpus, "0.8.0", save, "{0.8.0  0.29.0 false} true [] false"},
		"listed as newer":   {gpus, "0.32.0", save, "{0.32.0  0.29.0 true} true [] false"},
		"new built-in node": {gpus, "", builtIn, "{ 0.40.1 0.29.0 true} true [Future] false"},
		"node of a pack":    {gpus, "", node("Grain", ""), "{  0.29.0 false} true [Grain] false"},
		"paid service":      {gpus, "", node("Kling", ""), "{  0.29.0 false} true [] true"},
		"bypassed":          {gpus, "", node("Kling", `,"mode":4`), "{  0.29.0 false} true [] false"},
		"no GPU yet":        {gateway.Installed{}, "0.32.0", builtIn, "{0.32.0 0.40.1  false} false [] false"},
	} {
		p := describe(t, service(t, c.installed), preview.Listed{MinVersion: c.minimum}, c.node)
		if got := strings.TrimSpace(fmt.Sprintln(p.ComfyUI, p.NodesChecked, p.MissingNodes, p.Paid)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMediaOfNodePacks(t *testing.T) {
	p := describe(t, service(t, gateway.Installed{}), preview.Listed{},
		node("VHS_LoadVideo", ""), node("LoadImage", ""), node("LoadImage", ""), node("LoadAudio", `,"mode":4`),
		node("WanVideoTextEncode", ""), node("PreviewImage", ""), node("VHS_VideoCombine", ""))
	if want := (preview.Media{Makes: []string{"video"}, Prompt: true, Files: map[string]int{"video": 1, "image": 2}}); !reflect.DeepEqual(p.Media, want) {
		t.Errorf("got %+v, want %+v", p.Media, want)
	}
}

func TestANonCommercialLicenceIsFlaggedBeforeTheDownload(t *testing.T) {
	p := describe(t, service(t, gateway.Installed{}), preview.Listed{}, loader("turbo.sft", linkOf("turbo.sft"), 0))
	if len(p.Licences) != 1 || !p.Licences[0].Restricted {
		t.Errorf("licences = %+v, want one that is restricted", p.Licences)
	}
}

var licence = catalogue.Licence{Name: "apache-2.0", Link: repository}

// source is a workshop whose hub answers according to the model's name.
type source preview.Workshop

func (s source) Workshop(context.Context) (preview.Workshop, error) { return preview.Workshop(s), nil }

func (source) Inspect(ctx context.Context, id catalogue.ID, link string, _ bool) (string, catalogue.Facts, error) {
	switch id.Name {
	case "f-gated.sft":
		return link, catalogue.Facts{Licence: catalogue.Licence{Name: "other", Link: "javascript:alert(1)"}}, catalogue.Gated
	case "turbo.sft":
		return link, catalogue.Facts{Licence: catalogue.Licence{Name: "sai-nc-community", Link: repository}}, nil
	case "g-silent.sft":
		<-ctx.Done()
		return link, catalogue.Facts{}, catalogue.NoAnswer
	}
	return link, catalogue.Facts{Size: 100, SHA256: cluster.Ref(strings.Repeat("1", 64)), Licence: licence}, nil
}

func TestFP8IsOnlyFlaggedForAMac(t *testing.T) {
	for _, c := range []struct {
		model     string
		mode      int
		mac, want bool
	}{
		{"ltx-2-19b-dev-fp8.sft", 0, true, true},
		{"umt5_E4M3FN.sft", 0, true, true},
		{"ltx-2-19b-dev-fp8.sft", 0, false, false},
		{"bypassed-fp8.sft", 4, true, false},
		{"turbo_bf16.sft", 0, true, false},
	} {
		s := &preview.Service{Source: source{Library: &catalogue.Table{}, MacGPU: c.mac}}
		if p := describe(t, s, preview.Listed{}, loader(c.model, "", c.mode)); p.FP8OnMac != c.want {
			t.Errorf("%+v: got %t", c, p.FP8OnMac)
		}
	}
}
