//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// postcard is an app as the frontend saves one: a workflow that says which fields and which results people see.
var postcard = strings.Replace(slowGraph(1, 4, 5, "fixed"), `"extra":{}`,
	`"extra":{"linearMode":true,"linearData":{"inputs":[[1,"width"]],"outputs":[3]}}`, 1)

// Beginners get a workflow as an app: a few fields, Run, the result. It opens as one, runs with what was typed, keeps it when
// it is saved, is an app still after a reload, and on the next device.
func TestApp(t *testing.T) {
	t.Parallel()
	for _, version := range versions() {
		if version == frontends[0] {
			continue // it has no apps
		}
		t.Run(version, func(t *testing.T) { app(t, version) })
	}
}

func app(t *testing.T, version string) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "postcard.app.json"), []byte(postcard), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, version, "--templates", dir)
	p := visit(t, a, "user001", "prefix", version, nil)
	asApp(t, p, "96")
	p.Click("^Skip$") // the frontend's own tour, once
	keep(p, "app-1-first-"+version)
	runApp(t, a, p, 160)
	keep(p, "app-2-run-"+version)
	pressSave(p)
	if saved := userdata(t, a.Client("user001"), "postcard (2).app"); !strings.Contains(saved, "160,64") {
		t.Errorf("the saved app is %s", saved)
	}

	p.Reload()
	p.WaitAppReady()
	asApp(t, p, "160")
	p.WaitAssetImage("door")
	keep(p, "app-3-reload-"+version)
	judge(t, p, version)

	second := visit(t, a, "user001", "root", version, browser.NewBrowser(t))
	asApp(t, second, "160")
	keep(second, "app-4-second-device-"+version)
	runApp(t, a, second, 80)
	keep(second, "app-5-second-run-"+version)
	judge(t, second, version)
	fmt.Printf("app frontend=%s\n", version)
}

const appField = `[data-testid="linear-widgets"] input`

// asApp waits until the app is in front, with what its field says.
func asApp(t *testing.T, p *browser.Page, width string) {
	t.Helper()
	e2e.Until(t, time.Minute, "an app whose field says "+width, func() bool { return p.Read(fmt.Sprintf(`document.querySelector(%q)?.value ?? ''`, appField)) == width })
}

// runShortJob pauses the queue until the page has handled the response to Run, because the stock
// frontend can miss a result that arrives before that response.
func runShortJob(t *testing.T, a *e2e.Agent, p *browser.Page, pressRun func()) {
	t.Helper()
	instruct(t, a, "queue", "pause")
	p.Text(`window.jobAccepted = false, window.app.api.addEventListener("promptQueued", () => { window.jobAccepted = true }), ""`)
	pressRun()
	e2e.Until(t, time.Minute, "the page has its job's ID", func() bool { return p.Read(`String(window.jobAccepted)`) == "true" })
	instruct(t, a, "queue", "resume")
}

// runApp types into the field, presses Run, and waits for a picture of that width in the middle.
func runApp(t *testing.T, a *e2e.Agent, p *browser.Page, width int) {
	t.Helper()
	p.ClickOn(appField, 3)
	p.Type(fmt.Sprint(width) + "\r")
	asApp(t, p, fmt.Sprint(width))
	runShortJob(t, a, p, func() { p.ClickOn(`[data-testid="linear-run-button"] button:last-of-type`, 1) })
	e2e.Until(t, time.Minute, "the app's result", func() bool {
		return p.Read(fmt.Sprintf(`String([...document.querySelectorAll('[data-testid="linear-center-panel"] img')].some(i => i.naturalWidth === %d && i.src.includes('view')))`, width)) == "true"
	})
}
