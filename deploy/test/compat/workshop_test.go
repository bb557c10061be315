//go:build compat

package compat

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// patience bounds waits for a condition. It only matters when a test is already failing.
const patience = 3 * time.Minute

// workshop drives one build with the commands and requests of a release, and records the replies.
type workshop struct {
	t       *testing.T
	release *release
	binary  string
	dir     string // working directory of commands
	agent   *e2e.Agent
	// loopback starts the agent on the loopback network instead of with --dev, which refuses invitations.
	loopback bool
	hall     string   // the loopback network's folder
	comfyUI  string   // the address of the loopback agent's ComfyUI; "" is sketch
	env      []string // added to the agent's environment
	// vars replace {name} in commands and requests, so that replies have the same label in every run.
	vars    map[string]string
	replies map[string]reply
}

// reply is the outcome of a command or request.
type reply struct {
	status    int // exit code or HTTP status
	mediaType string
	header    http.Header
	body      []byte
	stderr    string
}

func (r reply) json() any { return decode(r.body) }

func newWorkshop(t *testing.T, r *release, binary string) *workshop {
	w := &workshop{t: t, release: r, binary: binary, dir: t.TempDir(), vars: map[string]string{}, replies: map[string]reply{}}
	w.vars["dir"] = w.dir
	w.vars["date"] = time.Now().AddDate(0, 0, 7).Format(time.DateOnly)

	// A stand-in for the frontend, because unpacking the real one takes ten seconds per agent.
	var wheel bytes.Buffer
	files := zip.NewWriter(&wheel)
	index, err := files.Create("comfyui_frontend_package/static/index.html")
	must(t, err)
	_, err = io.WriteString(index, "<!doctype html><title>ComfyUI</title>")
	must(t, err)
	must(t, files.Close())
	w.write("frontend.whl", wheel.String())
	w.vars["wheel-sha256"] = fmt.Sprintf("%x", sha256.Sum256(wheel.Bytes()))
	w.write("templates/Invert.json", savedWorkflow("A template"))
	if w.hasFilm() {
		w.write("templates/Prepared.json", pageOnlyWorkflow)
	}
	must(t, os.Mkdir(filepath.Join(w.dir, "backups"), 0o700))
	return w
}

