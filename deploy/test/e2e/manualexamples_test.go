//go:build e2e

package e2e_test

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

const (
	shBlockPattern  = "(?s)```sh\n(.*?)```"
	iniBlockPattern = "(?s)```ini\n(.*?)```"
	curlLinePattern = `(?m)^\s*(curl .*)$`
)

// manualExamples returns the examples on a manual page. It requires an exact count, so that a new
// example cannot go untested.
func manualExamples(t *testing.T, page, pattern string, count int) (examples []string) {
	t.Helper()
	raw, err := os.ReadFile("../../guide/" + page)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(raw), -1) {
		examples = append(examples, match[1])
	}
	if len(examples) != count {
		t.Fatalf("%s has %d examples matching %q, but the test expects %d", page, len(examples), pattern, count)
	}
	return examples
}

// substituteInExample applies pairs of old and new text. Each old text must occur exactly once.
func substituteInExample(t *testing.T, example string, pairs ...string) string {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if n := strings.Count(example, pair[0]); n != 1 {
			t.Fatalf("%q occurs %d times, want once, in:\n%s", pair[0], n, example)
		}
		example = strings.Replace(example, pair[0], pair[1], 1)
	}
	return example
}

// forbiddenServer returns the HOST:PORT of a loopback server that fails the test on any request.
func forbiddenServer(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("unexpected request for %s%s", r.Host, r.URL.Path)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// exampleShell runs examples without the caller's environment, and with only a few programs on its
// PATH. Its curl fails on HTTP errors and connects only to the test's servers: any other address is
// diverted, without a DNS lookup, to a local server that fails the test.
type exampleShell struct {
	dir, bin string
	servers  []string // HOST:PORT
}

// newExampleShell is for tests that are not parallel: a process forked while the curl wrapper is
// being written would make it fail with "text file busy".
func newExampleShell(t *testing.T, serverURLs ...string) exampleShell {
	t.Helper()
	s := exampleShell{dir: t.TempDir(), bin: t.TempDir()}
	locate := func(program string) string {
		path, err := exec.LookPath(program)
		if err != nil {
			t.Fatalf("the examples need %s: %v", program, err)
		}
		return path
	}
	for _, program := range []string{"cat", "grep", "jq", "sleep", "wc"} {
		s.link(t, program, locate(program))
	}
	options := "-q --fail --silent --show-error --noproxy '*' --proto =http --max-time 60"
	for _, server := range serverURLs {
		u, err := url.Parse(server)
		if err != nil || !net.ParseIP(u.Hostname()).IsLoopback() || u.Port() == "" {
			t.Fatalf("%q is not a loopback address with a port", server)
		}
		s.servers = append(s.servers, u.Host)
		options += " --connect-to " + u.Host + ":" + u.Host
	}
	options += " --connect-to ::" + forbiddenServer(t) // curl uses the first rule that matches
	// Failures are also recorded in a file, because pipelines and loops hide the exit status.
	wrapper := fmt.Sprintf("#!/bin/sh\n'%s' %s \"$@\" && exit\nstatus=$?\necho \"curl $*\" >>\"$HOME/curl-failures\"\nexit $status\n", locate("curl"), options)
	if err := os.WriteFile(filepath.Join(s.bin, "curl"), []byte(wrapper), 0o700); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s exampleShell) link(t *testing.T, name, target string) {
	t.Helper()
	if err := os.Symlink(target, filepath.Join(s.bin, name)); err != nil {
		t.Fatal(err)
	}
}

// save writes a file for the shell, unless it contains a URL of anything but the test's servers.
func (s exampleShell) save(t *testing.T, name, text string) string {
	t.Helper()
	for _, match := range regexp.MustCompile(`\w+://([^/\s"'}]+)`).FindAllStringSubmatch(text, -1) {
		// $(cat is the node site's address, which is read from the state folder.
		if match[1] != "$(cat" && !slices.Contains(s.servers, match[1]) {
			t.Fatalf("%s contains %s, which is not one of the test's servers", name, match[0])
		}
	}
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// run runs sh and returns its combined output.
func (s exampleShell) run(t *testing.T, env []string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", args...)
	cmd.Dir, cmd.WaitDelay = s.dir, 5*time.Second
	cmd.Env = append([]string{"PATH=" + s.bin, "HOME=" + s.dir}, env...)
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		t.Fatalf("the example did not finish:\n%s", out)
	}
	return string(out), err
}

func (s exampleShell) requireArchivedFile(t *testing.T, archive string, want []byte) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(s.dir, archive))
	if err != nil {
		t.Fatal(err)
	}
	files, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		t.Fatalf("%s: %v", archive, err)
	}
	for _, file := range files.File {
		if got, err := fs.ReadFile(files, file.Name); err == nil && bytes.Equal(got, want) {
			return
		}
	}
	t.Errorf("none of the %d files in %s is the job's image", len(files.File), archive)
}

