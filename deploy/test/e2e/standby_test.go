//go:build e2e

package e2e_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// standbyTest is a workshop on the test tailnet, with Funnel.
type standbyTest struct {
	*testing.T
	control *controltest.Control
	ingress *controltest.Ingress
}

func (t standbyTest) check(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (t standbyTest) start(o e2e.Options) (*e2e.Agent, *e2e.Client) {
	o.Roles, o.Env = "gateway,queue", append(o.Env, t.ingress.Env()...)
	o.Args = append(o.Args, "--network=tailnet")
	a := e2e.Start(t, o)
	return a, &e2e.Client{Base: a.URL + "/admin/api", User: "admin", Pass: "secret-admin"}
}

func (t standbyTest) await(admin *e2e.Client, what string, is func(status.StandbyServer) bool) (view status.View) {
	t.Helper()
	e2e.Until(t, 3*time.Minute, what, func() bool {
		view = status.View{}
		code, _, body, err := admin.Do("GET", "/status", nil)
		return err == nil && code == 200 && json.Unmarshal(body, &view) == nil && len(view.Standbys) == 1 && is(view.Standbys[0])
	})
	return view
}

// visit returns status 0 if the address can't be reached.
func (t standbyTest) visit(address string, as *e2e.Client) (code int, body string) {
	t.Helper()
	transport := t.ingress.Transport()
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), "GET", address, nil)
	t.check(err)
	if as != nil {
		req.SetBasicAuth(as.User, as.Pass)
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, err.Error()
	}
	raw, err := io.ReadAll(resp.Body)
	if err = errors.Join(err, resp.Body.Close()); err != nil {
		return 0, err.Error()
	}
	if resp.ProtoMajor != 2 {
		t.Errorf("%s was served over %s", address, resp.Proto)
	}
	return resp.StatusCode, string(raw)
}

func (t standbyTest) run(a *e2e.Agent, args ...string) string {
	t.Helper()
	cmd := exec.Command(e2e.Binary(t), append(args, "--state-dir="+a.StateDir)...)
	cmd.Env = []string{"HOME=" + a.StateDir}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return string(out)
}

