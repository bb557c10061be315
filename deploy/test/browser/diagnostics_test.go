//go:build browser

package browser_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/diagnosticfile"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestOnlyTheInstructorDownloadsADiagnosticFile(t *testing.T) {
	a := start(t, usual)
	instructor := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard"})
	path := filepath.Join(instructor.SaveDownloads(), "comfyume-diagnostics.json")
	instructor.WaitText("Live")
	showAttention(instructor)
	press(instructor, "Actions for problems")
	keep(instructor, "diagnostics-button")
	instructor.Click("^Download a diagnostic file$")
	instructor.WaitText("It doesn't include")
	keep(instructor, "diagnostics-dialog")
	promised := instructor.Text(`document.querySelector("dialog[open]").innerText`)
	instructor.Click("^Download$")
	instructor.WaitText("Downloaded comfyume-diagnostics.json")
	var raw []byte
	e2e.Until(t, time.Minute, "the browser has saved the file", func() bool {
		raw, _ = os.ReadFile(path) // it may not be there yet
		return json.Valid(raw)
	})
	diagnosticfile.Load(t, path)
	var file struct {
		Includes, Excludes string
		Checks             []any
	}
	if err := json.Unmarshal(raw, &file); err != nil || len(file.Checks) == 0 {
		t.Fatalf("the file has no checks: %v", err)
	}
	if !strings.Contains(promised, "It includes "+file.Includes+".") || !strings.Contains(promised, "It doesn't include "+file.Excludes+".") {
		t.Errorf("the dialog and the file disagree:\n%s\n%+v", promised, file)
	}

	instructor.Click("^People$")
	chooseFrom(instructor, "Actions for everyone", "Assistants")
	instructor.Click("^Add an assistant$")
	instructor.WaitText("Username (optional)")
	instructor.Text(`document.querySelector("dialog[open] [name=title]").value = "Sam Rivera"`)
	instructor.Click("^Add assistant$")
	instructor.WaitText("Sign-in card for Sam Rivera")
	assistant := &e2e.Client{Base: a.URL, User: "sam", Pass: instructor.Text(`document.querySelector("dialog[open] .card div > code").textContent`)}
	assistant.JSON(t, "GET", "/admin/api/status", nil, nil)
	for _, c := range []*e2e.Client{assistant, {Base: a.URL, User: "user001", Pass: "secret-one"}} {
		if code, _, said, err := c.Do("GET", "/admin/api/diagnostics", nil); err != nil || code != http.StatusForbidden && code != http.StatusUnauthorized {
			t.Errorf("%s got %d, %v: %.200s", c.User, code, err, said)
		}
	}
}