// TestManualHTTPExamples runs the examples in one shell, in order, because they share variables.
func TestManualHTTPExamples(t *testing.T) {
	a := e2e.Start(t, e2e.Options{
		// The agent must not download anything: its frontend comes from COMFYUME_WHEEL_DIR.
		Args: []string{"--node-docs=false", "--package-index=http://" + forbiddenServer(t) + "/simple"},
		// Without ADMIN_PASSWORD, the agent generates one and saves it in the credentials file.
		Env: []string{"ADMIN_PASSWORD="},
	})
	site, err := os.ReadFile(filepath.Join(a.StateDir, "site"))
	if err != nil {
		t.Fatal(err)
	}
	shell := newExampleShell(t, a.URL, "http://"+strings.TrimSpace(string(site)))
	shell.link(t, "comfyume-agent", e2e.Binary(t))

	api := manualExamples(t, "reference/http-api.md", shBlockPattern, 8)
	monitoring := manualExamples(t, "monitoring.md", curlLinePattern, 1)
	programs := manualExamples(t, "programs.md", curlLinePattern, 2)
	asParticipant := func(example string) string {
		return substituteInExample(t, example, "https://comfy.example.net/user007/", a.URL+"/user001/", "$COMFYUME_TOKEN", "$TOKEN")
	}
	examples := []struct {
		name, script string
		want         []string // patterns in the output
	}{
		{"variables", substituteInExample(t, api[0], "${GATEWAY:-http://127.0.0.1:8800}", "${GATEWAY:-"+a.URL+"}"), []string{`\A\s*\z`}},
		{"health", api[1], []string{`"ready":true`, `\{"name":"commit","ok":true\}`, `(?m)^[1-9]\d*$`}},
		{"ComfyUI routes", api[2], []string{`"name": ?"demo.png"`}},
		{"takes", api[3], nil}, // starred.zip is checked below
		{"resumable upload", api[4], []string{`"have":[1-9]`, `"name": ?"plate.png"`}},
		{"API v2", api[5], []string{`(?m)^event: status$`, `(?m)^succeeded$`}},
		{"dashboard", api[6], []string{`"done":2\b`}},
		{"node site", api[7], []string{`done\s*\z`}},
		{"monitoring", substituteInExample(t, monitoring[0], "https://comfy.example.net", a.URL, "sudo cat /var/lib/comfyume/token", `cat "$STATE/token"`), []string{`"ready":true`, `"name":"commit"`}},
		{"list jobs", asParticipant(programs[0]), []string{`"queue_running": ?\[\]`, `"queue_pending": ?\[\]`}},
		{"download", asParticipant(programs[1]), nil}, // work.zip is checked below
	}
	const separator = "--- end of example ---"
	var script strings.Builder
	for _, example := range examples {
		script.WriteString(example.script + "\necho '" + separator + "'\n")
	}
	out, err := shell.run(t, []string{"STATE=" + a.StateDir}, "-eu", shell.save(t, "examples.sh", script.String()))
	outputs := strings.Split(out, separator+"\n")
	if err != nil || len(outputs) != len(examples)+1 {
		t.Fatalf("the examples stopped after %d of %d: %v\n%s", len(outputs)-1, len(examples), err, out)
	}
	if failures, err := os.ReadFile(filepath.Join(shell.dir, "curl-failures")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("requests failed (%v):\n%s", err, failures)
	}
	for i, example := range examples {
		for _, pattern := range example.want {
			if !regexp.MustCompile(pattern).MatchString(outputs[i]) {
				t.Errorf("%s: the output does not match %s:\n%s", example.name, pattern, outputs[i])
			}
		}
	}

	image, err := os.ReadFile(filepath.Join(shell.dir, "demo.png"))
	if err != nil {
		t.Fatal(err)
	}
	if err := e2e.Uniform(image, 255, 64); err != nil {
		t.Errorf("demo.png: %v", err)
	}
	shell.requireArchivedFile(t, "starred.zip", image)
	shell.requireArchivedFile(t, "work.zip", image)
	for _, name := range []string{"demo.png", "plate.png"} {
		status, _, got, err := a.Client("user001").Do("GET", "/view?type=input&filename="+name, nil)
		if err != nil || status != http.StatusOK || !bytes.Equal(got, image) {
			t.Errorf("the uploaded %s differs from the job's image: status %d, %v", name, status, err)
		}
	}
}

