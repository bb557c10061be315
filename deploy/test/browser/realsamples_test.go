//go:build real

package browser_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// reviewScript returns the template's texts that the prompt replaces or the dialog shows.
const reviewScript = `(async (file) => {
	const load = (name) => import(performance.getEntriesByType("resource").find((e) => e.name.endsWith(name)).name),
		[{ formModel }, { planTake, unreviewedTexts }] = await Promise.all(["/form-model.js", "/take-plan.js"].map(load)),
		response = await (await fetch("new?template=" + file)).json();
	if (response.declined) return JSON.stringify({ declined: true });
	if (response.error) throw new Error(file + ": " + response.error.message);
	const form = formModel({ source: { template: file }, response, entry: {} }),
		plan = planTake(form, { overrides: {}, film: { ratio: 1, fps: 24 }, prompt: "A harbour" });
	return JSON.stringify({
		replaced: plan.promptField?.value,
		shown: unreviewedTexts(form, plan, {}).map(({ value }) => value),
		negative: form.settings.filter(({ role }) => role === "negative_prompt").map(({ value }) => value),
	});
})(%q)`

// textsToBuy returns the sentences that reach a workflow's paid nodes, apart from system prompts, or nil if it has no such node.
func textsToBuy(flow []byte, info *workflow.ObjectInfo) (texts []string) {
	if single := saved.WithOneStoryboard(flow, info); single != nil {
		flow = single
	}
	nodes, _ := saved.Prompt(flow, info) // The package also has indexes.
	var ids []string
	for id, n := range nodes {
		if class, known := info.Class(n.Class); known && class.APINode {
			ids, texts = append(ids, id), []string{}
		}
	}
	for i := 0; i < len(ids); i++ {
		class, _ := info.Class(nodes[ids[i]].Class)
		for name, raw := range nodes[ids[i]].Inputs {
			text, _ := rawjson.Text(raw)
			if link, _ := rawjson.ParseArray(raw); len(link) == 2 && !slices.Contains(ids, rawjson.Scalar(link[0])) {
				ids = append(ids, rawjson.Scalar(link[0]))
			} else if spec, _ := class.Input(name); !strings.Contains(spec.Type, "COMBO") && !strings.HasSuffix(name, "system_prompt") && len(strings.Fields(text)) > 3 {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

func TestRealPaidTemplatesShowEveryText(t *testing.T) {
	comfyUI, flows := e2e.StartComfyUI(t, t.TempDir()), map[string][]byte{}
	var raw json.RawMessage
	comfyUI.JSON(t, "GET", "/object_info", nil, &raw)
	info, err := workflow.ParseObjectInfo(raw)
	requireOK(t, err)
	archive, err := zip.OpenReader(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheels.TemplateWorkflows().Name()))
	requireOK(t, err)
	defer func() { _ = archive.Close() }() // It is only read.
	for _, f := range archive.File {
		if flow, _ := fs.ReadFile(archive, f.Name); textsToBuy(flow, info) != nil {
			flows[path.Base(f.Name)] = flow
		}
	}
	// There are more than one templates folder may hold.
	for files := range slices.Chunk(slices.Sorted(maps.Keys(flows)), 300) {
		t.Run("from "+files[0], func(t *testing.T) {
			dir, texts := t.TempDir(), map[string][]string{}
			for _, file := range files {
				texts[file] = textsToBuy(flows[file], info)
				requireOK(t, os.WriteFile(filepath.Join(dir, file), flows[file], 0o600))
			}
			checkTextsAreShown(t, comfyUI, dir, texts)
		})
	}
}

func checkTextsAreShown(t *testing.T, comfyUI *e2e.Client, dir string, texts map[string][]string) {
	a := start(t, usual, "--templates", dir, "--comfyui-url", comfyUI.Base)
	waitForNode(t, a.Client("user001"), "KlingVideoNode")
	p := deskPage(t, a, "film")
	waitForBar(p)
	offered, asking := 0, 0
	for file, want := range texts {
		var form struct {
			Declined        bool
			Replaced        string
			Shown, Negative []string
		}
		requireOK(t, json.Unmarshal([]byte(p.Text(fmt.Sprintf(reviewScript, file))), &form))
		if form.Declined {
			continue
		}
		offered, asking = offered+1, asking+min(1, len(form.Shown))
		for _, text := range want {
			if text != form.Replaced && !slices.Contains(form.Shown, text) && !slices.Contains(form.Negative, text) {
				t.Errorf("%s would buy %.80q unseen", file, text)
			}
		}
	}
	fmt.Printf("samples paid=%d offered=%d asking=%d\n", len(texts), offered, asking)
	if asking == 0 || asking == offered {
		t.Error("only some of the templates should ask")
	}
}
