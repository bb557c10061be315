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
	// press clicks a pack's button, which runs a script.
	press := func(script string) {
		t.Helper()
		p.Text(`document.body.append(Object.assign(document.createElement("button"), {
			textContent: "Pack control", style: "position: fixed; top: 40%; left: 40%; z-index: 99999", onclick() { this.remove(); ` + script + ` },
		})), ""`)
		p.Click("^Pack control$")
	}
	const saveSettings = `for (const pack of ["footage", "styles"]) window.app.api.fetchApi("/" + pack + "/settings", { method: "POST" });`
	cards := func() string {
		return p.Text(`[...document.querySelectorAll("#workshop .inbox-text")].map((e) => e.textContent).join("|")`)
	}
	atEveryLoad := []string{"/footage/settings", "/footage/settings", "/footage/log", "/styles/settings"}

	p.When(`performance.now() > (window.idleSince ??= performance.now()) + 1000`) // Closing the dialogs was an action.
	call(atEveryLoad...)
	// Notices arrive in order, so the page has the earlier ones once it shows this one.
	call("/footage_upload_chunk")
	p.WaitText("Footage: Your file wasn't uploaded")
	p.WaitText("Open Uploads")
	keep(p, "missing-routes-upload")
	p.Click("^OK$")
	e2e.Until(t, time.Minute, "the upload's notice is closed", func() bool { return !strings.Contains(cards(), "uploaded") })
	if got := cards(); got != "" {
		t.Errorf("requests that followed no action are reported: %s", got)
	}

	press(saveSettings)
	p.WaitText("Footage, Styles: Its own settings can't be changed")
	keep(p, "missing-routes-after-click")
	if got := cards(); strings.Contains(got, "|") || strings.Contains(got, "buttons and lists") {
		t.Errorf("more than the button's requests are reported: %s", got)
	}
	p.Click("^OK$")
	e2e.Until(t, time.Minute, "the acknowledgement is saved", func() bool {
		_, _, saved, _ := a.Client("user001").Do("GET", "/settings/Workshop.MissingRoutes", nil) // An error leaves it empty.
		return strings.Contains(string(saved), "/styles/settings")
	})

	p.Reload()
	p.WaitAppReady()
	p.CloseDialogs()
	press(saveSettings + `new Image().src = "/styles/list";`)
	p.WaitText("Styles: Its style and prompt lists are unavailable")
	if got := cards(); strings.Contains(got, "settings") || strings.Contains(got, "Footage") {
		t.Errorf("an acknowledged notice has returned: %s", got)
	}
}