func TestManualVerdaDeleteHook(t *testing.T) {
	script := manualExamples(t, "reference/hooks.md", shBlockPattern, 1)[0]
	settings := manualExamples(t, "reference/hooks.md", iniBlockPattern, 1)[0]

	mock := verdamock.New(verdamock.Config{})
	api := mock.Serve(t)
	own := mock.AddForeign("gpu-1", "1L40S.20V", time.Hour)
	mock.Adopt(own)
	mock.AddForeign("gpu-10", "1L40S.20V", time.Hour)
	shared := mock.AddSharedVolume("models", mock.Instances()[0].Location, 200)

	client := &e2e.Client{Base: api}
	send := func(method, path string, body map[string]string, want int) []byte {
		t.Helper()
		status, _, raw, err := client.Do(method, path, body, "Content-Type", "application/json")
		if err != nil || status != want {
			t.Fatalf("%s %s: status %d, %v: %s", method, path, status, err, raw)
		}
		return raw
	}
	grant := send("POST", "/oauth2/token", map[string]string{"grant_type": "client_credentials", "client_id": verdamock.ClientID, "client_secret": verdamock.ClientSecret}, http.StatusOK)
	var token struct {
		Access string `json:"access_token"`
	}
	if err := json.Unmarshal(grant, &token); err != nil {
		t.Fatal(err)
	}
	client.Token = token.Access
	// This puts the shared volume in the instance's own volume list.
	send("PUT", "/volumes", map[string]string{"action": "attach", "id": shared, "instance_id": own}, http.StatusAccepted)
	ownDisk, otherDisk := mock.Instances()[0].Volumes[0], mock.Instances()[1].Volumes[0]

	// existing lists the IDs of the running instances and of the volumes, including the trash.
	existing := func() (ids []string) {
		for _, instance := range mock.Instances() {
			if instance.Status == "running" {
				ids = append(ids, instance.ID)
			}
		}
		for _, path := range []string{"/volumes", "/volumes/trash"} {
			var volumes []struct{ ID string }
			client.JSON(t, "GET", path, nil, &volumes)
			for _, volume := range volumes {
				ids = append(ids, volume.ID)
			}
		}
		return ids
	}
	shell := newExampleShell(t, api)
	runHook := func(secret, hostname string) (string, error) {
		env := substituteInExample(t, settings, "VERDA_API=https://api.verda.com/v1\n", "VERDA_API="+api+"\n",
			"your-client-id", verdamock.ClientID, "your-client-secret", secret, "this-instances-hostname", hostname)
		return shell.run(t, nil, shell.save(t, "verda-delete", script), shell.save(t, "verda.env", env))
	}

	before := existing()
	for _, refusal := range []struct {
		name, secret, hostname, route string
		fault                         verdamock.Fault
		want                          string
	}{
		{name: "wrong secret", secret: "wrong", want: "error: 401"},
		{name: "unknown hostname", hostname: "gpu", want: "expected exactly one instance"},
		{name: "listing refused", route: "GET /instances", fault: verdamock.RateLimit, want: "error: 429"},
		{name: "deletion refused", route: "PUT /instances", fault: verdamock.ServerError, want: "error: 500"},
		{name: "failure inside a 207", route: "PUT /instances", fault: verdamock.ActionFails, want: "Verda answered 207"},
	} {
		if refusal.route != "" {
			mock.Inject(refusal.route, refusal.fault)
		}
		out, err := runHook(cmp.Or(refusal.secret, verdamock.ClientSecret), cmp.Or(refusal.hostname, "gpu-1"))
		if err == nil || !strings.Contains(out, refusal.want) {
			t.Errorf("%s: got %v and %q, want a non-zero exit and %q", refusal.name, err, out, refusal.want)
		}
		if got := existing(); !slices.Equal(got, before) {
			t.Fatalf("%s: the account has %v, want %v", refusal.name, got, before)
		}
	}

	if out, err := runHook(verdamock.ClientSecret, "gpu-1"); err != nil {
		t.Fatalf("the hook failed: %v\n%s", err, out)
	}
	if got, want := existing(), []string{mock.Instances()[1].ID, otherDisk, shared}; !slices.Equal(got, want) {
		t.Errorf("after deleting instance %s and volume %s, the account has %v, want %v", own, ownDisk, got, want)
	}
	if leftovers, violations := mock.Leftovers(), mock.Violations(); len(leftovers)+len(violations) > 0 {
		t.Errorf("leftovers: %v; violations: %v", leftovers, violations)
	}
}
