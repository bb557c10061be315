//go:build compat

package compat

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestSavedStandby upgrades a release's standby after its server is lost, so that standby.json is
// the only source of the server's setup. The standby then takes over.
func TestSavedStandby(t *testing.T) {
	t.Parallel()
	for _, r := range releases[5:] {
		t.Run(r.name, func(t *testing.T) {
			w := newWorkshop(t, r, need(t, r.binary))
			w.loopback = true
			w.start("state", "--max-queue-depth=77")
			const saved = "/userdata/workflows%2Fmine.json"
			w.call("user001", "POST "+saved, `{"by":"user001"}`)
			server := w.agent

			installed := filepath.Join(w.dir, "comfyume-agent")
			must(t, os.Symlink(w.binary, installed))
			w.vars["state"] = filepath.Join(w.dir, "standby")
			w.agent = e2e.Start(t, e2e.Options{
				Binary: installed, StateDir: w.vars["state"], Env: privateEnvironment(w.dir), Roles: "gateway,queue", Name: "mac", Hall: w.hall,
				Args: w.words(strings.Replace(commonFlags, "--hostname=studio", "--voter=never", 1)),
			})
			knowsSetup := func() bool {
				lacks := field(w.send("admin", "GET /admin/api/status", "").json(), "standbys.0.lacks")
				return strings.Contains(w.encode(lacks), "max-queue-depth")
			}
			w.until("the standby knows that the server's queue limit differs", knowsSetup)
			w.until("the standby has the workflow", func() bool { return w.send("user001", "GET "+saved, "").status == http.StatusOK })
			server.Kill()
			w.agent.Kill()

			w.binary = e2e.Binary(t)
			must(t, errors.Join(os.Remove(installed), os.Symlink(w.binary, installed)))
			w.agent.Launch(t) // It isn't ready until it has taken over.
			w.until("the standby answers", func() bool {
				_, _, _, err := w.agent.Client("user001").Do("GET", "/healthz", nil)
				return err == nil
			})
			w.run("raft promote --yes --force")
			w.agent.Ready(t, patience)
			w.until("the upgraded standby still knows the server's queue limit", knowsSetup)
			if got := text(w.call("user001", "GET "+saved, ""), "by"); got != "user001" {
				t.Errorf("after the takeover, the workflow is by %q", got)
			}
			w.call("user001", "POST "+saved, "{}")
		})
	}
}
