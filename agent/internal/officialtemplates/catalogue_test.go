package officialtemplates

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// newCatalogue returns a Catalogue that contacts no hub, for a workshop whose GPUs have the given models.
func newCatalogue(t *testing.T, wheel wheels.Wheel, models map[string][]string) *Catalogue {
	t.Setenv("PATH", "") // without pip, nothing is downloaded from a real package index
	return &Catalogue{Wheel: wheel, Source: wheels.Source{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, Preview: &preview.Service{Source: installedModels(models)}}
}

type installedModels map[string][]string

func (m installedModels) Workshop(context.Context) (preview.Workshop, error) {
	return preview.Workshop{Installed: gateway.Installed{Models: m}, Library: &catalogue.Table{}}, nil
}

func (installedModels) Inspect(_ context.Context, _ catalogue.ID, link string, _ bool) (string, catalogue.Facts, error) {
	return link, catalogue.Facts{}, nil
}

func suggested(l Listing) (names []string) {
	for _, e := range l.Templates {
		if e.Suggested {
			names = append(names, e.Name)
		}
	}
	return names
}

func TestFailedDownloadCanBeRetried(t *testing.T) {
	loads := func(model string) string {
		return `{"nodes":[{"id":1,"type":"VAELoader","widgets_values":["` + model + `"]}]}`
	}
	files := map[string]string{}
	for name, content := range map[string]string{
		"index": `[{"templates":[{"name":"has"},{"name":"lacks"},{"name":"paid","openSource":false},{"name":"absent"},{"name":"corrupt"},7]}]`,
		"has":   loads("a.sft"), "lacks": loads("b.sft"), "paid": loads("a.sft"), "corrupt": "{",
	} {
		files["official/templates/"+name+".json"] = content
	}
	published := &packageIndex{files: map[string][]byte{}}
	wheel := published.publish(t, "official", "1", files)
	archive := published.files[wheel.Name()]
	var downloads atomic.Int32
	packages := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasSuffix(r.URL.Path, ".whl"):
			_, _ = fmt.Fprintf(w, `<a href="%s">`, wheel.Name())
		case downloads.Add(1) == 1:
			_, _ = w.Write(archive[1:])
		default:
			_, _ = w.Write(archive)
		}
	}))
	defer packages.Close()
	c := newCatalogue(t, wheel, map[string][]string{"vae": {"a.sft"}})
	c.Source.Index = packages.URL

	if _, err := c.List(t.Context()); cluster.CodeOf(err) != cluster.Unavailable {
		t.Fatalf("a corrupt download gave %v", err)
	}
	l, err := c.List(t.Context())
	if err != nil || len(l.Templates) != 3 || l.Skipped != 3 || !slices.Equal(suggested(l), []string{"has"}) {
		t.Fatalf("the retry gave %+v, %v", l, err)
	}
	if _, err := c.Describe(t.Context(), "index"); cluster.CodeOf(err) != cluster.NotFound || downloads.Load() != 2 {
		t.Errorf("an unlisted name gave %v, after %d downloads", err, downloads.Load())
	}
}

func TestPreviewsAgreeWithTheRealIndex(t *testing.T) {
	dir, wheel := cmp.Or(os.Getenv("COMFYUME_WHEEL_DIR"), "../../../bin/wheels"), wheels.TemplateWorkflows()
	if _, err := os.Stat(filepath.Join(dir, wheel.Name())); err != nil {
		t.Skipf("run make to download %s", wheel.Name())
	}
	c := newCatalogue(t, wheel, map[string][]string{ // the files of the LTX-2 text-to-video templates
		"checkpoints":           {"ltx-2-19b-dev-fp8.safetensors", "ltx-2-19b-distilled.safetensors"},
		"latent_upscale_models": {"ltx-2-spatial-upscaler-x2-1.0.safetensors"},
		"loras":                 {"ltx-2-19b-distilled-lora-384.safetensors"},
		"text_encoders":         {"gemma_3_12B_it_fp4_mixed.safetensors"},
	})
	c.Source.Search = []string{dir}
	l, err := c.List(t.Context())
	if err != nil || l.Skipped != 0 || l.Templates[0].Kind != "video" {
		t.Fatalf("%d skipped, %v", l.Skipped, err)
	}
	if got := suggested(l); !slices.Contains(got, "video_ltx2_i2v_distilled") || !slices.Contains(got, "video_ltx2_i2v") || slices.Contains(got, "video_ltx2_3_i2v") {
		t.Errorf("suggested: %v", got)
	}

	if l.ForReferences != referencesName {
		t.Errorf("for references, it suggests %q", l.ForReferences)
	}
	checkReferences(t, c.index)
	for _, e := range l.Templates {
		usesH3 := !e.Paid && slices.ContainsFunc(e.Families, func(family string) bool { return strings.Contains(family, "H3") })
		if usesH3 && !e.NotInEU || e.NotInEU && (e.Paid || strings.Contains(e.Name, "ltx")) {
			t.Errorf("%s: NotInEU is %t", e.Name, e.NotInEU)
		}
	}
	if l.Starter != "sdxlturbo_example" {
		t.Errorf("the starter is %q; check that it runs, and update Getting started", l.Starter)
	}

	var groups []struct{ Templates []indexed }
	raw, _, err := c.index.files.Read("index.json")
	if err := cmp.Or(err, json.Unmarshal(raw, &groups)); err != nil {
		t.Fatal(err)
	}
	compared := map[string]int{}
	for _, group := range groups {
		for i, listed := range group.Templates {
			if testing.Short() && i%10 > 0 {
				continue
			}
			choice, err := c.Describe(t.Context(), listed.Name)
			if err != nil {
				t.Fatalf("%s: %v", listed.Name, err)
			}
			listed.compare(t, choice, compared)
			if _, found := saved.RemoveKeys(choice.Workflow, nil); found {
				t.Errorf("%s would be added without one of its texts", listed.Name)
			}
		}
	}
	if t.Log(compared); len(compared) != 4 {
		t.Error("the index no longer lists results, inputs or tags")
	}
}

