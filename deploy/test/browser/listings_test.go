//go:build browser

package browser_test

import (
	"bytes"
	"cmp"
	"image/jpeg"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// keepBoth saves screenshots at desktop and phone width, if they were asked for.
func keepBoth(p *browser.Page, name, selector string) {
	if os.Getenv("COMFYUME_SCREENSHOTS") == "" {
		return
	}
	for _, screen := range []struct {
		name          string
		width, height int64
	}{{"phone", 390, 844}, {"desktop", 1440, 900}} {
		p.Screen(screen.width, screen.height, false)
		p.Text(`String(document.querySelector("` + selector + `").scrollIntoView({ block: "center" }))`)
		keep(p, name+"-"+screen.name)
	}
}

// The instructor rehearses a template and gives it a title. A participant signs in on a phone and sees both.
func TestTemplateTitlesAndThumbnails(t *testing.T) {
	t.Parallel()
	version := cmp.Or(os.Getenv("COMFYUME_TEST_FRONTEND"), usual)
	a := start(t, version)
	ann := a.Client("user001")
	thumbnail := func() []byte {
		_, _, body, _ := ann.Do("GET", "/api/workflow_templates/workshop/sketch_text_to_image.jpg", nil) // an error fails to decode
		return body
	}
	placeholder := thumbnail()
	// Its exit code also depends on the readiness check.
	report, _ := exec.CommandContext(t.Context(), e2e.Binary(t), "rehearse", "sketch_text_to_image", "--state-dir", a.StateDir).CombinedOutput()
	if _, err := jpeg.Decode(bytes.NewReader(thumbnail())); err != nil || bytes.Equal(thumbnail(), placeholder) {
		t.Fatalf("no thumbnail (%v) after this rehearsal:\n%s", err, report)
	}

	board := instructor(t, a)
	board.WaitText("The queue is empty.")
	showPage(board, "templates")
	wait(board, ".template .thumbnail img")
	pressMatching(board, "^Actions for sketch_text_to_image$")
	pressMatching(board, "^Edit title")
	setField(board, "Title", "Colour <fields>")
	confirm(t, board)
	board.WaitText("Colour <fields>")
	keepBoth(board, "templates-dashboard", ".template")

	p := browser.Open(t, browser.Options{URL: a.URL + "/health", FrontendLabel: version + " phone", ReducedMotion: true})
	p.AsPhone()
	p.Goto(link(t, a, "user001"))
	keepBoth(p, "signin", "form")
	p.Click("^Open my film$")
	p.WaitText("Colour <fields>")
	keepBoth(p, "templates-film", "h1")
	if testing.Short() {
		return // TestTemplatesThatNeedANewerComfyUISaySo also checks a title in ComfyUI
	}
	p.Screen(1440, 900, false)
	p.Goto(a.URL + "/user001/")
	p.WaitAppReady()
	p.CloseDialogs()
	p.ShowTemplates()
	wait(p, `[data-testid="template-workflow-sketch_text_to_image"]`)
	p.WaitText("Colour <fields>")
	p.WaitText("Blend and Scale")
	keep(p, "templates-comfyui-"+version)
}

func TestMyFilesAsksBeforeDeleting(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	for colour := range 2 {
		starNewStill(t, ann, "Harbour", 0x203040+colour)
	}
	e2e.Until(t, time.Minute, "both results are listed", func() bool {
		_, _, page, err := ann.Do("GET", "/workshop/files", nil)
		return err == nil && strings.Count(string(page), `name="file"`) == 2
	})
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/files", User: "user001", Password: ann.Pass, FrontendLabel: "files"})
	wait(p, "#top nav")
	p.WaitText("Take 2 · Harbour")
	p.ClickOn(`[name="file"]`, 1)
	keepBoth(p, "files", "h1")
	p.Screen(390, 844, false)
	look(t, p, "files")
	p.ClickOn("#all", 1)
	p.Click("^Delete 2 files$")
	p.WaitText("This can't be undone.")
	p.Click("^Delete permanently$")
	p.WaitText("You have no results or uploads.")
}
