//go:build real

package browser_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// With every field that it shows changed, the Film page's prompt for a published workflow is the one that ComfyUI's page
// sends for the same values, and for the workflow that the take keeps.
func TestRealPublishedWorkflows(t *testing.T) {
	dir, comfyUI := os.Getenv("COMFYUME_WORKFLOWS_DIR"), os.Getenv("COMFYUME_WORKFLOWS_COMFYUI")
	if dir == "" || comfyUI == "" {
		t.Skip("optional: needs published workflows in COMFYUME_WORKFLOWS_DIR, and a ComfyUI with their packs at COMFYUME_WORKFLOWS_COMFYUI")
	}
	browser.Require(t)
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no workflows: %v", dir, err)
	}
	all, templateDir := map[string][]byte{}, t.TempDir()
	for _, file := range files {
		// Without their links, nothing is downloaded.
		raw := []byte(strings.NewReplacer(`"url"`, `"unused"`, `"hash"`, `"unused_hash"`, "https://", "").Replace(fileText(t, file)))
		all[strings.TrimSuffix(filepath.Base(file), ".json")] = raw
		lay(t, filepath.Join(templateDir, filepath.Base(file)), raw)
	}
	a := start(t, usual, "--templates", templateDir, "--node-web=*", "--comfyui-url", rewritingProxy(t, comfyUI, withModelsOf(t, all), nil))
	c := a.Client("user001")
	waitForNode(t, c, "KSampler")
	instruct(t, a, "queue", "pause")
	e2e.Until(t, 5*time.Minute, "the packs' scripts are allowed", func() bool {
		return !strings.Contains(runTool(t, e2e.Binary(t), "pack", "ls", "--state-dir", a.StateDir), "needs approval")
	})

	t.Run("prepare", func(t *testing.T) { // Its browser then closes.
		b := browser.NewBrowser(t)
		board := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", Browser: b})
		wait(board, "#live .pill")
		showPage(board, "templates")
		wait(board, `[aria-label^="Prepare: "]`)
		board.Text(`String(document.querySelector('[aria-label^="Prepare: "]').click())`)
		openPreparation(t, b, a)
		board.Goto("about:blank")
		e2e.Until(t, time.Hour, "every template has been tried", func() bool {
			var list struct{ Templates []struct{ Declined string } }
			c.JSON(t, "GET", "/workshop/new/templates", nil, &list)
			return !strings.Contains(fmt.Sprint(list), "hasn't prepared")
		})
	})

	p, counts := visit(t, a, "user001", "prefix", usual, nil), map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		outcome, detail := comparePublished(t, p, c, name)
		counts[outcome]++
		fmt.Printf("published %s %s: %s\n", name, outcome, detail)
	}
	fmt.Printf("published workflows=%d %v\n", len(all), counts)
	if counts["equal"] == 0 {
		t.Error("the Film page queued none of them")
	}
}

var modelName = regexp.MustCompile(`"([^"]{1,250}\.(?:safetensors|sft|ckpt|pt|pth|bin|gguf|onnx))"`)

// withModelsOf returns an edit of node definitions that offers each workflow's models in its nodes' model lists.
func withModelsOf(t *testing.T, workflows map[string][]byte) func([]byte) []byte {
	byClass := map[string][]json.RawMessage{}
	for _, raw := range workflows {
		nodes, _ := saved.Outline(raw) // One that can't be read is declined.
		for _, m := range modelName.FindAllSubmatch(raw, -1) {
			name := json.RawMessage(strings.ReplaceAll(string(m[0]), `\\`, "/"))
			for _, n := range nodes {
				if !slices.ContainsFunc(byClass[n.Type], func(listed json.RawMessage) bool { return string(listed) == string(name) }) {
					byClass[n.Type] = append(byClass[n.Type], name)
				}
			}
		}
	}
	modelList := regexp.MustCompile(`(?i)(model|ckpt|lora|vae|unet|clip|encoder|net|gemma)_?(name|path)?_?\d*$`)
	return func(raw []byte) []byte {
		info, err := workflow.ParseObjectInfo(raw)
		classes, errObject := rawjson.ParseObject(rawjson.Sanitize(raw))
		if err != nil || errObject != nil {
			t.Errorf("the node definitions: %v, %v", err, errObject)
			return raw
		}
		for i, entry := range classes {
			class, _ := info.Class(entry.Key)
			for _, in := range class.Inputs {
				if in.Type != workflow.TypeCombo || in.Upload != "" || !modelList.MatchString(in.Name) || byClass[entry.Key] == nil {
					continue
				}
				classes[i].Value = withOptions(classes[i].Value, in, slices.Concat(in.Options, byClass[entry.Key]))
			}
		}
		return classes.Bytes()
	}
}

// withOptions replaces the list of one input in a node's definition.
func withOptions(class json.RawMessage, in workflow.InputSpec, options []json.RawMessage) json.RawMessage {
	at := rawjson.Span{}
	for _, key := range []string{"input", string(in.Section), in.Name} {
		members, _ := rawjson.ObjectSpans(class, at.Start)
		at, _ = rawjson.Find(members, key)
	}
	return rawjson.Splice(class, []rawjson.Edit{{Start: at.Start, End: at.End, Value: rawjson.List([]json.RawMessage{rawjson.List(options), json.RawMessage("{}")})}})
}

