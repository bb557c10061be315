package workspace_test

import (
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

// nodeInfo has the shapes of ComfyUI's and some node packs' nodes.
const nodeInfo = `{
"Checkpoint": {"python_module": "nodes", "input": {"required": {"ckpt_name": [["wan_2.safetensors"]]}}, "output": ["MODEL", "CLIP", "VAE"]},
"Lora": {"python_module": "nodes", "input": {"required": {"model": ["MODEL"], "lora_name": [["film.safetensors"]], "strength": ["FLOAT"]}}, "output": ["MODEL"]},
"Encode": {"python_module": "nodes", "input": {"required": {"text": ["STRING"]}}, "output": ["CONDITIONING"]},
"LoadImage": {"python_module": "nodes", "input": {"required": {"image": [[], {"image_upload": true}]}}, "output": ["IMAGE"]},
"Text": {"python_module": "nodes", "input": {"required": {"value": ["STRING"]}}, "output": ["STRING"]},
"PowerLora": {"python_module": "custom_nodes.pack", "input": {"optional": {"model": ["MODEL"]}}, "output": ["MODEL"]},
"ModelByPath": {"python_module": "custom_nodes.pack", "input": {"required": {"name": ["STRING"]}}, "output": ["MODEL"]},
"Curious": {"python_module": "custom_nodes.pack", "input": {"required": {"n": ["INT"]}, "hidden": {"prompt": "PROMPT"}}, "output": ["MODEL"]},
"LoadPath": {"python_module": "custom_nodes.pack", "input": {"required": {"video": ["STRING"]}}, "output": ["IMAGE"]}}`

// machine is a Host and a stand-in for its ComfyUI. The tests play the jobs themselves, by reading
// and writing at the fixed paths.
type machine struct {
	*workspace.Host
	t      *testing.T
	dir    string
	launch workspace.Launch
	course string // changes every user's saved folder, as archiving does

	mu        sync.Mutex
	keys      map[string]string // of the job that began last
	report    map[string]any    // for the next job that ends
	bypassed  []string          // in every report
	clearing  bool              // the job that began last has ComfyUI's caches cleared
	busy      bool
	noHook    bool
	checkJob  func(input string) (output string, saves bool)
	killed    int  // calls of EndChildren
	liveAtEnd bool // input/marker was still in place at the last of them
	waiters   waiters
}

func newMachine(t *testing.T, share string, options ...func(*workspace.Config)) *machine {
	t.Helper()
	m := &machine{t: t, dir: t.TempDir(), checkJob: func(input string) (string, bool) { return input, true }}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	comfyUI, err := client.New(client.Config{BaseURL: server.URL})
	must(t, err)
	cfg := workspace.Config{
		Work: m.path("rooms/0"), Machine: m.path("rooms"), Share: share, PrivateModels: []string{m.path("rooms/models")},
		Client: comfyUI, Logger: slog.New(slog.DiscardHandler),
	}
	for _, option := range options {
		option(&cfg)
	}
	m.Host = workspace.New(cfg)
	t.Cleanup(func() { must(t, m.Close()) })
	for _, name := range []string{"ComfyUI/main.py", "ComfyUI/comfy/sd.py", "ComfyUI/models/LLM/words.bin", "packs/Interpolate/__init__.py"} {
		write(t, m.path(name), name)
	}
	m.launch = workspace.Launch{Dir: m.path("ComfyUI"), PackDir: m.path("packs"), UID: os.Geteuid(), GID: os.Getegid()}
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.dir, name) }
func (m *machine) job(name string) string  { return filepath.Join(m.JobDir(), name) }
func (m *machine) home(name string) string { return filepath.Join(m.HomeDir(), name) }

// restart starts ComfyUI, or starts it again, and returns the result of the self-check.
func (m *machine) restart() error {
	m.t.Helper()
	must(m.t, m.Reset(m.launch))
	m.Started(m)
	return m.Ready(m.t.Context())
}

func started(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t, "")
	must(t, m.restart())
	return m
}

