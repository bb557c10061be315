//go:build real

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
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
)

const officialVideoCount = 30

// secondPassSeed names the templates whose only visible seed belongs to their upscale pass.
var secondPassSeed = []string{"video_ltx2_canny_to_video"}

// promptPrefixes holds the text that a template's own nodes put in front of the typed prompt.
var promptPrefixes = map[string]string{
	"video_bernini_r_video_editing": "You are a helpful assistant specialized in video editing on content propagation.",
}

// TestRealTakeFacts types a prompt and a seed into each template in the stock frontend, runs the
// result through the agent and a real ComfyUI, and checks the facts of its takes. The models are
// empty files, so a proxy in front of ComfyUI replaces each graph with one that saves a plain image.
func TestRealTakeFacts(t *testing.T) {
	comfyUI := e2e.RequireComfyUI(t)
	own, official := ownTemplateFiles(t), officialVideoFiles(t, comfyUI)
	files := slices.Concat(own, official)
	a := start(t, usual, "--comfyui-url", withoutRendering(t, startWithEmptyModels(t, files)))
	ann := a.Client("user001")
	e2e.Until(t, 5*time.Minute, "the agent knows ComfyUI's nodes", func() bool {
		_, _, info, err := ann.Do("GET", "/object_info/LTXVScheduler", nil)
		return err == nil && bytes.Contains(info, []byte("max_shift"))
	})

	var runs []typedRun
	if !t.Run("type", func(t *testing.T) { runs = typeIntoTemplates(t, a, files) }) { // closes the page
		return
	}
	verdicts := map[string]int{}
	for i, run := range runs {
		recorded := run.facts(t, ann)
		for field, verdict := range run.judge(recorded) {
			verdicts[verdict]++
			report := t.Logf
			if verdict == "wrong" || i < len(own) {
				report = t.Errorf
			}
			if verdict != "right" {
				report("%s: the %s is %s: typed %q and %s into %q, recorded %+v", run.name, field, verdict, run.text, run.seed, run.Fields, recorded)
			}
		}
		f := recorded.Facts
		if complete := f.Steps > 0 && f.CFG != "" && f.Model != "" && f.Width > 0 && (f.Frames > 0 || !run.video()); i < len(own) && !complete {
			t.Errorf("%s: some facts are missing: %+v", run.name, f)
		}
	}
	fmt.Printf("facts own=%d official=%d right=%d omitted=%d wrong=%d\n", len(own), len(official), verdicts["right"], verdicts["omitted"], verdicts["wrong"])
}

// typedRun holds the request that the page queues after a prompt and a seed are typed into a template.
type typedRun struct {
	name, text, seed string
	Prompt, Workflow json.RawMessage
	Fields           []string // the labels of the two fields
}

// recordedFacts is a take in the list, and the facts in its details.
type recordedFacts struct {
	ID, Job, Prompt, Seed string
	Seeds                 []string
	Facts                 struct {
		Prompt, CFG, Model   string
		Seeds                []string
		Steps, Width, Frames int
	}
}

func typeIntoTemplates(t *testing.T, a *e2e.Agent, files []string) (runs []typedRun) {
	p := visit(t, a, "user001", "prefix", usual, browser.NewBrowser(t))
	p.Text(`(app.canvas.stopRendering(), document.body.style.display = "none")`) // drawing would take a whole core
	script := strings.TrimSuffix(strings.TrimSpace(fileText(t, "testdata/retype.js")), ";")
	for i, file := range files {
		run := typedRun{
			name: strings.TrimSuffix(filepath.Base(file), ".json"),
			text: fmt.Sprintf("Ferry %d crosses the harbour at dawn", i), seed: strconv.Itoa(777_000_001 + i),
		}
		queued := p.Text(fmt.Sprintf("(%s)(%s, %q, %s)", script, fileText(t, file), run.text, run.seed))
		if err := json.Unmarshal([]byte(queued), &run); err != nil {
			t.Fatalf("%s: %v", run.name, err)
		}
		runs = append(runs, run)
	}
	return runs
}

func (r typedRun) video() bool { return bytes.Contains(r.Prompt, []byte(`"SaveVideo"`)) }

var inputFileName = regexp.MustCompile(`"(?:image|file|audio|video)":"([^"/]+\.\w{3,4})"`)

// facts runs the prompt and returns what is recorded about its newest take.
func (r typedRun) facts(t *testing.T, c *e2e.Client) recordedFacts {
	t.Helper()
	for _, match := range inputFileName.FindAllSubmatch(r.Prompt, -1) {
		upload(t, c, map[string]string{"overwrite": "true"}, string(match[1]), []byte("never read"))
	}
	var queued struct {
		ID string `json:"prompt_id"`
	}
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": r.Workflow}}
	code, _, body, err := c.Do("POST", "/prompt", map[string]any{"prompt": r.Prompt, "extra_data": extra})
	if err != nil || code != http.StatusOK || json.Unmarshal(body, &queued) != nil {
		t.Fatalf("%s was refused with %d, %v: %s", r.name, code, err, body)
	}
	allEnded(t, c)
	var list struct{ Takes []recordedFacts }
	c.JSON(t, "GET", "/workshop/takes?newest=1", nil, &list)
	if len(list.Takes) == 0 || list.Takes[0].Job != queued.ID {
		_, _, history, _ := c.Do("GET", "/history/"+queued.ID, nil)
		t.Fatalf("%s made no take: %s", r.name, history[max(0, len(history)-1500):])
	}
	take := list.Takes[0]
	var details recordedFacts
	c.JSON(t, "GET", "/workshop/takes/"+take.ID, nil, &details)
	take.Facts = details.Facts
	if take.Prompt != take.Facts.Prompt || !slices.Equal(take.Seeds, take.Facts.Seeds) {
		t.Errorf("%s: the list and the details disagree: %+v", r.name, take)
	}
	return take
}