type shownField struct {
	templates.Field
	Listed, Step int
}

// comparePublished queues a template with new values, and compares the job with the page.
func comparePublished(t *testing.T, p *browser.Page, c *e2e.Client, name string) (outcome, detail string) {
	t.Helper()
	var form struct {
		Fields, Others []shownField
		Declined       string
		Timing         any
	}
	if c.JSON(t, "GET", "/workshop/new?template="+url.QueryEscape(name), nil, &form); strings.Contains(form.Declined, "isn't installed") {
		return "not_installed", form.Declined
	} else if form.Declined != "" {
		return "declined", form.Declined
	}
	var values []saved.Value
	var labels []string
	for i, f := range slices.Concat(form.Fields, form.Others) {
		if i >= len(form.Fields) && f.Listed == 0 && !f.Kind.IsFile() {
			continue
		}
		value := otherValues([]templates.Field{f.Field})
		switch labels = append(labels, f.Label); {
		case f.Kind.IsFile():
			value[0].Value = fmt.Sprint(i, value[0].Value)
			upload(t, c, nil, value[0].Value, []byte(value[0].Value))
		case f.Kind == templates.KindText:
			value[0].Value = fmt.Sprintf("A \"café\" at 雨 %d,\nwith a sign // note\n<b>100%%</b> 🎬", i)
		case f.Kind == templates.KindInteger:
			value = []saved.Value{{Node: f.Node, Widget: f.Widget, Value: nextInteger(f)}}
		}
		values = append(values, value...)
	}
	code, _, answer, err := c.Do("POST", "/workshop/new", map[string]any{"template": name, "values": values, "request": name})
	if err != nil || code != http.StatusOK {
		return "not_valid", fmt.Sprintf("%d, %v: %.300s", code, err, answer)
	}
	var queue struct {
		Pending [][]json.RawMessage `json:"queue_pending"`
	}
	var ours map[string]saved.Node
	if c.JSON(t, "GET", "/queue", nil, &queue); len(queue.Pending) != 1 || json.Unmarshal(queue.Pending[0][2], &ours) != nil {
		t.Fatalf("%s: %d jobs are waiting", name, len(queue.Pending))
	}
	c.JSON(t, "POST", "/queue", map[string]bool{"clear": true}, nil)

	entered := pagePrompt(t, p, []byte(userdata(t, c, name)), values)
	for _, seed := range seedsOf(ours) { // The Film page draws those that weren't entered. Reopening checks them.
		if n, ok := entered[seed.Node]; ok && !slices.ContainsFunc(values, func(v saved.Value) bool { return v.Node == seed.Node && v.Widget == seed.Widget }) {
			n.Inputs[seed.Widget] = json.RawMessage(seed.Value)
		}
	}
	differences := promptDifferences(withoutTimes(ours), withoutTimes(entered))
	for _, d := range promptDifferences(ours, withoutTimes(pagePrompt(t, p, comfy.Workflow(queue.Pending[0][3]), nil))) {
		differences = append(differences, "reopened: "+d)
	}
	if len(differences) > 0 {
		t.Errorf("%s:\n%s", name, strings.Join(differences[:min(len(differences), 10)], "\n"))
		return "wrong", differences[0]
	}
	return "equal", fmt.Sprintf("%s; %v", strings.Join(labels, ", "), form.Timing)
}

// nextInteger returns a value that the Film page's presets could produce, which is on every usual step.
func nextInteger(f shownField) string {
	n, _ := strconv.ParseInt(f.Value, 10, 64)
	limit, err := strconv.ParseFloat(f.Max, 64)
	switch {
	case strings.Contains(f.Widget, "seed") || f.Role == templates.RoleSeed:
		n = 1234567
	case err == nil && float64(n+64) > limit:
		n--
	default:
		n += 64
	}
	return strconv.FormatInt(n, 10)
}

var timeOfDay = regexp.MustCompile(`\d{6}|\d\d[-_:.]\d\d[-_:.]\d\d|\d{4}`)

// withoutTimes blanks the digits of file names, which hold the moment of queueing.
func withoutTimes(prompt map[string]saved.Node) map[string]saved.Node {
	for _, n := range prompt {
		if prefix, ok := rawjson.Text(n.Inputs["filename_prefix"]); ok {
			n.Inputs["filename_prefix"] = rawjson.Quote(timeOfDay.ReplaceAllString(prefix, "#"))
		}
	}
	return prompt
}

// pagePrompt returns the result of testdata/enter.js.
func pagePrompt(t *testing.T, p *browser.Page, raw []byte, values []saved.Value) map[string]saved.Node {
	t.Helper()
	script := strings.TrimSuffix(strings.TrimSpace(fileText(t, "testdata/enter.js")), ";")
	answer := p.Text(fmt.Sprintf("(%s)(JSON.parse(%s), %s ?? []).catch((error) => String(error))", script, rawjson.Quote(string(raw)), rawjson.Encode(values)))
	var out struct{ Prompt map[string]saved.Node }
	if err := json.Unmarshal([]byte(answer), &out); err != nil || out.Prompt == nil {
		t.Errorf("the page answered %.300s, %v", answer, err)
	}
	return out.Prompt
}
