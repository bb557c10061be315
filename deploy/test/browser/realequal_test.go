//go:build real

package browser_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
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

// With every field changed, the Film page's prompt for a template is the one that ComfyUI's page sends for the same
// values, or the Film page declines. The page also sends that prompt for the workflow that the take keeps.
func TestRealDeskPromptsEqualThePage(t *testing.T) {
	browser.Require(t)
	all, required := localVideoTemplates(t), []string{"video_ltx2_i2v", "video_ltx2_i2v_distilled"}
	for _, file := range ownTemplateFiles(t) {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		all[name], required = []byte(fileText(t, file)), append(required, name)
	}
	comfyUI, info, templateDir := startComfyUIFor(t, all)

	t.Run("the queued job in the workshop's frontend", func(t *testing.T) {
		a := startWithTemplates(t, templateDir, comfyUI)
		c := a.Client("user001")
		instruct(t, a, "queue", "pause")
		p := visit(t, a, "user001", "prefix", usual, nil)
		compareTemplates(t, p, info, all, required, func(name string) (filmJob, error) { return queueFromFilm(t, c, name) })
	})
	t.Run("every setting in ComfyUI's own frontend", func(t *testing.T) {
		compareTemplates(t, openOwnFrontend(t, comfyUI), info, all, required, func(name string) (filmJob, error) { return convertWithAllChanged(t, all[name], info) })
	})
}

