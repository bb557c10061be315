package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

const webhookSecret = "planted-webhook-secret"

// startAtLevel starts a server and waits until it accepts every command.
func startAtLevel(t *testing.T, cfg config.Config) *running {
	t.Helper()
	r := start(t, cfg)
	n, _ := r.agent.Storage()
	until(t, "a workshop", func() bool { return r.agent.Health().Ready && n.Core.Machine.Level() == state.Level })
	return r
}

// webhookForm returns a request that connects notifications to a server that accepts only the secret path.
func webhookForm(t *testing.T) string {
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/"+webhookSecret {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(hook.Close)
	return fmt.Sprintf(`{"name":"notifications","values":{"method":"webhook","webhook":"%s/%s"}}`, hook.URL, webhookSecret)
}

// postAdmin posts to the gateway's dashboard and requires a status.
func (r *running) postAdmin(who, route, body string, want int) []byte {
	r.t.Helper()
	got, answer, _ := r.ask(http.MethodPost, r.door+"/admin/api/"+route, who, body)
	if got != want {
		r.t.Fatalf("POST %s: got %d %s, want %d", route, got, answer, want)
	}
	return answer
}

func TestOnlyTheInstructorManagesConnections(t *testing.T) {
	form := webhookForm(t)
	r := startAtLevel(t, dev(t, t.TempDir()))
	r.ready()
	var added roster.Cards
	if err := json.Unmarshal(r.postAdmin(instructor, "assistants", `{"title":"Sam"}`, 200), &added); err != nil {
		t.Fatal(err)
	}
	r.postAdmin(instructor, "connections/save", form, 200)
	for _, who := range []string{"sam:" + added.Cards[0].Password, user1, ""} {
		for _, route := range []string{"GET connections", "POST connections/test", "POST connections/save", "POST connections/disconnect"} {
			method, path, _ := strings.Cut(route, " ")
			if got, answer, _ := r.ask(method, r.door+"/admin/api/"+path, who, form); got != http.StatusForbidden && got != http.StatusUnauthorized {
				t.Errorf("%s as %q: %d %s", route, who, got, answer)
			}
		}
	}
	if got, view, _ := r.ask(http.MethodGet, r.door+"/admin/api/status", "sam:"+added.Cards[0].Password, ""); got != 200 || strings.Contains(string(view), `"checklist"`) {
		t.Errorf("an assistant's view: %d %s", got, view)
	}
	for route, want := range map[string]string{"connections": `"secrets":["webhook"]`, "status": "saved the notifications connection", "diagnostics": "{"} {
		if got, answer, _ := r.ask(http.MethodGet, r.door+"/admin/api/"+route, instructor, ""); got != 200 || !strings.Contains(string(answer), want) || strings.Contains(string(answer), webhookSecret) {
			t.Errorf("GET %s lacks %s, or has the secret: %d %s", route, want, got, answer)
		}
	}
}

func TestConnectionKeysAreRestoredFromABackup(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	target, err := backup.ParseTarget("dir:"+t.TempDir(), nil)
	check(err)
	blank := func() config.Config {
		cfg := dev(t, t.TempDir())
		cfg.BackupTo, cfg.BackupEvery = []backup.Target{target}, patience
		return cfg
	}
	works := func(r *running) {
		t.Helper()
		until(t, "a working connection", func() bool {
			status, _, _ := r.ask(http.MethodPost, r.site+"/api/connections/test", "token", `{"name":"notifications"}`)
			return status == http.StatusOK
		})
	}

	// The kit is older than the connection's key.
	form := webhookForm(t)
	r := startAtLevel(t, blank())
	_, place := r.agent.Storage()
	prepared, err := backups.Prepare(t.Context(), place, backups.Asked{})
	check(err)
	_, keyText, _ := strings.Cut(prepared.(backups.BackupInit).Kit, "AGE-SECRET-KEY-")
	keyText = "AGE-SECRET-KEY-" + strings.Trim(strings.Fields(keyText)[0], `"'`)
	key, err := backup.ParseKey(keyText)
	check(err)
	if status, answer, _ := r.ask(http.MethodPost, r.site+"/api/connections/save", "token", form); status != http.StatusOK {
		t.Fatalf("saving: %d %s", status, answer)
	}
	_, err = backups.Make(t.Context(), place, backups.Asked{})
	check(err)
	r.stop()

	// A restore onto a blank machine.
	cfg := blank()
	restored, err := backups.PrepareRestore(t.Context(), &cfg, key, "")
	check(err)
	r = startAtLevel(t, cfg)
	works(r)
	r.stop()

	// Without the key file, the dashboard asks for the details again. A rollback brings the key back.
	check(os.Remove(filepath.Join(cfg.StateDir, connections.KeyFile)))
	r = startAtLevel(t, cfg)
	until(t, "a warning", func() bool {
		_, view, _ := r.ask(http.MethodGet, r.site+"/api/status", "token", "")
		return strings.Contains(string(view), "the Notifications connection isn't working")
	})
	rollback := fmt.Sprintf(`{"name":%q,"key":%q,"confirm":true}`, restored.Backup, keyText)
	if status, answer, _ := r.ask(http.MethodPost, r.site+"/api/backup/restore", "token", rollback); status != http.StatusOK {
		t.Fatalf("rolling back: %d %s", status, answer)
	}
	works(r)
}