// judge says of the prompt and of the seed whether they are right, omitted or wrong.
func (r typedRun) judge(recorded recordedFacts) map[string]string {
	verdict := func(got, want string) string {
		switch got {
		case want:
			return "right"
		case "":
			return "omitted"
		}
		return "wrong"
	}
	seed := recorded.Seed
	if slices.Contains(secondPassSeed, r.name) && len(recorded.Seeds) == 2 {
		seed = recorded.Seeds[1]
	}
	return map[string]string{"prompt": verdict(recorded.Prompt, promptPrefixes[r.name]+r.text), "seed": verdict(seed, r.seed)}
}

// ownTemplateFiles lists the workflows in COMFYUME_TEMPLATES that save a result.
func ownTemplateFiles(t *testing.T) []string {
	t.Helper()
	dir := os.Getenv("COMFYUME_TEMPLATES")
	if dir == "" {
		return nil
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	files = slices.DeleteFunc(files, func(file string) bool { return !strings.Contains(fileText(t, file), `"Save`) })
	if err != nil || len(files) == 0 {
		t.Fatalf("no templates in %s: %v", dir, err)
	}
	return files
}

// officialVideoFiles lists the first templates in the Video category that run without a paid API.
func officialVideoFiles(t *testing.T, comfyUI string) (files []string) {
	t.Helper()
	indexes, err := filepath.Glob(filepath.Join(comfyUI, ".venv/lib/python*/site-packages/comfyui_workflow_templates*/templates/index.json"))
	if err != nil || len(indexes) == 0 {
		t.Fatalf("the official templates are not installed in %s/.venv: %v", comfyUI, err)
	}
	var categories []struct {
		Type      string
		Templates []struct{ Name string }
	}
	if err := json.Unmarshal([]byte(fileText(t, indexes[0])), &categories); err != nil {
		t.Fatal(err)
	}
	for _, category := range categories {
		for _, template := range category.Templates {
			if category.Type == "video" && !strings.HasPrefix(template.Name, "api_") {
				files = append(files, filepath.Join(filepath.Dir(indexes[0]), template.Name+".json"))
			}
		}
	}
	if len(files) < officialVideoCount {
		t.Fatalf("only %d official video templates", len(files))
	}
	return files[:officialVideoCount]
}

var modelFileName = regexp.MustCompile(`"([\w.+-]+\.(?:safetensors|pth|pt|ckpt))"`)

// startWithEmptyModels starts ComfyUI with an empty file for each model that the templates name.
func startWithEmptyModels(t *testing.T, templates []string) *url.URL {
	t.Helper()
	base := t.TempDir()
	names := map[string]bool{}
	for _, file := range templates {
		for _, match := range modelFileName.FindAllStringSubmatch(fileText(t, file), -1) {
			names[match[1]] = true
		}
	}
	for _, folder := range []string{
		"audio_encoders", "checkpoints", "clip_vision", "diffusion_models", "geometry_estimation", "latent_upscale_models", "loras",
		"model_patches", "text_encoders", "vae",
	} {
		for name := range names {
			lay(t, filepath.Join(base, "models", folder, name), nil)
		}
	}
	address, err := url.Parse(e2e.StartComfyUI(t, base).Base)
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// withoutRendering returns the URL of a proxy that makes every save node of a prompt save a plain image.
func withoutRendering(t *testing.T, comfyUI *url.URL) string {
	t.Helper()
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(comfyUI)
		if r.In.Method != http.MethodPost || !strings.HasSuffix(r.In.URL.Path, "/prompt") {
			return
		}
		body, err := saveOnly(r.In.Body)
		if err != nil {
			t.Errorf("rewrite a prompt: %v", err)
		}
		r.Out.Body, r.Out.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func saveOnly(request io.Reader) ([]byte, error) {
	var fields map[string]json.RawMessage
	if err := json.NewDecoder(request).Decode(&fields); err != nil {
		return nil, err
	}
	var graph e2e.Graph
	if err := json.Unmarshal(fields["prompt"], &graph); err != nil {
		return nil, err
	}
	plain := e2e.Graph{"plain": {Class: "EmptyImage", Inputs: map[string]any{"width": 16, "height": 16, "batch_size": 1, "color": 0}}}
	for id, n := range graph {
		if strings.HasPrefix(n.Class, "Save") {
			inputs := map[string]any{"images": e2e.Link("plain", 0), "filename_prefix": n.Inputs["filename_prefix"]}
			plain[id] = e2e.Node{Class: "SaveImage", Inputs: inputs}
		}
	}
	var err error
	if fields["prompt"], err = json.Marshal(plain); err != nil {
		return nil, err
	}
	delete(fields, "partial_execution_targets")
	return json.Marshal(fields)
}
