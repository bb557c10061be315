//go:build browser

package browser_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// approveRoutes approves a pack that only registers some routes.
func approveRoutes(t *testing.T, a *e2e.Agent, name string, routes ...string) {
	t.Helper()
	dir, source := filepath.Join(t.TempDir(), name), "from server import PromptServer\n"
	for _, route := range routes {
		source += "@PromptServer.instance.routes.post('" + route + "')\ndef handle(request): pass\n"
	}
	if err := os.CopyFS(dir, fstest.MapFS{"__init__.py": {Data: []byte(source)}}); err != nil {
		t.Fatal(err)
	}
	git := exec.CommandContext(t.Context(), "sh", "-ec", "git init -q; git add -A; git -c user.name=a -c user.email=a@example.net commit -qm a; git rev-parse HEAD")
	git.Dir = dir
	commit, err := git.Output()
	if err != nil {
		t.Fatal(err)
	}
	instruct(t, a, "pack", "add", "file://"+dir)
	e2e.Until(t, time.Minute, name+" can be approved", func() bool {
		return exec.CommandContext(t.Context(), e2e.Binary(t), "pack", "approve", name, strings.TrimSpace(string(commit)), "--state-dir", a.StateDir).Run() == nil
	})
}

func TestPacksMissingRoutesAreExplainedOnce(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	approveRoutes(t, a, "Footage", "/footage/settings", "/footage/log", "/footage_upload_chunk")
	approveRoutes(t, a, "Styles", "/styles/settings", "/styles/list")
	p := visit(t, a, "user001", "prefix", usual, nil)
	p.CloseDialogs()
	call := func(routes ...string) {
		t.Helper()
		for _, route := range routes {
			p.Text(`window.app.api.fetchApi("` + route + `", { method: "POST" }).then((r) => r.text())`)
		}
	}
	cards := func() string {
		return p.Text(`[...document.querySelectorAll("#workshop .inbox-text")].map((e) => e.textContent).join("|")`)
	}
	atEveryLoad := []string{"/footage/settings", "/footage/settings", "/footage/log", "/styles/settings"}

	call(atEveryLoad...)
	p.WaitText("Footage, Styles: Its own settings can't be changed")
	keep(p, "missing-routes-at-load")
	if got := cards(); strings.Contains(got, "|") {
		t.Errorf("more than one notice: %s", got)
	}
	p.Click("^OK$")
	e2e.Until(t, time.Minute, "the acknowledgement is saved", func() bool {
		_, _, saved, _ := a.Client("user001").Do("GET", "/settings/Workshop.MissingRoutes", nil) // An error leaves it empty.
		return strings.Contains(string(saved), "/styles/settings")
	})

	p.Reload()
	p.WaitAppReady()
	p.CloseDialogs()
	call(append(atEveryLoad, "/styles/list")...)
	p.WaitText("Styles: Its style and prompt lists are unavailable")
	if got := cards(); strings.Contains(got, "settings") || strings.Contains(got, "Footage") {
		t.Errorf("an acknowledged notice has returned: %s", got)
	}
	call("/footage_upload_chunk", "/footage_upload_chunk")
	p.WaitText("Footage: Your file wasn't uploaded")
	p.WaitText("Open Uploads")
	keep(p, "missing-routes-upload")
	if got := cards(); strings.Contains(got, "|") {
		t.Errorf("more than one notice: %s", got)
	}
}