// checkReferences expects the derived template to load the workshop's own Klein models, each with a link.
func checkReferences(t *testing.T, x *index) {
	for edition, encoder := range map[string]string{"4b": "4b", "4b-fp8": "4b", "base-4b": "4b", "9b-fp8": "8b_fp8mixed", "base-9b-fp8": "8b_fp8mixed"} {
		installed := map[string][]string{
			"diffusion_models": {"flux-2-klein-" + edition + ".safetensors"}, "text_encoders": {"qwen_3_" + encoder + ".safetensors"}, "vae": {"flux2-vae.safetensors"},
		}
		c := newCatalogue(t, wheels.Wheel{}, installed)
		c.index = x
		choice, err := c.Describe(t.Context(), referencesName)
		if err != nil {
			t.Fatal(err)
		}
		set, err := templates.Single(choice.Workflow)
		if err != nil {
			t.Fatal(err)
		}
		loaded := map[string][]string{}
		set.Loads(func(_ string, m templates.Model, link string) {
			if strings.HasSuffix(link, "/"+m.Name) {
				loaded[m.Folder] = append(loaded[m.Folder], m.Name)
			}
		})
		if fmt.Sprint(loaded) != fmt.Sprint(installed) {
			t.Errorf("with %v, it loads %v", installed, loaded)
		}
	}
}

// indexed holds what the index says about a template's inputs and results.
type indexed struct {
	Name string
	Tags []string
	IO   struct{ Inputs, Outputs []indexedNode }
}

type indexedNode struct {
	NodeID    float64
	MediaType string
}

func (listed indexed) compare(t *testing.T, choice Choice, compared map[string]int) {
	t.Helper()
	p := choice.Preview
	check := func(what string, agrees bool) {
		compared[what]++
		if agrees == slices.Contains([]string{
			"inputs of api_runway_aleph2_video_edit", // the index omits one of its two images
			"inputs of api_typesafe_jev_decision",    // the index omits three of its six images
			"inputs of api_gemini_decision",          // likewise
			"inputs of breeze_tts2_tts",              // the index omits its recording
			"prompt of image_lotus_depth_v1_1",       // tagged Text to Image, but it has no prompt
			"prompt of api_meshy_text_to_model",      // its sample prompt is too short to be recognised
		}, what+" of "+listed.Name) {
			t.Errorf("%s of %s: agrees = %t; preview %+v, index %+v", what, listed.Name, agrees, p.Media, listed)
		}
	}
	check("any result", len(p.Makes) > 0)
	if outputs := listed.IO.Outputs; len(outputs) > 0 {
		check("results", !slices.ContainsFunc(outputs, func(n indexedNode) bool { return !slices.Contains(p.Makes, n.MediaType) }))
	}
	if slices.ContainsFunc(listed.Tags, func(tag string) bool { return strings.HasPrefix(tag, "Text to ") }) {
		check("prompt", p.Prompt)
	}
	if len(listed.IO.Inputs) == 0 {
		return
	}
	type node struct{ ID, Mode float64 }
	var workflow struct{ Nodes []node }
	if err := json.Unmarshal(choice.Workflow, &workflow); err != nil {
		t.Fatal(err)
	}
	// The index also lists bypassed and muted nodes, sometimes instead of their enabled twins.
	all, enabled := map[string]int{}, map[string]int{}
	for _, input := range listed.IO.Inputs {
		all[input.MediaType]++
		if !slices.ContainsFunc(workflow.Nodes, func(n node) bool { return n.ID == input.NodeID && n.Mode != 0 }) {
			enabled[input.MediaType]++
		}
	}
	check("inputs", maps.Equal(all, p.Files) || maps.Equal(enabled, p.Files))
}
