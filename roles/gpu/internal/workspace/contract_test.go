package workspace_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/sketch"
)

func TestSketchHookContract(t *testing.T) {
	checkHookContract(t, func(host *workspace.Host) string {
		server, err := sketch.New(sketch.Config{Dir: host.JobDir(), Workspaces: true})
		must(t, err)
		var running sync.WaitGroup
		running.Go(func() {
			if err := server.Run(t.Context()); err != nil {
				t.Error(err)
			}
		})
		t.Cleanup(running.Wait)
		return server.URL()
	})
}

// checkHookContract holds sketch and hook.py to the same behaviour. start runs one of them in the
// host's folders until the test ends, and returns its URL.
func checkHookContract(t *testing.T, start func(*workspace.Host) string) {
	var addr string
	comfyUI, err := client.New(client.Config{BaseURL: "http://127.0.0.1", Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}})
	must(t, err)
	dir := t.TempDir()
	host := workspace.New(workspace.Config{Work: filepath.Join(dir, "0"), Machine: dir, Client: comfyUI, Logger: slog.New(slog.DiscardHandler)})
	must(t, host.Reset(workspace.Launch{Dir: filepath.Join(dir, "none"), UID: os.Geteuid(), GID: os.Getegid()}))
	addr = strings.TrimPrefix(start(host), "http://")
	host.Started(&machine{Host: host})

	for _, c := range []struct {
		name  string
		check func(hookClient)
	}{
		{"the self-check passes and its nodes exist only while it runs", checkSelfCheck},
		{"prompts are refused outside their job", checkPromptsNeedAJob},
		{"the report describes the job and nothing else remains", checkReport},
		{"keys separate cached results", checkCacheKeys},
		{"a job's prompts appear as one", checkSeveralPrompts},
		{"a failure stops the whole job", checkFailure},
		{"an interrupt stops the whole job", checkInterrupt},
		{"no web files are listed without node packs", checkWebFiles},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			must(t, host.Ready(ctx)) // It also replaces the workspace with an empty one.
			c.check(hookClient{t, ctx, comfyUI, host})
		})
	}
}

// hookClient uses the hook's routes directly.
type hookClient struct {
	*testing.T
	ctx     context.Context
	comfyUI *client.Client
	host    *workspace.Host
}

type hookReport struct {
	Prompts   int
	Written   map[string][]string
	Downloads [][2]int64
	Bypassed  []string
	History   *comfy.HistoryEntry
}

// statusOf returns the HTTP status of a failed request, or 200.
func (c hookClient) statusOf(err error) int {
	c.Helper()
	if rejected, ok := errors.AsType[*comfy.PromptError](err); ok {
		return rejected.HTTPStatus()
	}
	if status, ok := errors.AsType[*client.StatusError](err); ok {
		return status.Status
	}
	must(c.T, err)
	return http.StatusOK
}

