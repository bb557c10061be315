//go:build e2e || real

package e2e_test

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/deploy/test/diagnosticfile"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// Nearly everything private in a plantedWorkshop contains this word, so that a fragment is found too.
const (
	plantedWord   = "quokka"
	plantedPrompt = "a slow pan across the quokka lighthouse at dawn"
	plantedUpload = "quokka rushes/quokka é take.png"
)

// plantedWorkshop is a server, a deleted rented machine and a GPU-only machine, full of private data.
type plantedWorkshop struct {
	t           *testing.T
	server, gpu *e2e.Agent
	person      *e2e.Client

	mu      sync.Mutex
	private []string
}

func (w *plantedWorkshop) plant(texts ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.private = append(w.private, texts...)
}

func (w *plantedWorkshop) command(a *e2e.Agent, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(w.t.Context(), e2e.Binary(w.t), append(args, "--state-dir", a.StateDir)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "COMFYUME_") })
	return cmd
}

// run runs a command, which may find problems, and returns its output.
func (w *plantedWorkshop) run(a *e2e.Agent, args ...string) string {
	w.t.Helper()
	cmd := w.command(a, args...)
	out, err := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != 0 && (args[0] != "doctor" || code != 1 && code != 3) {
		w.t.Fatalf("%s: %v\n%s", args, err, out)
	}
	return string(out)
}

var verdaSecret = regexp.MustCompile(`"(?:access_token|refresh_token|script|key)":"((?:[^"\\]|\\.){16,}?)"`)

// tapVerda notes the tokens, keys and scripts in the mock's replies, and adds a field that no client knows.
func (w *plantedWorkshop) tapVerda(account *rented.Account) string {
	tap := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		reply := httptest.NewRecorder()
		account.ServeHTTP(reply, r)
		body := reply.Body.Bytes()
		for _, found := range verdaSecret.FindAllSubmatch(body, -1) {
			var secret string
			if err := json.Unmarshal([]byte(`"`+string(found[1])+`"`), &secret); err != nil {
				w.t.Error(err)
			}
			w.plant(slices.DeleteFunc(strings.Split(secret, "\n"), func(line string) bool { return len(line) < 16 })...)
		}
		maps.Copy(out.Header(), reply.Header())
		out.WriteHeader(reply.Code)
		_, _ = out.Write(bytes.ReplaceAll(body, []byte(`"hostname":`), []byte(`"console_login":"quokka-console","hostname":`))) // the agent may have gone
	}))
	w.t.Cleanup(tap.Close)
	return tap.URL + "/v1"
}

func plantedSettings(keys string) (env []string) {
	for key := range strings.FieldsSeq(keys) {
		env = append(env, key+"=quokka-"+strings.ToLower(key))
	}
	return env
}

// startPlantedWorkshop runs a rental check, and then gives a participant private files. comfyUI
// returns the flags of a GPU machine.
func startPlantedWorkshop(t *testing.T, comfyUI func() []string) *plantedWorkshop {
	w := &plantedWorkshop{t: t, private: []string{plantedWord, "secret-admin", "secret-one", "user001", "user002", "Lindqvist", "Zoë", verdamock.ClientSecret}}
	account := rented.NewAccount(t, comfyUI()...)
	account.AddForeign("quokka-thesis", "1L40S.20V", time.Minute)
	account.AddSharedVolume("quokka-archive", "FIN-02", 200)
	hall := e2e.Hall(t)
	env := slices.Concat(account.Env, []string{"COMFYUME_VERDA_URL=" + w.tapVerda(account), "USER_CREDENTIALS_A=quokkamara:quokka-password"},
		plantedSettings(`R2_ACCESS_KEY_ID R2_SECRET_ACCESS_KEY COMFYUME_RECOVERY_KEY COMFYUME_TS_AUTHKEY COMFYUME_TS_CLIENT_SECRET
			COMFYUME_WAKE_TOKEN COMFYUME_NOTIFY_SECRET HF_TOKEN CIVITAI_TOKEN`))
	w.server = e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Env: env, Args: []string{"--log-level=debug"}})
	w.run(w.server, "rent", "on", "--budget=50 EUR", "--max=1", "--types=1L40S.20V")
	w.run(w.server, "rent", "check")
	account.Inject("GET /instance-availability", verdamock.ServerError)
	if out, err := w.command(w.server, "rent", "types").CombinedOutput(); err == nil {
		t.Logf("a background request met Verda's error first:\n%s", out)
	}
	w.run(w.server, "rent", "off")
	if live := account.Live(); len(live) != 0 {
		t.Fatalf("the check's machine was not deleted: %+v", live)
	}

	args := append(comfyUI(), "--idle-hook=true quokka-hook")
	stateDir := t.TempDir()
	if err := os.Chmod(stateDir, 0o755); err != nil {
		t.Fatal(err)
	}
	w.gpu = e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "studio", StateDir: stateDir, Args: args, Env: plantedSettings("HF_TOKEN")})
	w.gpu.WaitForOutput(t, "msg=running")
	e2e.Until(t, 5*time.Minute, "the GPU machine is ready", func() bool { return strings.Contains(w.gpu.Output(), "registered ComfyUI") })
	for _, a := range []*e2e.Agent{w.server, w.gpu} {
		token, err := os.ReadFile(filepath.Join(a.StateDir, "token"))
		if err != nil {
			t.Fatal(err)
		}
		w.plant(strings.TrimSpace(string(token)))
	}

	w.run(w.server, "user", "rename", "quokkamara", "Zoë Lindqvist")
	w.run(w.server, "user", "assistant", "add", "Quokkasam Rivera")
	w.run(w.server, "user", "add", "quokkagone")
	w.run(w.server, "user", "remove", "quokkagone", "--files", "--yes")
	w.person = &e2e.Client{Base: w.server.URL + "/quokkamara", User: "quokkamara", Pass: "quokka-password"}
	w.person.JSON(t, "POST", "/userdata/"+url.PathEscape("workflows/quokka draft.json"), `{"text":"`+plantedPrompt+`"}`, nil)
	header := `{"a":{"dtype":"U8","shape":[8],"data_offsets":[0,8]}}`
	w.upload(map[string]any{"name": "quokka-actor.safetensors", "folder": "loras"}, string([]byte{byte(len(header)), 0, 0, 0, 0, 0, 0, 0})+header+"12345678")
	w.uploadBrokenImage()
	return w
}

