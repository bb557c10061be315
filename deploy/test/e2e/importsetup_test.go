//go:build e2e

package e2e_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func v1Template(prefix string) []byte {
	return fmt.Appendf(nil, `{"version": 0.4, "nodes": [{"id": 1, "type": "SaveImage", "widgets_values": [%q]}], "links": []}`, prefix)
}

// importSetup imports the folder, and checks its output and saved report.
func (o *oldTree) importSetup(t *testing.T, a *e2e.Agent, flags string, want ...string) string {
	t.Helper()
	out := does(t, a, append([]string{"import", "v1", "--env=" + o.dir + "/.env", "--user-data=" + o.dir + "/user_data"}, strings.Fields(flags)...)...)
	all := out
	if _, after, saved := strings.Cut(out, "Details: "); saved {
		path, _, _ := strings.Cut(after, "\n")
		details, err := os.ReadFile(path)
		if info, statErr := os.Stat(path); err != nil || statErr != nil || info.Mode().Perm() != 0o600 {
			t.Fatalf("the report is missing or not private: %v, %v", err, statErr)
		}
		all += string(details)
	}
	for _, text := range want {
		if !strings.Contains(all, text) {
			t.Errorf("%q is missing from:\n%s", text, all)
		}
	}
	if strings.Contains(all, "topsecret") || strings.Contains(all, verdamock.ClientSecret) {
		t.Errorf("a secret was shown:\n%s", all)
	}
	return out
}

func TestImportAppliesWhatItFinds(t *testing.T) {
	t.Parallel()
	hub := hubtest.New(t)
	hub.Token = "hf_topsecret"
	var messages atomic.Int64
	ntfy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { messages.Add(1) }))
	t.Cleanup(ntfy.Close)
	a := e2e.Start(t, e2e.Options{
		Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello",
		Args: []string{"--huggingface-url", hub.URL, "--verda-url", verdamock.New(verdamock.Config{}).Serve(t)},
	})
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	expectWorkshop := func(want string) {
		t.Helper()
		e2e.Until(t, time.Minute, "the workshop has "+want, func() bool {
			var v status.View
			admin.JSON(t, "GET", "/api/status", nil, &v)
			have := []string{fmt.Sprint(v.Head.Mode)}
			for _, p := range v.People {
				if p.IsNamedParticipant() {
					have = append(have, string(p.Name))
				}
			}
			for _, template := range v.Templates {
				if template.InCourse() {
					have = append(have, template.Name)
				}
			}
			for _, c := range v.Connections {
				if c.Connected {
					have = append(have, c.Name)
				}
			}
			slices.Sort(have)
			return strings.Join(have, " ") == want && !v.Head.Renting
		})
	}

	old := newOldTree(t)
	old.write(t, ".env", fmt.Appendf(nil, "QUEUE_MODE=round_robin\nMAX_QUEUE_DEPTH=77\nCOMFYUI_VERSION=v0.11.0\nUSER_CREDENTIALS_USER003=user003:topsecret\n"+
		"HF_TOKEN=%s\nNTFY_TOPIC=%s/topsecret\nVERDA_CLIENT_ID=%s\nVERDA_CLIENT_SECRET=%s\n", hub.Token, ntfy.URL, verdamock.ClientID, verdamock.ClientSecret))
	for _, dir := range []string{"data", "user_data/user001/default", "user_data/user003/default"} {
		old.write(t, dir+"/workflows/rain.json", v1Template("rain"))
		old.write(t, dir+"/workflows/snow.json", v1Template("snow"))
		old.write(t, dir+"/workflows/empty.json", []byte(`{"nodes": []}`))
	}
	edited := old.write(t, "user_data/user001/default/workflows/snow.json", v1Template("edited"))
	if err := os.Symlink(old.dir+"/unmounted", filepath.Join(old.dir, "data/outputs")); err != nil {
		t.Fatal(err)
	}

	if out := old.importSetup(t, a, "--apply-settings --dry-run", "Templates: 2 would be applied; 1 not usable"); strings.Contains(out, "Details:") {
		t.Error("the dry run saved a report")
	}
	expectWorkshop("fair")

	old.importSetup(t, a, "", "keys_used=1 ", "key HF_TOKEN ignored: found but not applied", "data/outputs links to", "My ComfyUI: v1/empty.json, v1/rain.json, v1/snow.json")
	expectWorkshop("fair user001 user003")
	admin.JSON(t, "POST", "/api/templates/read", map[string]string{"from": "workflows/v1/rain.json"}, nil)
	if messages.Load() != 0 {
		t.Error("a message was sent without consent")
	}

	hub.SetRevoked(true)
	if out := old.importSetup(t, a, "--apply-settings", "Hugging Face failed", "key HF_TOKEN ignored: failed", "keys_used=6 ", "missed=0"); strings.Count(out, "\n") > 14 {
		t.Errorf("the summary is too long:\n%s", out)
	}
	hub.SetRevoked(false)
	old.importSetup(t, a, "--apply-settings", "Hugging Face applied", "files=0 ")
	expectWorkshop("huggingface notifications rain round-robin snow user001 user003 verda")
	if shown := strings.Join(strings.Fields(does(t, a, "config", "show")), " "); !strings.Contains(shown, "max-queue-depth 77") {
		t.Errorf("the queue length wasn't applied: %s", shown)
	}

	does(t, a, "queue", "mode", "fifo")
	admin.JSON(t, "POST", "/api/templates/remove", map[string]string{"name": "rain"}, nil)
	admin.JSON(t, "POST", "/api/connections/disconnect", map[string]string{"name": "verda"}, nil)
	admin.JSON(t, "POST", "/api/remove", map[string]string{"user": "user003"}, nil)
	old.importSetup(t, a, "--apply-settings", "account user003 ignored: removed", "files=0 ")
	expectWorkshop("fifo huggingface notifications snow user001")

	finds(t, a.Client("user001"), map[string][]byte{"/userdata/workflows%2Fsnow.json": edited})
	if own := has(t, a.Client("user001")); strings.Contains(own, "rain.json") || strings.Contains(own, "empty.json") {
		t.Errorf("an unchanged copy became a personal workflow: %s", own)
	}
}

func TestImportKeepsTheInstructorsOwnSetup(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{Args: []string{"--max-queue-depth=5", "--huggingface-url", hubtest.New(t).URL}, Env: []string{"HF_TOKEN=hf_own"}})
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	does(t, a, "queue", "mode", "fair")
	old := newOldTree(t)
	old.write(t, ".env", []byte("QUEUE_MODE=fifo\nMAX_QUEUE_DEPTH=77\nHF_TOKEN=topsecret\nVERDA_CLIENT_ID=topsecret\n"))
	for _, name := range []string{"rain", "snow"} {
		old.write(t, "user_data/user001/workflows/"+name+".json", old.write(t, "workflows/"+name+".json", v1Template(name)))
	}
	admin.JSON(t, "POST", "/api/templates/add", map[string]any{"name": "rain", "file": v1Template("newer")}, nil)
	admin.JSON(t, "POST", "/api/templates/add", map[string]any{"name": "snow", "file": v1Template("snow")}, nil) // as after an interrupted import
	old.importSetup(t, a, "--apply-settings", "Templates: 1 already in place; 1 skipped to keep yours", "My ComfyUI: v1/rain.json\n",
		"fifo and maximum queue length 77 skipped", "Hugging Face skipped", "VERDA_CLIENT_SECRET is missing", "keys_used=0 ")
}
