//go:build real

package browser_test

import (
	"archive/zip"
	"cmp"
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
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// With real node definitions, the official video templates get their prompt and file fields. Each
// frontend shows the fields of a sample in App Mode, and sends the same prompt with and without the form.
func TestRealTemplateForms(t *testing.T) {
	browser.Require(t)
	comfyUI, dir := e2e.ComfyUIURL(t), t.TempDir()
	var definitions json.RawMessage
	(&e2e.Client{Base: comfyUI}).JSON(t, "GET", "/object_info", nil, &definitions)
	info, err := workflow.ParseObjectInfo(definitions)
	if err != nil {
		t.Fatal(err)
	}
	official := localVideoTemplates(t)
	countFormFields(t, official, info)

	sample := map[string][]byte{"video_ltx2_i2v_distilled": official["video_ltx2_i2v_distilled"]}
	for _, file := range ownTemplateFiles(t) {
		if sample[strings.TrimSuffix(filepath.Base(file), ".json")], err = os.ReadFile(file); err != nil {
			t.Fatal(err)
		}
	}
	for name, raw := range sample {
		if err := os.WriteFile(filepath.Join(dir, name+".json"), raw, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			a := start(t, version, "--templates", dir, "--comfyui-url", comfyUI)
			e2e.Until(t, 5*time.Minute, "the gateway has ComfyUI's node definitions", func() bool {
				return strings.Contains(userdata(t, a.Client("user001"), "video_ltx2_i2v_distilled"), `"Start image"`)
			})
			p := visit(t, a, "user001", "prefix", version, nil)
			p.Screen(1280, 1200, true)
			for _, name := range slices.Backward(slices.Sorted(maps.Keys(sample))) {
				checkServedForm(t, p, version, name, sample[name], userdata(t, a.Client("user001"), name), info)
			}
		})
	}
}

func checkServedForm(t *testing.T, p *browser.Page, version, name string, raw []byte, served string, info *workflow.ObjectInfo) {
	t.Helper()
	original, form := derivedForm(t, raw, info)
	prompt := func(workflowJSON string) string {
		return p.Text(fmt.Sprintf(`window.app.loadGraphData(%s).then(() => window.app.graphToPrompt()).then((p) => JSON.stringify(p.output))`, workflowJSON))
	}
	if before, after := prompt(string(original)), prompt(served); before != after {
		t.Errorf("%s sends\n%s\nwith its form, and\n%s\nwithout it", name, after, before)
	}
	var labels []string
	for _, f := range form.Fields {
		labels = append(labels, f.Label)
	}
	for _, want := range []string{"Prompt", "Width", "Height", "Seed"} {
		if !slices.Contains(labels, want) {
			t.Errorf("%s has no %s among %q", name, want, labels)
		}
	}
	if version == frontends[0] {
		return // it has no App Mode
	}
	const toggle = `window.app.extensionManager.command.execute("Comfy.ToggleLinear").then(() => "")`
	p.Text(toggle)
	e2e.Until(t, 2*time.Minute, fmt.Sprintf("App Mode shows %q for %s", labels, name), func() bool {
		shown := p.Read(`[...document.querySelectorAll('[data-testid="builder-widget-label"]')].map((label) => label.textContent.trim()).join()`)
		return strings.EqualFold(shown, strings.Join(labels, ",")) // a dynamic list's widgets keep their names, such as "width"
	})
	e2e.Until(t, 2*time.Minute, "every field of "+name+" has its control", func() bool {
		return p.Read(`String([...document.querySelectorAll("[data-testid=app-mode-widget-item]")].every((item) => item.querySelector("input, textarea, [data-slot=drop-zone-indicator]")))`) == "true"
	})
	p.Text(`String([...document.querySelectorAll("button")].find((b) => b.innerText === "Skip")?.click())`) // the frontend's tour
	keep(p, "form-"+name+"-"+version)
	p.Text(toggle)
}

// derivedForm returns a template without its form, and the form.
func derivedForm(t *testing.T, raw []byte, info *workflow.ObjectInfo) ([]byte, templates.Form) {
	t.Helper()
	set, err := templates.Single(raw)
	if err != nil {
		t.Fatal(err)
	}
	form, err := set.Form(set.Names[0], info)
	if err != nil {
		t.Fatal(err)
	}
	return set.ByName[set.Names[0]].Data, form
}

func countFormFields(t *testing.T, official map[string][]byte, info *workflow.ObjectInfo) {
	t.Helper()
	var noPrompt, lackingFiles []string
	loaders, fileFields := 0, 0
	for name, raw := range official {
		data, form := derivedForm(t, raw, info)
		nodes, err := saved.Prompt(data, info)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(form.Fields, func(f templates.Field) bool { return f.Role == templates.RolePrompt }) {
			noPrompt = append(noPrompt, name)
		}
		for id, n := range nodes {
			if templates.LoadedMedia(n.Class) == "" {
				continue
			}
			loaders++
			if slices.ContainsFunc(form.Fields, func(f templates.Field) bool { return f.Kind.IsFile() && f.Targets[0].Node == id }) {
				fileFields++
			} else {
				lackingFiles = append(lackingFiles, name)
			}
		}
	}
	fmt.Printf("forms templates=%d file_fields=%d/%d lacking_files=%q no_prompt=%q\n", len(official), fileFields, loaders, lackingFiles, noPrompt)
	// Some templates take no prompt, or have a loader that leads to no result.
	if len(official) < 50 || len(noPrompt) > len(official)/6 || len(lackingFiles) > loaders/20 {
		t.Error("too few official templates have their fields")
	}
}

// localVideoTemplates returns the official video templates that use no paid service, by name.
func localVideoTemplates(t *testing.T) map[string][]byte {
	t.Helper()
	return videoTemplates(t, false)
}

// videoTemplates returns the official video templates that do or don't use a paid service, by name.
func videoTemplates(t *testing.T, paid bool) map[string][]byte {
	t.Helper()
	wheel, err := zip.OpenReader(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheels.TemplateWorkflows().Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = wheel.Close() }()
	paths := map[string]string{}
	for _, f := range wheel.File {
		paths[path.Base(f.Name)] = f.Name
	}
	type output struct{ MediaType string }
	var groups []struct {
		Type      string
		Templates []struct {
			Name       string
			OpenSource *bool
			IO         struct{ Outputs []output }
		}
	}
	index, err := fs.ReadFile(wheel, paths["index.json"])
	if err := cmp.Or(err, json.Unmarshal(index, &groups)); err != nil {
		t.Fatal(err)
	}
	out := map[string][]byte{}
	for _, group := range groups {
		for _, listed := range group.Templates {
			isVideo := group.Type == "video" || !paid && slices.Contains(listed.IO.Outputs, output{"video"})
			if !isVideo || paid != (listed.OpenSource != nil && !*listed.OpenSource) {
				continue
			}
			if out[listed.Name], err = fs.ReadFile(wheel, paths[listed.Name+".json"]); err != nil {
				t.Fatal(err)
			}
		}
	}
	return out
}
