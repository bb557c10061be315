//go:build real

package validation_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/validation"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// TestConformance asks a real ComfyUI and Check the same: its official templates as its page queues them, and each of them with
// a few random faults. COMFYUME_PROMPTS is the folder in which TestTemplatesBecomePrompts of deploy/test/browser left them.
func TestConformance(t *testing.T) {
	dir := e2e.RequirePrompts(t)
	address := e2e.ComfyUIURL(t)
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no prompts in %s: %v", dir, err)
	}
	r := &realOne{t: t, address: strings.TrimSuffix(address, "/"), files: map[string]bool{}}
	r.uploadInputs(files)
	if r.info, err = workflow.ParseObjectInfo(r.ask("GET", "/object_info", nil)); err != nil {
		t.Fatal(err)
	}
	whole, damaged := &tally{}, &tally{}
	random := rand.New(rand.NewPCG(29, uint64(len(files))))
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		r.compare(whole, name, raw)
		for range damages {
			what, worse := damage(t, random, r.info, raw)
			r.compare(damaged, name+": "+what, worse)
		}
	}
	fmt.Printf("verdicts templates=%d %s\n", len(files), whole)
	fmt.Printf("verdicts damaged=%d %s\n", len(files)*damages, damaged)
}

// damages is how many faults each template is tried with, one at a time.
const damages = 5

// peculiar classes judge values in ways of their own, which Check leaves to them. Painter reads any file, and here only one's own.
var peculiar = []string{"Painter", "FluxProUltraImageNode", "KlingCameraControls", "ComfySoftSwitchNode", "CustomCombo", "TripoConversionNode"}

// tally counts verdicts.
type tally struct{ accepted, stricter, laxer, otherwise int }

func (c *tally) String() string {
	return fmt.Sprintf("accepted=%d stricter=%d laxer=%d other_reason=%d", c.accepted, c.stricter, c.laxer, c.otherwise)
}

// realOne is a real ComfyUI.
type realOne struct {
	t       *testing.T
	address string
	info    *workflow.ObjectInfo
	files   map[string]bool // of its input and output, as far as it was asked
}

func (r *realOne) ask(method, path string, body []byte) []byte {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, r.address+path, bytes.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	if path == "/prompt" || resp.StatusCode == http.StatusOK {
		return raw
	}
	return nil
}

// has reports whether a file is there, by a graph's way of naming it.
func (r *realOne) has(name string) bool {
	if there, known := r.files[name]; known {
		return there
	}
	base, folder := workflow.SplitAnnotation(name)
	if folder == "temp" {
		return true // the page had just put it there when it made the prompt, and no restart keeps it
	}
	if folder == "" {
		folder = "input"
	}
	r.files[name] = r.ask("HEAD", "/view?"+url.Values{"type": {folder}, "subfolder": {filepath.Dir(base)}, "filename": {filepath.Base(base)}}.Encode(), nil) != nil
	return r.files[name]
}

// refusal is what of an answer must be the same.
type refusal struct {
	Error struct{ Type string }
	Nodes map[string]struct {
		Errors []struct{ Type, Details string }
	} `json:"node_errors"`
}