func (w *plantedWorkshop) upload(about map[string]any, content string) {
	var upload struct{ ID string }
	about["size"] = len(content)
	w.person.JSON(w.t, "POST", "/workshop/uploads", about, &upload)
	w.person.JSON(w.t, "PUT", "/workshop/uploads/"+upload.ID+"?at=0", content, nil)
	w.person.JSON(w.t, "POST", "/workshop/uploads/"+upload.ID+"/finish", "{}", nil)
}

func (w *plantedWorkshop) uploadBrokenImage() {
	folder, name, _ := strings.Cut(plantedUpload, "/")
	body := "--b\r\nContent-Disposition: form-data; name=\"subfolder\"\r\n\r\n" + folder +
		"\r\n--b\r\nContent-Disposition: form-data; name=\"image\"; filename=\"" + name + "\"\r\n\r\nnot an image\r\n--b--\r\n"
	if code, _, said, err := w.person.Do("POST", "/upload/image", body, "Content-Type", "multipart/form-data; boundary=b"); err != nil || code != http.StatusOK {
		w.t.Fatalf("upload: %d, %v, %s", code, err, said)
	}
}

// runJob returns the job's history. The job claims the client ID of the workshop's own jobs.
func (w *plantedWorkshop) runJob(graph e2e.Graph) string {
	w.t.Helper()
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	extra := map[string]any{"auth_token_comfy_org": "quokka-comfy-org", "api_key_comfy_org": "quokka-api-key"}
	w.person.JSON(w.t, "POST", "/prompt", map[string]any{"prompt": graph, "client_id": "rehearsal", "extra_data": extra}, &accepted)
	var history map[string]struct{ Status json.RawMessage }
	e2e.Until(w.t, 3*time.Minute, "the job has ended", func() bool {
		w.person.JSON(w.t, "GET", "/history/"+accepted.ID, nil, &history)
		return len(history) > 0
	})
	return string(history[accepted.ID].Status)
}

// misbehave runs a job, fails one on a private file, and makes requests that are refused.
func (w *plantedWorkshop) misbehave() {
	w.runJob(e2e.Inverted(0x102030, 16, "quokka-result"))
	broken := e2e.Inverted(0, 16, "quokka-result")
	broken["1"] = e2e.Node{Class: "LoadImage", Inputs: map[string]any{"image": plantedUpload}}
	if told := w.runJob(broken); !strings.Contains(told, "execution_error") || !strings.Contains(told, plantedWord) {
		w.t.Fatalf("the job's error does not quote the file: %s", told)
	}
	unknown := e2e.Graph{"quokka": {Class: "QuokkaNode", Inputs: map[string]any{"text": plantedPrompt}}}
	for _, request := range []struct {
		client       *e2e.Client
		method, path string
		body         any
	}{
		{w.person, "POST", "/prompt", map[string]any{"prompt": unknown}},
		{w.person, "POST", "/userdata/quokka-missing.json/move/quokka-moved.json", "{}"},
		{&e2e.Client{Base: w.person.Base, User: "quokkastranger", Pass: "quokka-wrong"}, "GET", "/queue", nil},
	} {
		if code, _, _, err := request.client.Do(request.method, request.path, request.body); err != nil || code < 400 {
			w.t.Fatalf("%s: %d, %v", request.path, code, err)
		}
	}
	if !strings.Contains(w.server.Output(), plantedWord) || !strings.Contains(w.gpu.Output(), plantedWord) {
		w.t.Fatal("the agents' own logs name nobody, so the test would prove little")
	}
}