func (m *machine) set(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *machine) Children() []int { return nil }

func (m *machine) EndChildren(context.Context, []int) error {
	m.set(func() { m.killed, m.liveAtEnd = m.killed+1, read(m.job("input/marker")) != "" })
	return nil
}

func (m *machine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var answer any = map[string]any{}
	switch {
	case m.noHook:
		http.NotFound(w, r)
		return
	case m.busy:
		http.Error(w, "A job is running.", http.StatusConflict)
		return
	case r.URL.Path == "/ws":
		m.waiters.connect(m.t, w, r)
		return
	case r.URL.Path == "/api/comfyume/begin":
		var asked struct {
			Keys        map[string]string
			ClearCaches bool `json:"clear_caches"`
		}
		if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
			m.t.Error(err)
		}
		m.keys, m.clearing = asked.Keys, asked.ClearCaches
	case r.URL.Path == "/api/comfyume/end" && m.report != nil:
		answer, m.report = m.report, nil
	case r.URL.Path == "/api/comfyume/end":
		answer = map[string]any{"bypassed": m.bypassed}
	case r.URL.Path == "/api/prompt":
		answer = map[string]any{"prompt_id": "check", "number": 1}
		if m.waiters.play(m, r) {
			break
		}
		const name = "comfyume-self-check.txt"
		if text, saves := m.checkJob(read(m.job(name))); saves {
			if err := os.WriteFile(m.job("output/"+name), []byte(text), 0o600); err != nil {
				m.t.Error(err)
			} else if err := os.Chown(m.job("output/"+name), m.launch.UID, -1); err != nil {
				m.t.Error(err)
			}
		}
	}
	if err := json.NewEncoder(w).Encode(answer); err != nil {
		m.t.Error(err)
	}
}

func savedFolder(user cluster.User) string { return "gw-files/room-" + string(user) + "/saved" }

func parse(t *testing.T, prompt string) *workflow.Graph {
	t.Helper()
	graph, err := workflow.ParseGraph([]byte(prompt))
	must(t, err)
	return graph
}

// prepare stages a job. inputs maps the name that the graph uses to the content.
func (m *machine) prepare(user cluster.User, prompt string, inputs map[string]string) *workspace.Job {
	m.t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(nodeInfo))
	must(m.t, err)
	j, err := m.NewJob("prompt", user)
	must(m.t, err)
	m.t.Cleanup(j.Close)
	for value, content := range inputs {
		must(m.t, j.CopyInput(jobs.Input{Value: value, Ref: cluster.Ref(content)}, strings.NewReader(content)))
	}
	must(m.t, j.Plan(parse(m.t, prompt), info, savedFolder(user+cluster.User(m.course))))
	return j
}

// run plays a whole job, with work in place of ComfyUI.
func (m *machine) run(user cluster.User, prompt string, inputs map[string]string, work func()) *workspace.Job {
	m.t.Helper()
	j := m.prepare(user, prompt, inputs)
	must(m.t, j.Begin(m.t.Context()))
	work()
	must(m.t, j.End(m.t.Context()))
	return j
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, name, content string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o755))
	must(t, os.WriteFile(name, []byte(content), 0o644))
}

// read returns "" for a file that cannot be read.
func read(name string) string {
	content, _ := os.ReadFile(name)
	return string(content)
}

// filesWith lists the regular files below dir whose content includes text.
func filesWith(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && strings.Contains(read(name), text) {
			found = append(found, name)
		}
		return err
	}))
	return found
}

// delivered opens each of a job's results and returns "path=content" for each.
func delivered(t *testing.T, j *workspace.Job) (all []string) {
	t.Helper()
	results, err := j.Results(100)
	must(t, err)
	for _, r := range results {
		file, _, err := j.Open(r.Path)
		must(t, err)
		content, err := io.ReadAll(file)
		must(t, err)
		must(t, file.Close())
		all = append(all, filepath.Join(r.Item.Type, r.Item.Subfolder, r.Item.Filename)+"="+string(content))
	}
	slices.Sort(all)
	return all
}