func (f refusal) lines() []string {
	lines := []string{strings.Replace(f.Error.Type, "invalid_prompt", "missing_node_type", 1)} // as it was called until 2026
	for id, n := range f.Nodes {
		for _, e := range n.Errors {
			// Which of the two it is depends on the output that comes first, and that differs from run to run.
			lines = append(lines, id+" "+strings.Replace(e.Type, "_inner_", "_", 1))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// same reports whether both say the same. Where ComfyUI stumbles it looks no further, at a place that differs from run to run;
// so does which of several loops it names, and until 2026 it named none.
func (f refusal) same(ours refusal) bool {
	theirs, all := f.lines(), ours.lines()
	if strings.Contains(strings.Join(slices.Concat(theirs, all), ""), " dependency_cycle") {
		return true
	}
	if strings.Contains(strings.Join(theirs, " "), " exception_") {
		return !slices.ContainsFunc(theirs, func(line string) bool { return !slices.Contains(all, line) })
	}
	if strings.Contains(strings.Join(theirs, " "), " return_type_mismatch") {
		// ComfyUI doesn't look behind that link, but the gateway also reports a file there that isn't the user's.
		all = slices.DeleteFunc(all, func(line string) bool {
			return strings.HasSuffix(line, " custom_validation_failed") && !slices.Contains(theirs, line)
		})
	}
	return slices.Equal(theirs, all)
}

func (r *realOne) compare(c *tally, name string, prompt []byte) {
	body := append(append([]byte(`{"prompt":`), prompt...), '}')
	var theirs, ours refusal
	raw := r.ask("POST", "/prompt", body)
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	if json.Unmarshal(raw, &theirs) != nil || json.Unmarshal(raw, &accepted) != nil {
		r.t.Errorf("%s: ComfyUI answers %.300s", name, raw)
		return
	}
	if accepted.ID != "" { // it is not to run
		r.ask("POST", "/queue", []byte(`{"delete":["`+accepted.ID+`"]}`))
		r.ask("POST", "/interrupt", []byte(`{"prompt_id":"`+accepted.ID+`"}`))
		c.accepted++
	}
	said := r.ours(body)
	if err := json.Unmarshal(said, &ours); err != nil {
		r.t.Fatal(err)
	}
	switch {
	case theirs.Error.Type == "" && ours.Error.Type != "":
		c.stricter++
	case theirs.Error.Type != "" && ours.Error.Type == "":
		c.laxer++
	case !theirs.same(ours):
		c.otherwise++
	default:
		return
	}
	r.t.Errorf("%s\nComfyUI: %s\n   %.700s\nours:    %s\n   %.700s", name, theirs.lines(), fmt.Sprint(theirs.Nodes), ours.lines(), fmt.Sprint(ours.Nodes))
}

// ours answers as a gateway does before it knows more than the prompt.
func (r *realOne) ours(body []byte) []byte {
	req, err := comfy.ParsePromptRequest(body)
	var refused *comfy.PromptError
	if errors.As(err, &refused) {
		return refused.Encode()
	}
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return comfy.InvalidJSON(err).Encode()
	}
	if err := graph.Settle(r.info, "user001", r.has); err != nil {
		r.t.Fatal(err)
	}
	_, nodes, refused := validation.Check(graph, r.info, validation.Options{FileExists: r.has})
	if refused == nil {
		refused = validation.Trespasses(req, graph, r.info, r.has)
	}
	if refused != nil {
		return refused.Encode()
	}
	return comfy.PromptResponse{PromptID: "x", NodeErrors: nodes}.Encode()
}

// damage puts one fault into a prompt, and says which.
func damage(t *testing.T, random *rand.Rand, info *workflow.ObjectInfo, prompt []byte) (string, []byte) {
	t.Helper()
	type node struct {
		Class  string         `json:"class_type"`
		Inputs map[string]any `json:"inputs"`
	}
	var g map[string]*node
	d := json.NewDecoder(bytes.NewReader(prompt))
	d.UseNumber()
	if err := d.Decode(&g); err != nil {
		t.Fatal(err)
	}
	if len(g) == 0 {
		return "nothing", prompt
	}
	ids := slices.Sorted(maps.Keys(g))
	id := ids[random.IntN(len(ids))]
	n := g[id]
	what := "a node less"
	if slices.Contains(peculiar, n.Class) {
		return "nothing", prompt
	}
	if names := slices.Sorted(maps.Keys(n.Inputs)); len(names) == 0 || random.IntN(12) == 0 {
		delete(g, id)
	} else {
		name := names[random.IntN(len(names))]
		class, _ := info.Class(n.Class)
		spec, _ := class.Input(name)
		link, linked := n.Inputs[name].([]any)
		values := []any{nil, "nope", "nope.png", -1e9, json.Number("99999999999999999999999"), true, map[string]any{"a": 1}, []any{"1"}, "", " 12 ", 0.5, "none"}
		switch k := random.IntN(5); {
		case k == 0:
			what = "no value"
			delete(n.Inputs, name)
		case k == 1 && linked && len(link) == 2:
			what = "another output"
			n.Inputs[name] = []any{link[0], random.IntN(6) - 2}
		case k == 2 && spec.Upload == "": // whose file a computed name means nobody knows; the gateway refuses it
			what = "another node"
			n.Inputs[name] = []any{ids[random.IntN(len(ids))], 0}
		default:
			value := values[random.IntN(len(values))]
			what = fmt.Sprintf("the value %v", value)
			n.Inputs[name] = value
		}
		what += fmt.Sprintf(" in %s.%s of node %s (%s)", n.Class, name, id, spec.Type)
	}
	raw, err := json.Marshal(g)
	if err != nil {
		t.Fatal(err)
	}
	return what, raw
}
