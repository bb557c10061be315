//go:build e2e

package e2e_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestDiagnosticFileHoldsNothingPrivate(t *testing.T) {
	t.Parallel()
	w := startPlantedWorkshop(t, func() []string { return []string{"--comfyui-url=sketch"} })
	w.misbehave()
	file := w.save(w.server)
	w.requireComplete(file)

	again := w.command(w.server, "doctor", "--diagnostics", file.path)
	out, _ := again.CombinedOutput() // its exit code is checked next
	if kept, err := os.ReadFile(file.path); err != nil || string(kept) != file.text || again.ProcessState.ExitCode() != 2 {
		t.Errorf("an existing file was replaced, or no error was shown: %v\n%s", err, out)
	}
	participant := &e2e.Client{Base: w.server.URL, User: w.person.User, Pass: w.person.Pass}
	if code, _, _, err := participant.Do("GET", "/admin/api/diagnostics", nil); err != nil || code != http.StatusForbidden && code != http.StatusUnauthorized {
		t.Errorf("a participant got %d, %v", code, err)
	}

	if f := w.save(w.gpu); len(f.Machines) != 1 || !strings.Contains(f.text, "job finished") || !strings.Contains(f.text, "made on a GPU-only machine") {
		t.Errorf("on the GPU machine: %s", f.text)
	}
	w.server.Stop(t)
	if f := w.save(w.server); !strings.Contains(f.text, "request failed") || !strings.Contains(f.text, `"message":"stopping"`) {
		t.Errorf("without an agent: %s", f.text)
	}
}
