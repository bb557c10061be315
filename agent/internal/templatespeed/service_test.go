package templatespeed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ahelme/comfyume/agent/internal/officialtemplates"
	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// twoBranches returns a workflow with a base model and a bypassed distilled one, after replacing pairs of strings.
func twoBranches(t *testing.T, replacements ...string) []byte {
	t.Helper()
	raw, err := os.ReadFile("testdata/two_branches.json")
	if err != nil {
		t.Fatal(err)
	}
	return []byte(strings.NewReplacer(replacements...).Replace(string(raw)))
}

// offline returns a service that can't download the catalogue, and counts its attempts.
func offline(all []Template, timings ...operations.Timing) (*Service, *int) {
	w := &offlineWorkshop{all: all, timings: timings}
	return &Service{Workshop: w, Official: w}, &w.attempts
}

type offlineWorkshop struct {
	all      []Template
	timings  []operations.Timing
	attempts int
}

func (w *offlineWorkshop) Templates() ([]Template, []operations.Timing) { return w.all, w.timings }

func (w *offlineWorkshop) Loading(context.Context, func(string) bool) ([]officialtemplates.Workflow, error) {
	w.attempts++
	return nil, errors.New("offline")
}

func TestBypassedDistilledBranchIsOffered(t *testing.T) {
	s, attempts := offline(nil)
	got := s.Describe(t.Context(), twoBranches(t))
	if got.Steps != 20 || got.Passes != 40 || got.Faster == nil || got.Faster.Source != InWorkflow || got.Faster.Passes != 4 {
		t.Fatalf("got %+v", got)
	}
	if fast := s.Describe(t.Context(), got.Faster.Workflow); fast != (Speed{Steps: 4, Passes: 4}) || *attempts > 0 {
		t.Errorf("the copy is %+v, after %d downloads", fast, *attempts)
	}
	set, err := templates.Single(got.Faster.Workflow)
	if err != nil {
		t.Fatal(err)
	}
	var models []string
	set.Loads(func(_ string, m templates.Model, _ string) { models = append(models, m.Name) })
	if !slices.Equal(models, []string{"harbour-4b-fp8.safetensors"}) {
		t.Errorf("the copy requires %v", models)
	}
}