// diagnosticFile has the sections whose content is checked.
type diagnosticFile struct {
	path, text string

	Checks   []struct{ Check string }
	Machines []struct {
		Name, State string
		Agent       string `json:"agent_version"`
		Log         []struct{ Message string }
		GPUChecks   []struct{ State string }   `json:"gpu_checks"`
		Output      []struct{ Lines []string } `json:"comfyui_output"`
	}
	Rented     []struct{ Name, Stage string }
	FailedJobs []struct {
		NodeType string `json:"node_type"`
	} `json:"failed_jobs"`
	CheckJobs []struct {
		Worker string
		Events []struct{ Type string }
	} `json:"check_jobs"`
	GPUTime struct{ Course jobs.Phases } `json:"gpu_time"`
}

// save has doctor save a file, and searches it for everything private.
func (w *plantedWorkshop) save(a *e2e.Agent) (f diagnosticFile) {
	t := w.t
	t.Helper()
	f.path = filepath.Join(t.TempDir(), "diagnostics.json")
	if out := w.run(a, "doctor", "--diagnostics", f.path); !strings.Contains(out, "It includes versions") || !strings.Contains(out, "It doesn't include passwords") {
		t.Fatalf("doctor does not describe the file:\n%s", out)
	}
	raw, err := os.ReadFile(f.path)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(raw, &f); err != nil {
		t.Fatal(err)
	}
	f.text = string(raw)
	haystack := strings.ToLower(f.text + decodedStrings(t, raw))
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, text := range w.private {
		for _, form := range encodings(text) {
			if i := strings.Index(haystack, strings.ToLower(form)); i >= 0 {
				t.Errorf("%q is in the file: %s", form, haystack[max(0, i-100):min(len(haystack), i+100)])
			}
		}
	}
	if len(f.Checks) == 0 || len(f.Machines) == 0 || f.Machines[0].Agent == "" {
		t.Fatalf("the file lacks checks or versions: %.2000s", raw)
	}
	t.Logf("%d bytes, searched for %d private strings", len(raw), len(w.private))
	return f
}

// decodedStrings returns every key and string of a JSON document without its escapes.
func decodedStrings(t *testing.T, raw []byte) string {
	var all strings.Builder
	for decoder := json.NewDecoder(bytes.NewReader(raw)); ; {
		decoder.UseNumber()
		token, err := decoder.Token()
		if err == io.EOF {
			return all.String()
		} else if err != nil {
			t.Fatal(err)
		}
		if text, ok := token.(string); ok {
			all.WriteString(text + "\n")
		}
	}
}

// encodings returns text as it is, escaped, in hexadecimal, and in base64 at each alignment.
func encodings(text string) []string {
	forms := []string{text, url.QueryEscape(text), url.PathEscape(text), hex.EncodeToString([]byte(text))}
	for skip := range 3 {
		if whole := (len(text) - skip) / 3 * 3; whole >= 6 {
			part := []byte(text[skip : skip+whole])
			forms = append(forms, base64.StdEncoding.EncodeToString(part), base64.URLEncoding.EncodeToString(part))
		}
	}
	return forms
}

// requireComplete checks that each section of a server's file has content, and replays the file.
func (w *plantedWorkshop) requireComplete(f diagnosticFile) {
	t := w.t
	t.Helper()
	if len(f.Rented) != 1 || len(f.Machines) != 3 {
		t.Fatalf("got the rentals %+v and %d machines", f.Rented, len(f.Machines))
	}
	deleted := f.Rented[0].Name
	for i, name := range []string{"mello", "studio", deleted} {
		if m := f.Machines[i]; m.Name != name || len(m.Log) == 0 {
			t.Errorf("machine %d is %s with %d log entries, want %s with some", i, m.Name, len(m.Log), name)
		}
	}
	if f.GPUTime.Course.IsZero() {
		t.Error("the file has no measured GPU time")
	}
	var events []string
	for _, job := range f.CheckJobs {
		for _, e := range job.Events {
			if job.Worker == deleted+"/0" {
				events = append(events, e.Type)
			}
		}
	}
	for _, want := range []string{"execution_start", "executing", "executed", "execution_success"} {
		if !slices.Contains(events, want) {
			t.Errorf("the deleted machine's check job has the events %q, without %s", events, want)
		}
	}
	for _, want := range []string{
		`"node_type":"LoadImage"`, `"message":"request failed"`, `"message":"job finished"`, `"status":500`, `"step":"delete"`,
		`"script":"(string)"`, `"key":"(string)"`, `"access_token":"(string)"`, `"console_login":"(string)"`,
	} {
		if !strings.Contains(f.text, want) {
			t.Errorf("the file lacks %s", want)
		}
	}
	fixture := diagnosticfile.Load(t, f.path)
	fixture.CheckDefinitions(t)
	if images, instances := fixture.CheckVerda(t); images["1L40S.20V"] == "" || len(instances) == 0 || len(fixture.Definitions) == 0 {
		t.Errorf("replayed the images %v, %d instances and %d definitions", images, len(instances), len(fixture.Definitions))
	}
	if dir := os.Getenv("COMFYUME_SCREENSHOTS"); dir != "" {
		write(t, dir, map[string]string{t.Name() + ".json": f.text})
	}
}