// startComfyUIFor starts a ComfyUI that accepts these templates, and writes them to a folder.
func startComfyUIFor(t *testing.T, all map[string][]byte) (comfyUI *e2e.Client, info *workflow.ObjectInfo, templateDir string) {
	t.Helper()
	baseDir, templateDir := t.TempDir(), t.TempDir()
	for name, raw := range all {
		addEmptyModels(t, baseDir, raw)
		if err := os.WriteFile(filepath.Join(templateDir, name+".json"), withoutLinks(raw), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	comfyUI = e2e.StartComfyUI(t, baseDir)
	var definitions json.RawMessage
	comfyUI.JSON(t, "GET", "/object_info", nil, &definitions)
	info, err := workflow.ParseObjectInfo(definitions)
	if err != nil {
		t.Fatal(err)
	}
	return comfyUI, info, templateDir
}

// withoutLinks ensures that nothing is downloaded, and that no two templates disagree about a model's source.
func withoutLinks(raw []byte) []byte {
	return []byte(strings.NewReplacer(`"url"`, `"unused"`, `"hash"`, `"unused_hash"`, "https://", "").Replace(string(raw)))
}

func startWithTemplates(t *testing.T, templateDir string, comfyUI *e2e.Client) *e2e.Agent {
	t.Helper()
	a := start(t, usual, "--templates", templateDir, "--comfyui-url", comfyUI.Base)
	c := a.Client("user001")
	e2e.Until(t, 5*time.Minute, "the gateway has ComfyUI's node definitions", func() bool {
		return strings.Contains(userdata(t, c, "video_ltx2_i2v_distilled"), `"Start image"`)
	})
	return a
}

func openOwnFrontend(t *testing.T, comfyUI *e2e.Client) *browser.Page {
	t.Helper()
	p := browser.Open(t, browser.Options{URL: comfyUI.Base, FrontendLabel: "ComfyUI's own", ReducedMotion: true})
	e2e.Until(t, 5*time.Minute, "the page has opened a workflow", func() bool {
		return p.Read(`String(!!window.app?.extensionManager?.workflow?.activeWorkflow)`) == "true"
	})
	p.WaitQuiet()
	return p
}

// addEmptyModels creates an empty file for each model that a workflow names, so that its prompt is valid.
func addEmptyModels(t *testing.T, baseDir string, raw []byte) {
	t.Helper()
	set, err := templates.Single(raw)
	if err != nil {
		t.Fatal(err)
	}
	set.Loads(func(_ string, model templates.Model, _ string) {
		file := filepath.Join(baseDir, "models", model.Folder, model.Name)
		if !filepath.IsLocal(filepath.Join(model.Folder, model.Name)) {
			t.Fatalf("a template names the model %q", file)
		}
		if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o750), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	})
}

// filmJob is a template with new values, and the Film page's result.
type filmJob struct {
	template []byte
	values   []saved.Value
	workflow []byte // which the take keeps
	prompt   map[string]saved.Node
}

// queueFromFilm changes every field of a template's form, and returns the job that is then in the paused queue.
func queueFromFilm(t *testing.T, c *e2e.Client, name string) (filmJob, error) {
	t.Helper()
	var form struct {
		Fields, Others []templates.Field
		Declined       string
	}
	c.JSON(t, "GET", "/workshop/new?template="+url.QueryEscape(name+".json"), nil, &form)
	if form.Declined != "" {
		return filmJob{}, errors.New(form.Declined)
	}
	// Unless a seed is entered, the Film page draws new ones.
	seeds := slices.DeleteFunc(form.Others, func(f templates.Field) bool { return !strings.HasSuffix(f.Widget, "seed") })
	fields := slices.Concat(form.Fields, seeds)
	job := filmJob{template: []byte(userdata(t, c, name)), values: otherValues(fields)}
	for i, v := range job.values {
		if strings.HasPrefix(v.Value, chosenFile) {
			upload(t, c, nil, v.Value, []byte(v.Value))
		}
		if seed, err := strconv.ParseFloat(v.Value, 64); err == nil && strings.Contains(v.Widget, "seed") {
			job.values[i].Value = strconv.FormatFloat(seed, 'f', -1, 64) // the Film page refuses a seed that the page would round
		}
	}
	request := map[string]any{"template": name + ".json", "values": job.values, "request": name}
	code, _, answer, err := c.Do("POST", "/workshop/new", request)
	if bytes.Contains(answer, []byte("{red|blue}")) { // the Film page refuses choices in a text that is inside a subgraph
		t.Logf("without choices: %s", name)
		for i, v := range job.values {
			job.values[i].Value = strings.ReplaceAll(v.Value, "{red|blue}", "red")
		}
		code, _, answer, err = c.Do("POST", "/workshop/new", request)
	}
	if err != nil || code != http.StatusOK && code != http.StatusBadRequest {
		t.Errorf("%s: %d, %v: %s", name, code, err, answer)
	}
	if code != http.StatusOK {
		return filmJob{}, fmt.Errorf("%w: %.400s", errInvalidPrompt, answer)
	}
	var queue struct {
		Pending [][]json.RawMessage `json:"queue_pending"`
	}
	if c.JSON(t, "GET", "/queue", nil, &queue); len(queue.Pending) != 1 || len(queue.Pending[0]) < 4 {
		t.Fatalf("%s: %d jobs are waiting", name, len(queue.Pending))
	}
	if err := json.Unmarshal(queue.Pending[0][2], &job.prompt); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(fields, func(f templates.Field) bool {
		return f.Role == templates.RoleSeed || strings.HasSuffix(f.Widget, "seed")
	}) {
		job.values = append(job.values, seedsOf(job.prompt)...) // the page gets those that the Film page drew
	}
	job.workflow = comfy.Workflow(queue.Pending[0][3])
	c.JSON(t, "POST", "/queue", map[string]bool{"clear": true}, nil)
	return job, nil
}

func seedsOf(prompt map[string]saved.Node) (seeds []saved.Value) {
	for id, n := range prompt {
		for name, raw := range n.Inputs {
			if strings.HasSuffix(name, "seed") && workflow.ParseLink(raw) == nil {
				seeds = append(seeds, saved.Value{Node: id, Widget: name, Value: string(raw)})
			}
		}
	}
	return seeds
}

// convertWithAllChanged also changes the settings that aren't on the form. Its prompt needn't be valid.
func convertWithAllChanged(t *testing.T, raw []byte, info *workflow.ObjectInfo) (job filmJob, err error) {
	t.Helper()
	set, err := templates.Single(raw)
	if err != nil {
		t.Fatal(err)
	}
	form, err := set.Form(set.Names[0], info)
	if err != nil {
		return job, err
	}
	job.template, job.values = set.Served(set.Names[0], info), otherValues(slices.Concat(form.Fields, form.Others))
	if job.workflow, err = saved.WithValues(job.template, info, job.values); err != nil {
		return job, err
	}
	job.prompt, err = saved.ExactPrompt(job.workflow, info)
	return job, err
}

var errInvalidPrompt = errors.New("the prompt isn't valid in this ComfyUI")

func compareTemplates(t *testing.T, p *browser.Page, info *workflow.ObjectInfo, all map[string][]byte, required []string, convert func(name string) (filmJob, error)) {
	t.Helper()
	var equal, declined, wrong, invalid, changed int
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return slices.Contains(required, name) })
	for _, name := range slices.Concat(required, others) {
		job, err := convert(name)
		changed += len(job.values)
		switch {
		case err != nil && slices.Contains(required, name):
			declined++
			t.Errorf("%s must be queued: %v", name, err)
		case errors.Is(err, errInvalidPrompt) || err != nil && lacksNodes(t, all[name], info):
			invalid++
			t.Logf("not valid: %s: %v", name, err)
		case err != nil:
			declined++
			t.Logf("declined: %s: %v", name, err)
		case equalsThePage(t, p, name, job):
			equal++
			t.Logf("equal: %s", name)
		default:
			wrong++
		}
	}
	fmt.Printf("prompts templates=%d equal=%d declined=%d wrong=%d not_valid=%d changed_values=%d (%s)\n", len(all), equal, declined, wrong, invalid, changed, t.Name())
	if equal < len(all)*2/3 {
		t.Error("too few templates can be queued from the Film page")
	}
}

// lacksNodes reports whether a workflow needs a node that this ComfyUI doesn't have.
func lacksNodes(t *testing.T, raw []byte, info *workflow.ObjectInfo) bool {
	t.Helper()
	nodes, err := saved.Outline(raw)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(nodes, func(n saved.Instance) bool {
		_, known := info.Class(n.Type)
		return !known && !n.Disabled
	})
}

const chosenFile = "chosen "