// write creates a file in the working directory.
func (w *workshop) write(name, content string) {
	w.t.Helper()
	path := filepath.Join(w.dir, name)
	must(w.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(w.t, os.WriteFile(path, []byte(content), 0o600))
}

var variable = regexp.MustCompile(`\{[a-z][a-z0-9-]*\}`)

func (w *workshop) expand(s string) string {
	w.t.Helper()
	return variable.ReplaceAllStringFunc(s, func(name string) string {
		value := w.vars[strings.Trim(name, "{}")]
		if value == "" {
			w.t.Fatalf("%s has no value for %s", s, name)
		}
		return value
	})
}

// words splits a command line at spaces and expands each word.
func (w *workshop) words(line string) (args []string) {
	w.t.Helper()
	for word := range strings.FieldsSeq(line) {
		args = append(args, w.expand(word))
	}
	return args
}

// has reports whether the release has a command.
func (w *workshop) has(command string) bool {
	_, ok := need(w.t, w.release.commands)[command]
	return ok
}

// backupFlags configures backups with the release's own flag names.
func (w *workshop) backupFlags() string {
	if w.release.name == "a23c8c2" {
		return "--keep=dir:{dir}/backups --keep-every=24h"
	}
	return "--backup-to=dir:{dir}/backups --backup-every=24h"
}

const commonFlags = `--hostname=studio --templates={dir}/templates --node-docs=false
	--frontend-version=9.9.9 --frontend-wheel={dir}/frontend.whl --frontend-sha256={wheel-sha256}`

// start runs the agent on a state folder in the working directory and waits until it is ready.
func (w *workshop) start(folder, flags string) {
	w.t.Helper()
	options := e2e.Options{
		Binary:   w.binary,
		StateDir: filepath.Join(w.dir, folder),
		Env:      append(privateEnvironment(w.dir), w.env...),
		Args:     w.words(commonFlags + " " + flags),
	}
	if w.loopback {
		if w.hall == "" {
			w.hall = e2e.Hall(w.t)
		}
		options.Roles, options.Name, options.Hall = "queue,gateway,gpu", "studio", w.hall
		options.Args = append(options.Args, "--comfyui-url="+cmp.Or(w.comfyUI, "sketch"), "--form")
	}
	w.agent = e2e.Start(w.t, options)
	w.connect()
}

// connect finds the site of the running agent, and waits until the workshop is usable.
func (w *workshop) connect() {
	w.t.Helper()
	w.vars["state"] = w.agent.StateDir
	for name, file := range map[string]string{"site": "site", "site-token": "token"} {
		content, err := os.ReadFile(filepath.Join(w.agent.StateDir, file))
		must(w.t, err)
		w.vars[name] = strings.TrimSpace(string(content))
	}
	// Releases report that they are ready before their accounts, workers and data format are.
	w.until("the accounts and the worker are ready", func() bool {
		return w.send("admin", "GET /admin/api/status", "").status == http.StatusOK &&
			w.send("user001", "GET /object_info/EmptyImage", "").status == http.StatusOK &&
			text(w.send("site", "GET /api/status", "").json(), "workers.0.state") == "idle"
	})
	if w.binary != e2e.Binary(w.t) { // today's build must not need this wait
		w.until("the release's data format is in use", func() bool { return w.dataFormat() >= w.release.format })
	}
}

func (w *workshop) dataFormat() int {
	w.t.Helper()
	format, err := strconv.Atoi(text(w.send("site", "GET /api/status", "").json(), "head.level"))
	must(w.t, err)
	return format
}

func (w *workshop) until(what string, condition func() bool) {
	w.t.Helper()
	e2e.Until(w.t, patience, what, condition)
}

// try runs a command with --json and records its reply, whatever its exit code.
func (w *workshop) try(line string) result {
	w.t.Helper()
	got := execute(w.t, w.binary, w.dir, nil, w.words("--json --timeout=3m --state-dir={state} "+line)...)
	w.replies[line] = reply{status: got.code, body: []byte(got.stdout), stderr: got.stderr}
	return got
}

// run is try for a command that must succeed. It returns the JSON output.
func (w *workshop) run(line string) any {
	w.t.Helper()
	got := w.try(line)
	if got.code != 0 {
		w.t.Fatalf("%s: %s exited with %d: %s", w.binary, line, got.code, got.stderr)
	}
	return got.json()
}

// send makes a request such as "GET /queue" without recording it. The sender is "site" for the
// node's own site, "anonymous", "token:VAR", "cookie:VAR", or a username whose password is in vars.
func (w *workshop) send(sender, request, body string, header ...string) reply {
	w.t.Helper()
	got, _ := w.exchange(sender, request, body, header...)
	return got
}

func (w *workshop) exchange(sender, request, body string, header ...string) (reply, []*http.Cookie) {
	w.t.Helper()
	method, path, _ := strings.Cut(w.expand(request), " ")
	base := w.agent.URL
	if sender == "site" {
		base = "http://" + w.vars["site"]
	}
	req, err := http.NewRequestWithContext(w.t.Context(), method, base+path, strings.NewReader(body))
	must(w.t, err)
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Content-Type", "application/json")
	switch kind, name, _ := strings.Cut(sender, ":"); kind {
	case "anonymous":
	case "site":
		req.Header.Set("Authorization", "Bearer "+w.vars["site-token"])
	case "token":
		req.Header.Set("Authorization", "Bearer "+w.vars[name])
	case "cookie":
		req.Header.Set("Cookie", w.vars[name])
	case "admin":
		req.SetBasicAuth("admin", "secret-admin")
	case "user001":
		req.SetBasicAuth(sender, cmp.Or(w.vars[sender+"-password"], w.agent.Client(sender).Pass))
	default:
		req.SetBasicAuth(sender, w.vars[sender+"-password"])
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	client := http.Client{Timeout: patience, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	must(w.t, err)
	got := reply{status: resp.StatusCode, header: resp.Header}
	if contentType := resp.Header.Get("Content-Type"); contentType != "" {
		got.mediaType, _, err = mime.ParseMediaType(contentType)
		must(w.t, err)
	}
	if got.mediaType != "text/event-stream" && path != "/api/pictures" { // these streams never end
		got.body, err = io.ReadAll(resp.Body)
		must(w.t, err)
	}
	must(w.t, resp.Body.Close())
	return got, resp.Cookies()
}

// call makes a request that must succeed, records its reply and returns the JSON body.
func (w *workshop) call(sender, request, body string, header ...string) any {
	w.t.Helper()
	got := w.send(sender, request, body, header...)
	if got.status >= 300 {
		w.t.Fatalf("%s: %s as %s returned %d: %.300s", w.binary, request, sender, got.status, got.body)
	}
	w.replies[sender+" "+request] = got
	return got.json()
}

// keep stores a field of a reply as a variable.
func (w *workshop) keep(name string, document any, path string) {
	w.t.Helper()
	if w.vars[name] = text(document, path); w.vars[name] == "" {
		w.t.Fatalf("%s: field .%s is missing from %v", w.binary, path, document)
	}
}

func (w *workshop) encode(v any) string {
	w.t.Helper()
	raw, err := json.Marshal(v)
	must(w.t, err)
	return string(raw)
}

// awaitJob waits until a job has ended, and returns its history entry.
func (w *workshop) awaitJob(user, job string) (entry any) {
	w.t.Helper()
	w.until(job+" has ended", func() bool {
		entry = field(w.send(user, "GET /history/{"+job+"}", "").json(), w.vars[job])
		return entry != nil
	})
	return entry
}