func (c hookClient) equal(what string, got, want any) {
	c.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		c.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (c hookClient) get(path string) string {
	c.Helper()
	raw, err := c.comfyUI.GetJSON(c.ctx, path)
	must(c.T, err)
	return strings.ReplaceAll(string(raw), ": ", ":")
}

// tryBegin begins a job of a new user, unless fields say otherwise.
func (c hookClient) tryBegin(fields map[string]any) (id string, status int) {
	id = uuid.NewString()
	request := map[string]any{"id": id, "dir": c.host.JobDir(), "keys": map[string]string{}, "other": id, "no_files": id, "a_later_field": 1}
	maps.Copy(request, fields)
	_, err := c.comfyUI.PostJSON(c.ctx, "/comfyume/begin", request)
	return id, c.statusOf(err)
}

func (c hookClient) begin(fields map[string]any) string {
	c.Helper()
	id, status := c.tryBegin(fields)
	if status != http.StatusOK {
		c.Fatalf("begin: status %d", status)
	}
	return id
}

func (c hookClient) tryEnd(id string) (report hookReport, status int) {
	raw, err := c.comfyUI.PostJSON(c.ctx, "/comfyume/end", map[string]string{"id": id, "dir": c.host.Live()})
	if err == nil {
		err = json.Unmarshal(raw, &report)
	}
	return report, c.statusOf(err)
}

// end waits for the job's prompts to finish.
func (c hookClient) end(id string) hookReport {
	c.Helper()
	for {
		switch report, status := c.tryEnd(id); status {
		case http.StatusOK:
			return report
		case http.StatusConflict:
			time.Sleep(5 * time.Millisecond)
		default:
			c.Fatalf("end: status %d", status)
		}
	}
}

func (c hookClient) tryPrompt(id, clientID, nodes string) int {
	_, err := c.comfyUI.Prompt(c.ctx, fmt.Appendf(nil, `{"prompt_id":%q,"client_id":%q,"extra_data":{"note":"private"},"prompt":{%s}}`, id, clientID, nodes))
	return c.statusOf(err)
}

func (c hookClient) prompt(id, clientID, nodes string) {
	c.Helper()
	if status := c.tryPrompt(id, clientID, nodes); status != http.StatusOK {
		c.Fatalf("prompt: status %d", status)
	}
}

// savedImage returns the nodes 1 and 2, and a saver that has the given ID and uses it as its prefix.
func savedImage(saver string) string {
	return fmt.Sprintf(`"1":{"class_type":"EmptyImage","inputs":{"width":8,"height":8,"batch_size":1,"color":1}},
		"2":{"class_type":"ImageInvert","inputs":{"image":["1",0]}},
		%q:{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":%[1]q}}`, saver)
}

// gatedNodes wait until a file's name arrives through a named pipe, and then copy that file.
const gatedNodes = `"7":{"class_type":"ComfyumeSelfCheckLoader","inputs":{"name":"input/gate","outside":""}},
	"8":{"class_type":"ComfyumeSelfCheckLoader","inputs":{"name":["7",0],"outside":""}},
	"9":{"class_type":"ComfyumeSelfCheckSaver","inputs":{"name":"copy.txt","text":["8",0]}}`

// beginGated begins a job and waits until its prompt is blocked in gatedNodes, which release resumes.
func (c hookClient) beginGated(clientID, nodes string) (id string, release func(file string)) {
	c.Helper()
	pipe := filepath.Join(c.host.JobDir(), "input/gate")
	must(c.T, syscall.Mkfifo(pipe, 0o600))
	write(c.T, filepath.Join(c.host.JobDir(), "input/present.txt"), "text")
	id = c.begin(map[string]any{"self_check": true})
	c.prompt(id, clientID, nodes)
	for {
		gate, err := os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails while there is no reader
		if err != nil {
			must(c.T, c.ctx.Err())
			time.Sleep(5 * time.Millisecond)
			continue
		}
		c.Cleanup(func() { _ = gate.Close() }) // After a failure, this unblocks the node.
		return id, func(file string) {
			_, err := gate.WriteString(file)
			must(c.T, errors.Join(err, gate.Close()))
		}
	}
}

func checkSelfCheck(c hookClient) {
	c.equal("checked", c.host.Checked(), true)
	id := c.begin(map[string]any{"self_check": true})
	c.equal("listed during the self-check", strings.Contains(c.get("/object_info"), "ComfyumeSelfCheckSaver"), true)
	c.end(id)
	id = c.begin(nil)
	c.equal("listed in an ordinary job", strings.Contains(c.get("/object_info"), "ComfyumeSelfCheck"), false)
	c.equal("their prompt in an ordinary job", c.tryPrompt(id, "tab", gatedNodes), http.StatusBadRequest)
	c.equal("prompts", c.end(id).Prompts, 0)
}

func checkPromptsNeedAJob(c hookClient) {
	c.equal("between jobs", c.tryPrompt(uuid.NewString(), "tab", savedImage("3")), http.StatusInternalServerError)
	earlier := c.begin(nil)
	c.end(earlier)
	id := c.begin(nil)
	c.equal("for an earlier job", c.tryPrompt(earlier, "tab", savedImage("3")), http.StatusInternalServerError)
	c.equal("a late end of the earlier job", c.end(earlier), hookReport{})
	c.prompt(id, "tab", savedImage("3"))
	c.equal(`prompts, when ended with the ID ""`, c.end("").Prompts, 1)
}

func checkReport(c hookClient) {
	write(c.T, filepath.Join(c.host.JobDir(), "output/staged.png"), "an earlier result")
	id := c.begin(nil)
	c.prompt(id, "tab", savedImage("3"))
	report := c.end(id)
	entry := report.History
	if entry == nil {
		c.Fatal("the report has no history")
	}
	c.equal("prompts", report.Prompts, 1)
	c.equal("written", report.Written, map[string][]string{"3": {"output/3_00001_.png"}})
	c.equal("downloads and bypassed patches", len(report.Downloads)+len(report.Bypassed), 0)
	c.equal("status", entry.Status.StatusStr, comfy.HistorySuccess)
	c.equal("prompt", []any{entry.Prompt.PromptID, string(entry.Prompt.Prompt), string(entry.Prompt.ExtraData), entry.Prompt.Outputs}, []any{id, "{}", "{}", []string{"3"}})
	output, _ := entry.Outputs.Lookup("3")
	files, err := comfy.OutputFiles(output)
	if err != nil || len(files) != 1 || files[0].Item != (comfy.FileItem{Filename: "3_00001_.png", Type: "output"}) {
		c.Errorf("output %s, %v", output, err)
	}
	c.equal("history afterwards", c.get("/history"), "{}")
	c.equal("the log mentions the job", strings.Contains(c.get("/internal/logs"), "got prompt"), false)
	c.equal("a second end", c.end(id), hookReport{})
}

func checkCacheKeys(c hookClient) {
	const clearing = "a job that clears the caches still uses them"
	for _, step := range []struct {
		what, user string
		keys       map[string]string
		cached     string
	}{
		{"a first job", "ann", map[string]string{"1": "", "2": "ann", "3": "ann"}, ""},
		{"a repeat saves again", "ann", map[string]string{"1": "", "2": "ann", "3": "ann"}, "1 2"},
		{"another user only gets the shared node", "bob", map[string]string{"1": "", "2": "bob", "3": "bob"}, "1"},
		{"a node without a key gets the job's", "bob", map[string]string{"1": ""}, "1 2"},
		{"later nodes inherit a key", "bob", map[string]string{"1": "bob/file", "2": "bob", "3": "bob"}, ""},
		{clearing, "bob", map[string]string{"1": "bob/file"}, "1 2"},
		{"nothing is cached after that", "bob", map[string]string{"1": "bob/file"}, ""},
	} {
		id := c.begin(map[string]any{"keys": step.keys, "other": step.user, "no_files": step.user, "clear_caches": step.what == clearing})
		c.prompt(id, "tab", savedImage("3"))
		report := c.end(id)
		var cached struct{ Nodes []string }
		message, _ := report.History.Status.Message(events.TypeExecutionCached)
		must(c.T, message.Decode(&cached))
		c.equal(step.what, strings.Join(slices.Sorted(slices.Values(cached.Nodes)), " "), step.cached)
		c.equal(step.what+": files written", len(report.Written["3"]), 1)
	}
}

func checkSeveralPrompts(c hookClient) {
	socket, err := c.comfyUI.Dial(c.ctx, "first-tab", nil)
	must(c.T, err)
	defer func() { _ = socket.Close() }() // It is only read.
	_, err = socket.Read(c.ctx)           // The first message confirms the subscription.
	must(c.T, err)
	id, release := c.beginGated("first-tab", gatedNodes+","+savedImage("3"))
	c.prompt(uuid.NewString(), "another-tab", savedImage("4"))
	_, status := c.tryBegin(nil)
	c.equal("begin while running", status, http.StatusConflict)
	_, status = c.tryEnd(id)
	c.equal("end while running", status, http.StatusConflict)
	release("input/present.txt")

	var heard []string
	for ended := false; !ended; {
		e, err := socket.Read(c.ctx)
		must(c.T, err)
		if m := e.Message; m != nil && (m.Type == events.TypeExecuted || m.Terminal() || m.Ends()) {
			about, _ := m.PromptID()
			c.equal("the prompt ID of "+m.Type, about, id)
			heard, ended = append(heard, m.Type), m.Ends()
		}
	}
	c.equal("events", heard, []string{"executed", "executed", "execution_success", "executing"})
	c.prompt(uuid.NewString(), "tab", savedImage("5")) // It is too late, and is dropped.
	report := c.end(id)
	c.equal("prompts", report.Prompts, 2)
	c.equal("written", report.Written, map[string][]string{"3": {"output/3_00001_.png"}, "4": {"output/4_00001_.png"}, "9": {"output/copy.txt"}})
	for _, node := range []string{"3", "4"} {
		_, ok := report.History.Outputs.Lookup(node)
		c.equal("history has the output of node "+node, ok, true)
	}
}

func checkFailure(c hookClient) {
	id, release := c.beginGated("tab", gatedNodes)
	c.prompt(id, "tab", savedImage("4"))
	release("input/missing.txt")
	report := c.end(id)
	var failure events.ExecutionErrorData
	message, _ := report.History.Status.Message(events.TypeExecutionError)
	must(c.T, message.Decode(&failure))
	c.equal("failure", []string{failure.PromptID, failure.NodeID, failure.ExceptionType}, []string{id, "8", "FileNotFoundError"})
	c.equal("written", report.Written, map[string][]string{})
}

func checkInterrupt(c hookClient) {
	id, release := c.beginGated("tab", gatedNodes)
	c.prompt(id, "tab", savedImage("4"))
	must(c.T, c.comfyUI.Interrupt(c.ctx, id))
	c.prompt(id, "tab", savedImage("5"))
	release("input/present.txt")
	report := c.end(id)
	c.equal("interrupted", report.History.Status.Interrupted(), true)
	c.equal("prompts", report.Prompts, 2)
	c.equal("written", report.Written, map[string][]string{})
}

func checkWebFiles(c hookClient) { c.equal("files", c.get("/comfyume/web"), `{"files":[]}`) }