// otherValues returns a new value for each field that the Film page can edit. No two texts, files or seeds are the same.
func otherValues(fields []templates.Field) (values []saved.Value) {
	for i, f := range fields {
		value := f.Value
		switch {
		case f.Kind == templates.KindText:
			value = fmt.Sprintf("A \"café\" at 雨 %d,\n{red|blue} \\{sign\\} // note\n<b>100%%</b> 🎬", i)
		case f.Kind.IsFile():
			value = fmt.Sprintf("%s%d.%s", chosenFile, i, map[templates.FieldKind]string{templates.KindImage: "png", templates.KindVideo: "mp4", templates.KindAudio: "wav"}[f.Kind])
		case f.Kind == templates.KindBoolean:
			value = strconv.FormatBool(f.Value != "true")
		case f.Kind == templates.KindChoice && len(f.Choices) > 0:
			value = f.Choices[(slices.Index(f.Choices, f.Value)+1)%len(f.Choices)]
		case f.Kind == templates.KindInteger && len(f.Max) > 18 && strings.Contains(f.Widget, "seed"):
			value = strconv.Itoa(1234567890123456789 + i*1000)
		case f.Kind == templates.KindInteger || f.Kind == templates.KindNumber:
			value = otherNumber(f)
		}
		if value != f.Value {
			values = append(values, saved.Value{Node: f.Node, Widget: f.Widget, Value: value})
		}
	}
	return values
}

// otherNumber returns a whole number in a field's range. It isn't always on the field's step.
func otherNumber(f templates.Field) string {
	parse := func(text string, otherwise float64) float64 {
		if n, err := strconv.ParseFloat(text, 64); err == nil {
			return n
		}
		return otherwise
	}
	now := parse(f.Value, 0)
	for _, change := range []float64{37, -37, 1, -1, 0} {
		if n := math.Round(now) + change; n != now && n >= parse(f.Min, 0) && n <= parse(f.Max, 2048) {
			return strconv.FormatFloat(n, 'f', -1, 64)
		}
	}
	return f.Value
}

// equalsThePage compares a job's prompt with the page's for the template with the values entered, and for its workflow.
func equalsThePage(t *testing.T, p *browser.Page, name string, job filmJob) bool {
	t.Helper()
	ours, entered, reopened := job.prompt, pagePrompts(t, p, job.template, job.values), pagePrompts(t, p, job.workflow, nil)
	problems := map[string][]string{
		"with the same values":           promptDifferences(ours, entered...),
		"from the take's workflow":       promptDifferences(ours, reopened[0]),
		"from the take's workflow again": promptDifferences(ours, reopened[1]),
	}
	maps.DeleteFunc(problems, func(_ string, differences []string) bool { return len(differences) == 0 })
	for when, differences := range problems {
		t.Errorf("%s, %s:\n%s", name, when, strings.Join(differences, "\n"))
	}
	return len(problems) == 0
}

// pagePrompts returns the two prompts of testdata/queue.js.
func pagePrompts(t *testing.T, p *browser.Page, raw []byte, values []saved.Value) []map[string]saved.Node {
	t.Helper()
	script := strings.TrimSuffix(strings.TrimSpace(fileText(t, "testdata/queue.js")), ";")
	answer := p.Text(fmt.Sprintf("(%s)(JSON.parse(%s), %s ?? [])", script, rawjson.Quote(string(raw)), rawjson.Encode(values)))
	var out struct{ Prompts []map[string]saved.Node }
	if err := json.Unmarshal([]byte(answer), &out); err != nil || len(out.Prompts) != 2 {
		t.Errorf("the page answered %.300s, %v", answer, err)
		return make([]map[string]saved.Node, 2)
	}
	return out.Prompts
}

// promptDifferences lists the classes and inputs of ours that are in none of the page's prompts, and those that ours lacks.
func promptDifferences(ours map[string]saved.Node, theirs ...map[string]saved.Node) (out []string) {
	flat := flattenPrompt(ours)
	var pages []map[string]any
	keys := maps.Clone(flat)
	for _, prompt := range theirs {
		pages = append(pages, flattenPrompt(prompt))
		maps.Copy(keys, pages[len(pages)-1])
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		value, present := flat[key]
		if !present || !slices.ContainsFunc(pages, func(page map[string]any) bool { return reflect.DeepEqual(value, page[key]) }) {
			out = append(out, fmt.Sprintf("%s: ours %#v, the page's %#v", key, value, pages[0][key]))
		}
	}
	return out
}

// flattenPrompt keeps the digits of numbers, because seeds may differ only in the last ones.
func flattenPrompt(nodes map[string]saved.Node) map[string]any {
	out := map[string]any{}
	for id, n := range nodes {
		out[id] = n.Class
		for name, raw := range n.Inputs {
			var value any
			decoder := json.NewDecoder(bytes.NewReader(raw))
			decoder.UseNumber()
			if decoder.Decode(&value) != nil {
				value = string(raw)
			}
			if number, ok := value.(json.Number); ok && strings.ContainsAny(string(number), ".eE") {
				value, _ = number.Float64()
			}
			out[id+" "+n.Class+"."+name] = value
		}
	}
	return out
}