func TestOnlyTheSameTaskAndModelIsOffered(t *testing.T) {
	for name, change := range map[string][]string{
		"another size":     {"harbour-4b", "harbour-9b"},
		"another family":   {"harbour-4b", "meadow-4b"},
		"the same weights": {"harbour-4b-fp8", "harbour-base-4b-bf16"},
		"another result":   {`7,"type":"SaveImage"`, `7,"type":"SaveVideo"`},
		"an input image":   {`12,"type":"CLIPTextEncode"`, `12,"type":"LoadImage"`},
		"still guided":     {`4,1,"euler"`, `4,2,"euler"`},
		"hardly faster":    {`4,1,"euler"`, `21,1,"euler"`},
		"an app's form":    {`"version"`, `"extra":{"linearData":{}},"version"`},
	} {
		s, _ := offline(nil)
		if got := s.Describe(t.Context(), twoBranches(t, change...)); got != (Speed{Steps: 20, Passes: 40}) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestListPrefersAddedTemplatesAndShowsCurrentTimings(t *testing.T) {
	slow, other := twoBranches(t), twoBranches(t, "base-4b", "base-9b")
	fast, _ := profileOf(slow).fasterVariant(slow)
	s, attempts := offline([]Template{
		{Name: "slow", Version: "2", Workflow: slow},
		{Name: "fast", Title: "Fast", Version: "2", Workflow: fast},
		{Name: "hidden", Hidden: true, Workflow: slow},
		{Name: "other", Workflow: other},
		{Name: "another", Workflow: other},
		{Name: "blank", Workflow: []byte(`{"nodes":[]}`)},
	},
		operations.Timing{Template: "slow", Version: "2", Device: "L40S", Millis: 60_000, Phases: jobs.Phases{Loading: 43_000, Sampling: 17_000}},
		operations.Timing{Template: "fast", Version: "1", Device: "L40S", Millis: 1000, Phases: jobs.Phases{Sampling: 1000}},
	)
	want := []Speed{
		{Name: "slow", Steps: 20, Passes: 40, WarmMillis: 17_000, GPU: "L40S", Faster: &Counterpart{Source: InWorkshop, Name: "fast", Title: "Fast", Passes: 4}},
		{Name: "fast", Steps: 4, Passes: 4},
		{Name: "hidden", Steps: 20, Passes: 40},
		{Name: "other", Steps: 20, Passes: 40},
		{Name: "another", Steps: 20, Passes: 40},
		{Name: "blank"},
	}
	if got := s.List(t.Context()).Templates; !reflect.DeepEqual(got, want) || *attempts != 1 {
		t.Errorf("after %d downloads, got %+v", *attempts, got)
	}
}

func TestDamagedWorkflowsGiveConsistentAnswers(t *testing.T) {
	s, _ := offline(nil)
	original := twoBranches(t)
	values := regexp.MustCompile(`-?\b\d+\b|"\w+"`).FindAllIndex(original, -1)
	rapid.Check(t, func(t *rapid.T) {
		raw := original
		edits := rapid.MapOfN(rapid.IntRange(0, len(values)-1), rapid.SampledFrom([]string{"0", "4", "13", "-20", "1e99", "null", "false", "[]", `"fast"`, `"KSampler"`}), 1, 4).Draw(t, "edits")
		for _, i := range slices.Backward(slices.Sorted(maps.Keys(edits))) {
			raw = slices.Concat(raw[:values[i][0]], []byte(edits[i]), raw[values[i][1]:])
		}
		before := bytes.Clone(raw)
		got := s.Describe(t.Context(), raw)
		if got.Steps < 0 || got.Passes != 0 && (got.Passes < got.Steps || got.Passes > 2*got.Steps) || !bytes.Equal(raw, before) {
			t.Fatalf("got %+v", got)
		}
		if f := got.Faster; f != nil && (!json.Valid(f.Workflow) || profileOf(f.Workflow).Passes != f.Passes || 2*f.Passes > got.Passes) {
			t.Fatalf("%d passes, but the offer of %d is %s", got.Passes, f.Passes, f.Workflow)
		}
	})
}

type withoutGPUs struct{ preview.Source }

func (withoutGPUs) Workshop(context.Context) (preview.Workshop, error) {
	return preview.Workshop{}, nil
}

func TestOfficialCatalogue(t *testing.T) {
	dir, wheel := cmp.Or(os.Getenv("COMFYUME_WHEEL_DIR"), "../../../bin/wheels"), wheels.TemplateWorkflows()
	if _, err := os.Stat(filepath.Join(dir, wheel.Name())); err != nil {
		t.Skipf("run make to download %s", wheel.Name())
	}
	c := &officialtemplates.Catalogue{Wheel: wheel, Source: wheels.Source{Dir: t.TempDir(), Search: []string{dir}, Logger: slog.New(slog.DiscardHandler)}}
	c.Preview = &preview.Service{Source: withoutGPUs{}}
	all, err := c.Loading(t.Context(), func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	s, _ := offline(nil)
	s.Official = c
	want := map[string]string{ // steps, passes and the counterpart
		"video_ltx2_t2v":                       "23 43 video_ltx2_t2v_distilled 11",
		"video_ltx2_i2v":                       "23 43 video_ltx2_i2v_distilled 11",
		"video_ltx2_t2v_distilled":             "11 11",
		"video_ltx2_canny_to_video":            "23 43 itself 11",
		"video_wan2_2_14B_t2v":                 "20 40 itself 4",
		"video_wan2_2_5B_ti2v":                 "20 40",
		"video_wan_animate2":                   "0 0",
		"image_flux2_klein_text_to_image":      "20 40 itself 4",
		"image_flux2_text_to_image_9b":         "20 40",
		"image_flux2_klein_image_edit_9b_base": "20 40 image_flux2_klein_image_edit_9b_distilled 4",
		"image_z_image_int8":                   "25 50 image_z_image_turbo_int8 8",
		"flux_redux_model_example":             "20 20",
		"sdxl_refiner_prompt_example":          "25 50",
		"image_omnigen2_t2i":                   "20 0",
	}
	for _, official := range all {
		expected, listed := want[official.Name]
		if delete(want, official.Name); !listed && (testing.Short() || race.Enabled) {
			continue
		}
		speed := s.Describe(t.Context(), official.Data)
		got := fmt.Sprint(speed.Steps, speed.Passes)
		if f := speed.Faster; f != nil {
			got += fmt.Sprint(" ", cmp.Or(f.Name, "itself"), " ", f.Passes)
			// The catalogue's own tags are independent of how counterparts are matched.
			i := slices.IndexFunc(all, func(w officialtemplates.Workflow) bool { return w.Name == f.Name })
			differsOnlyInPrompt := official.Name == "image_qwen_image_2_1_background_removal" // from an image edit
			if i >= 0 && !differsOnlyInPrompt && !slices.ContainsFunc(all[i].Tags, func(tag string) bool {
				return !slices.Contains([]string{"Image", "Video", "Audio", "Int8"}, tag) && slices.Contains(official.Tags, tag)
			}) {
				t.Errorf("%s %v is offered %s %v", official.Name, official.Tags, f.Name, all[i].Tags)
			}
		}
		if listed && got != expected {
			t.Errorf("%s: got %q, want %q", official.Name, got, expected)
		}
	}
	baseOnly := twoBranches(t, "harbour-base-4b-fp8", "flux-2-klein-base-4b", "CheckpointLoaderSimple", "UNETLoader")
	if f := s.Describe(t.Context(), baseOnly).Faster; f == nil || f.Source != InCatalogueCopy || f.Name != "image_flux2_klein_text_to_image" || profileOf(f.Workflow).Passes != 4 {
		t.Error("the bypassed branch of the official Klein template isn't offered")
	}
	if len(want) > 0 {
		t.Errorf("no longer in the catalogue: %v", want)
	}
}