func TestStandbyContinuesAtItsSpareAddress(test *testing.T) {
	test.Parallel()
	t, err := standbyTest{T: test}, error(nil)
	t.control, err = controltest.Start(controltest.Config{})
	t.check(err)
	t.ingress, err = t.control.StartIngress(t.Context(), t.TempDir())
	t.check(err)
	t.Cleanup(func() { t.check(errors.Join(t.ingress.Close(), t.control.Close())) })

	templates, otherBuild := t.TempDir(), filepath.Join(t.TempDir(), "comfyume-agent")
	const workflow = `{"version":0.4,"links":[],"nodes":[{"id":1,"type":"CheckpointLoaderSimple","widgets_values":["lesson.safetensors"]}]}`
	t.check(os.WriteFile(filepath.Join(templates, "lesson.json"), []byte(workflow), 0o600))
	t.check(exec.Command("sh", "-ec", `cp "$0" "$1"; echo >>"$1"`, e2e.Binary(t), otherBuild).Run())
	server, admin := t.start(e2e.Options{
		Name: "mello", Args: []string{"--control-url=" + t.control.URL(), "--templates=" + templates, "--max-queue-depth=77", "--node-docs=false", "--log-level=debug"},
		Env: []string{"COMFYUME_TS_CLIENT_SECRET=" + t.control.ClientSecret(), "CIVITAI_TOKEN=only-here", "COMFYUME_CIVITAI_URL=" + t.control.URL(), "COMFYUME_HUGGINGFACE_URL=" + t.control.URL()},
	})
	ann, bob := server.Client("user001"), server.Client("user002")
	ann.JSON(t, "POST", "/api/userdata/workflows%2Fmine.json", `{"by":"ann"}`, nil)

	var invitation struct{ Command, Script string }
	admin.JSON(t, "POST", "/standby/invite", struct{}{}, &invitation)
	key := regexp.MustCompile(`tskey-auth-[\w-]+`).FindString(invitation.Command)
	flags := regexp.MustCompile(`--[\w-]+=[^ ']+`).FindAllString(invitation.Command[strings.Index(invitation.Command, "--num-users"):], -1)
	mac, onMac := t.start(e2e.Options{Name: "mac", Binary: otherBuild, Args: append(flags, "--voter=never"), Env: []string{"COMFYUME_TS_AUTHKEY=" + key}})
	view := t.await(admin, "the missing token to be named", func(s status.StandbyServer) bool { return strings.Contains(strings.Join(s.Lacks, ""), "Civitai") })
	if s := view.Standbys[0]; s.SpareAddress != "" || strings.Contains(strings.Join(s.Lacks, ""), "differ") || view.Head.Address != server.URL {
		t.Errorf("before she agreed: %+v, %+v", s, view.Head)
	}

	admin.JSON(t, "POST", "/settings", map[string]string{"key": "spare-address", "value": "on"}, nil)
	t.await(admin, "a missing certificate to be reported", func(s status.StandbyServer) bool { return strings.Contains(s.SpareProblem, "get a certificate") })
	spare, err := t.ingress.Certify(filepath.Join(mac.StateDir, "tailnet"), "mac")
	t.check(err)
	works := func(s status.StandbyServer) bool { return s.SpareChecked > 0 && s.SpareProblem == "" }
	t.await(admin, "the server's check", works)
	t.ingress.Down.Store(true)
	t.await(admin, "a failed check", func(s status.StandbyServer) bool { return s.SpareProblem != "" })
	t.ingress.Down.Store(false)
	if got := t.await(admin, "the address to be reopened", works).Head.SpareAddress; got != spare {
		t.Errorf("got the spare address %q", got)
	}
	const saved = "/user001/api/userdata/workflows%2Fmine.json"
	for _, path := range []string{"/", saved, "/admin/api/status", "/metrics"} {
		if code, body := t.visit(spare+path, admin); code != 503 || !strings.Contains(body, "isn't running here") {
			t.Errorf("before the takeover, %s: %d %.200s", path, code, body)
		}
	}
	if link := t.run(mac, "user", "link", "user001"); !strings.Contains(link, server.URL) {
		t.Errorf("before the takeover: %s", link)
	}

	server.Kill()
	mac.Kill()
	mac.Launch(t)
	e2e.Until(t, time.Minute, "the standby to restart alone", func() bool { code, _ := t.visit(spare+"/healthz", nil); return code == 200 })
	t.run(mac, "raft", "promote", "--yes", "--force")
	e2e.Until(t, 3*time.Minute, "ann's workflow", func() bool { _, body := t.visit(spare+saved, ann); return body == `{"by":"ann"}` })
	for _, path := range []string{saved, "/admin/api/status", "/metrics", "/api/status", "/peer/view"} {
		for _, stranger := range []*e2e.Client{nil, bob} {
			if code, body := t.visit(spare+path, stranger); code < 400 {
				t.Errorf("%s: %d %.200s", path, code, body)
			}
		}
	}
	if link := t.run(mac, "user", "link", "user001"); !strings.Contains(link, spare) {
		t.Errorf("after the takeover: %s", link)
	}
	onMac.JSON(t, "POST", "/invite", map[string]bool{"no_models": true}, &invitation)
	sum := regexp.MustCompile(`sum=(\w{64})`).FindStringSubmatch(invitation.Script)[1]
	if !strings.Contains(invitation.Command, "tskey-auth-") || !strings.Contains(invitation.Script, "fetch "+spare+" || fetch "+server.URL) {
		t.Errorf("a GPU machine can't join with:\n%s", invitation.Script)
	}
	serversBuild, err := os.ReadFile(e2e.Binary(t))
	t.check(err)
	if _, _, body, err := (&e2e.Client{Base: mac.URL}).Do("GET", "/workshop/agent/"+sum, nil); err != nil || !slices.Equal(body, serversBuild) {
		t.Errorf("GPU machines don't get the server's binary: %v", err)
	}

	t.run(mac, "node", "remove", "mello", "--yes")
	onMac.JSON(t, "POST", "/settings", map[string]string{"key": "spare-address", "value": "off"}, nil)
	e2e.Until(t, time.Minute, "the address to close", func() bool { code, _ := t.visit(spare+"/healthz", nil); return code == 0 })
	if code, _, body, err := onMac.Do("POST", "/invite", struct{}{}); err != nil || !strings.Contains(string(body), "no public address") {
		t.Errorf("without an address: %d %.200s, %v", code, body, err)
	}
	mac.Kill()
	mac.Launch(t)
	mac.Ready(t, 3*time.Minute)
	e2e.Until(t, time.Minute, "the removed server's template", func() bool {
		onMac.JSON(t, "GET", "/status", nil, &view)
		return len(view.Templates) == 1 && view.Templates[0].Name == "lesson"
	})
	if models := t.run(mac, "model", "ls"); !strings.Contains(models, "lesson.safetensors") {
		t.Errorf("the template's model is gone: %s", models)
	}
	if log := server.Output() + mac.Output(); strings.Contains(log, key) || strings.Contains(log, t.control.ClientSecret()) {
		t.Error("a key was logged")
	}
}
