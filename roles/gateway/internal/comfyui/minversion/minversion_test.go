package minversion_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/minversion"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const builtIn = `{"nodes":[{"type":"Unlisted","properties":{"cnr_id":"comfy-core"}}]}`

func officialFiles() map[string]string {
	return map[string]string{
		"index.json": `[{"templates":[{"name":"old","minComfyUIVersion":"0.9.0"},{"name":"same","minComfyUIVersion":"0.29.0"},{"name":"none"},
			{"name":"newest","minComfyUIVersion":"0.100.0"},{"name":"new","minComfyUIVersion":"0.32.0"},{"name":"odd","minComfyUIVersion":"9\"}"}]}]`,
		"old.json":    `{"nodes":[{"type":"FromAPack"}]}`,
		"newest.json": `{"nodes":[{"type":"Guider"},{"type":"Mesh"}]}`,
		"new.json": `{"nodes":[{"type":"inner"},{"type":"Known"},{"type":"Renamed"},{"type":"FromAPack"},{"type":"MarkdownNote"},{"type":"Muted","mode":2},
			{"type":"Custom","properties":{"cnr_id":"pack"}}],"definitions":{"subgraphs":[{"id":"inner","nodes":[{"type":"Guider"}]}]}}`,
	}
}

func checker(t *testing.T, version string, official map[string]string) *minversion.Checker {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(`{"Known":{"input":{},"output":[]}}`))
	if err != nil {
		t.Fatal(err)
	}
	doc := &inventory.Description{Info: info, Capabilities: &inventory.Capabilities{}}
	doc.SystemStats = json.RawMessage(`{"system":{"comfyui_version":"` + version + `"}}`)
	workshop := &templates.Set{ByName: map[string]*templates.Template{
		"fine.json":     {Data: []byte(`{"nodes":[{"type":"Known","properties":{"cnr_id":"comfy-core","ver":"0.45.0"}},{"type":"FromAPack"}]}`)},
		"declared.json": {Data: []byte(`{"nodes":[],"extra":{"minComfyUIVersion":"0.40.0"}}`)},
		"copy.json":     {Data: []byte(`{"nodes":[{"type":"Guider"},{"type":"Mesh"}]}`)},
		"built_in.json": {Data: []byte(builtIn)},
	}}
	f := fixed{official, workshop, doc}
	return &minversion.Checker{Official: f, Workshop: f, ComfyUI: f}
}

type fixed struct {
	official map[string]string
	workshop *templates.Set
	doc      *inventory.Description
}

func (f fixed) Read(name string) ([]byte, bool, error) {
	return []byte(f.official[name]), f.official[name] != "", nil
}
func (f fixed) Now() *templates.Set         { return f.workshop }
func (f fixed) Doc() *inventory.Description { return f.doc }
func (fixed) Replaced(class string) bool    { return class == "Renamed" }

func TestReportListsWhatNeedsANewerComfyUI(t *testing.T) {
	official := map[string]string{}
	c := checker(t, "0.29.0", official)
	want := minversion.Report{Version: "0.29.0", Templates: map[string]string{"declared": "0.40.0", "built_in": ""}, Nodes: map[string]string{}}
	if d := cmp.Diff(want, c.Report()); d != "" {
		t.Errorf("before the official templates arrived: %s", d)
	}
	for name, content := range officialFiles() {
		official[name] = content
	}
	want.Templates = map[string]string{"new": "0.32.0", "newest": "0.100.0", "declared": "0.40.0", "copy": "0.100.0", "built_in": ""}
	want.Nodes = map[string]string{"Guider": "0.32.0", "Mesh": "0.100.0"}
	if d := cmp.Diff(want, c.Report()); d != "" {
		t.Error(d)
	}
	if got := checker(t, "sketch-0.1", official).Report(); len(got.Templates)+len(got.Nodes) > 0 {
		t.Errorf("without a release number: %+v", got)
	}
}

func TestARefusalNamesTheVersion(t *testing.T) {
	c := checker(t, "0.29.0", officialFiles())
	request := &comfy.PromptRequest{ExtraData: json.RawMessage(`{"extra_pnginfo":{"workflow":` + builtIn + `}}`)}
	for class, want := range map[string]string{
		"Guider":    "Node 'Guider' not found. It needs ComfyUI 0.32.0 or later, and this workshop runs 0.29.0.",
		"Unlisted":  "It needs a newer version of ComfyUI",
		"FromAPack": "The custom node may not be installed.",
	} {
		refusal := comfy.UnknownClass("7", class, "")
		c.Explain(refusal, request)
		info := string(refusal.Detail.ExtraInfo)
		if !strings.Contains(refusal.Detail.Message, want) || !strings.Contains(info, `"node_id":"7"`) || strings.Contains(info, "needs_newer_comfyui") == (class == "FromAPack") {
			t.Errorf("%s: got %+v, %s", class, refusal.Detail.Message, info)
		}
	}
}

func TestTitlesPutTheMostMissedTemplatesFirst(t *testing.T) {
	c := checker(t, "0.29.0", map[string]string{"index.json": `[
		{"templates":[{"name":"paid","title":"Paid","minComfyUIVersion":"0.30.0","usage":900,"openSource":false},
			{"name":"rare","minComfyUIVersion":"0.31.0","usage":1,"openSource":true},
			{"name":"old","title":"Old","minComfyUIVersion":"0.9.0","usage":999,"openSource":true},
			{"name":"popular","title":"Popular","minComfyUIVersion":"0.32.0","usage":50,"openSource":true}]},
		{"templates":[{"name":"popular","title":"Popular","minComfyUIVersion":"0.32.0","usage":50,"openSource":true}]}]`})
	for upTo, want := range map[string][]string{
		"":       {"Built in", "Declared", "Popular", "rare", "Paid"},
		"0.31.0": {"Built in", "rare", "Paid"},
	} {
		if d := cmp.Diff(want, c.Titles(upTo, templates.DefaultTitle)); d != "" {
			t.Errorf("up to %q: %s", upTo, d)
		}
	}
}
