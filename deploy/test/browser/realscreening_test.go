//go:build real

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	screenedComment = "Hold this frame longer, just like the mock-up. <b>Lovely</b> light." // has J, K, L, F, M and markup
	playsWithAudio  = `((v) => v?.currentTime > 0 && v.videoWidth > 0 && v.webkitAudioDecodedByteCount > 0 && !v.muted)(document.querySelector(".medium:not([hidden]) video"))`
)

// realScreening is an author, a classmate and their instructor, each in a browser of their own.
type realScreening struct {
	agent             *e2e.Agent
	author, classmate *e2e.Client
	rendered          []byte
}

// TestRealScreening follows one video from a real ComfyUI through sharing, a screening and a comment to a classmate's own render.
func TestRealScreening(t *testing.T) {
	comfyUI := e2e.StartComfyUI(t, t.TempDir())
	s := &realScreening{agent: start(t, usual, "--comfyui-url", comfyUI.Base)}
	s.author, s.classmate = s.agent.Client("user001"), s.agent.Client("user002")
	runTool(t, e2e.Binary(t), "user", "rename", "user001", "Amelia Hart", "--state-dir", s.agent.StateDir)
	waitForNode(t, s.author, "SaveVideo")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{{"render", s.render}, {"share", s.share}, {"screen", s.screen}, {"read the comment", s.readComment}, {"run a copy", s.runCopy}} {
		if !t.Run(step.name, step.run) {
			return // Each step needs the ones before it.
		}
	}
}

// atBothWidths checks and keeps the page as a phone and a laptop show it.
func atBothWidths(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	p.Screen(390, 844, false)
	look(t, p, "screening-"+name+"-phone")
	p.Screen(1440, 900, false)
	look(t, p, "screening-"+name+"-desktop")
}

func openAs(t *testing.T, c *e2e.Client, path string) *browser.Page {
	t.Helper()
	p := browser.Open(t, browser.Options{URL: c.Base + path, User: c.User, Password: c.Pass, FrontendLabel: c.User})
	p.Screen(1440, 900, false)
	return p
}

// runOpenWorkflow presses Run and returns the video that becomes the user's only take.
func runOpenWorkflow(t *testing.T, p *browser.Page, c *e2e.Client) []byte {
	t.Helper()
	p.QueueByButton()
	p.WaitFrame("execution_success", 1)
	var list struct{ Takes []classTake }
	e2e.Until(t, classTimeout, "the take has a poster", func() bool {
		c.JSON(t, "GET", "/workshop/takes", nil, &list)
		return len(list.Takes) == 1 && list.Takes[0].Poster
	})
	_, _, video, err := c.Do("GET", list.Takes[0].File.Path(), nil)
	check(t, err)
	return video
}

func (s *realScreening) render(t *testing.T) {
	plate := filepath.Join(t.TempDir(), "plate.mp4")
	runTool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc2=size=384x216:rate=24:duration=3", "-f", "lavfi", "-i", "sine=duration=3", "-pix_fmt", "yuv420p", plate)
	content, err := os.ReadFile(plate)
	check(t, err)
	upload(t, s.author, nil, "plate.mp4", content)
	graph, err := json.Marshal(e2e.Graph{
		"1": {Class: "LoadVideo", Inputs: map[string]any{"file": "plate.mp4"}},
		"2": {Class: "GetVideoComponents", Inputs: map[string]any{"video": e2e.Link("1", 0)}},
		"3": {Class: "ImageInvert", Inputs: map[string]any{"image": e2e.Link("2", 0)}},
		"4": {Class: "CreateVideo", Inputs: map[string]any{"images": e2e.Link("3", 0), "audio": e2e.Link("2", 1), "fps": 24}},
		"5": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link("4", 0), "filename_prefix": "ferry", "format": "auto", "codec": "auto"}},
	})
	check(t, err)
	p := visit(t, s.agent, s.author.User, "prefix", usual, nil)
	p.CloseDialogs()
	p.Text(fmt.Sprintf(`Promise.resolve(app.loadApiJson(%s, "Ferry")).then(() => "")`, graph))
	waitFor(t, p, "the workflow is open", `app.rootGraph.nodes.some((n) => n.type === "ImageInvert")`)
	p.WaitQuiet()
	s.rendered = runOpenWorkflow(t, p, s.author)
}

func (s *realScreening) share(t *testing.T) {
	p := openAs(t, s.author, "/workshop/film")
	clickInView(p, ".tile button.picture")
	waitFor(t, p, "the take plays", playsWithAudio)
	p.Type("k")
	atBothWidths(t, p, "player")
	playerMenu(p, "^Share…$")
	p.WaitText("for feedback and screening")
	p.Text(`document.querySelector(".dialog [type=text]").select(), ""`)
	p.Type(screenedTitle)
	for _, choice := range []string{"Whole class", "Include the workflow"} {
		p.Text(fmt.Sprintf(`[...document.querySelectorAll(".dialog label")].find((l) => l.textContent.startsWith(%q)).click(), ""`, choice))
	}
	p.ClickOn(".dialog [data-yes]", 1)
	p.WaitText("Shared with the class, including the workflow.")
}

func (s *realScreening) screen(t *testing.T) {
	picture, err := os.ReadFile("../../guide/images/compare.jpg")
	check(t, err)
	shareFile(t, s.author, "storyboard.jpg", picture)
	b := browser.NewBrowser(t)
	board := browser.Open(t, browser.Options{URL: s.agent.URL + "/admin/", User: adminUser, Password: password(adminUser), FrontendLabel: "dashboard", Browser: b})
	board.Screen(1440, 900, false)
	board.ClickOn(`a[href="#screening"]`, 1)
	board.ClickOn(`[aria-label="In playlist: storyboard.jpg"]`, 1)
	board.ClickOn(`[aria-label="In playlist: `+screenedTitle+`"]`, 1)
	chooseFrom(board, "Actions for "+screenedTitle, "Move up")
	waitFor(t, board, "the thumbnails have loaded", `[...document.querySelectorAll(".shared-take img")].filter((i) => i.naturalWidth).length === 2`)
	atBothWidths(t, board, "dashboard")

	board.ClickOn(".screening tr:first-child .name", 1)
	waitFor(t, board, "the take plays", playsWithAudio)
	board.WaitText("of 72")
	board.Type(kb.Home)
	board.Type(strings.Repeat(kb.ArrowRight, 36))
	board.ClickOn("[name=comment]", 1)
	board.Type(screenedComment + kb.Enter)
	board.WaitText("Comments (1)")
	board.WaitText("frame 37 of 72") // Typing was not taken for shortcuts.
	atBothWidths(t, board, "comment")
	board.ClickOn(`.player [aria-label="Close"]`, 1)

	board.Click("^Open projector$")
	board.WaitText("Anyone with the link")
	atBothWidths(t, board, "link")
	board.ClickOn(".dialog [data-yes]", 1)
	p := b.Window(t, browser.Options{URL: s.agent.URL + "/workshop/projector/", FrontendLabel: "projector"})
	p.WaitText("Ready")
	atBothWidths(t, p, "opening")
	p.ClickOn("[name=pause]", 1)
	p.ClickOn(".title-card .button", 1)
	waitFor(t, p, "the title card", `document.querySelector("[data-phase=title] .title-card")?.innerText.includes("Amelia Hart")`)
	keep(p, "class-screening-title-card")
	waitFor(t, p, "the take plays in full screen", playsWithAudio+" && document.fullscreenElement")
	p.WaitText("frame 72 of 72")
	atBothWidths(t, p, "projector")
	if text := p.Text("document.body.textContent"); !strings.Contains(text, screenedTitle) || strings.Contains(text, "Hold this frame") {
		t.Errorf("the projector shows %q", text)
	}
	p.Type(kb.PageDown)
	waitFor(t, p, "the still follows", `document.querySelector(".medium:not([hidden]) img")?.naturalWidth`)
	p.Type(kb.PageDown)
	p.WaitText("The end")
	for _, page := range []*browser.Page{board, p} {
		if errors := page.ConsoleErrors(); len(errors) > 0 {
			t.Errorf("console errors: %q", errors)
		}
	}
}

func (s *realScreening) readComment(t *testing.T) {
	p := openAs(t, s.author, "/workshop/film")
	p.WaitText("Hold this frame longer")
	waitFor(t, p, "both takes' thumbnails have loaded", `[...document.querySelectorAll(".tile img")].filter((i) => i.naturalWidth).length === 2`)
	atBothWidths(t, p, "film")
	p.Click("^View$")
	p.WaitText("frame 37 of 72")
	waitFor(t, p, "the comment is shown as text, at its timecode",
		fmt.Sprintf(`document.querySelector(".comments li[aria-current] p")?.textContent === %q`, "00:00:01:12"+screenedComment))
	p.Type(kb.Home)
	p.WaitText("frame 1 of 72")
	p.ClickOn(".scrubber .marks i", 1)
	p.WaitText("frame 37 of 72")
	atBothWidths(t, p, "feedback")
}

func (s *realScreening) runCopy(t *testing.T) {
	p := openAs(t, s.classmate, "/workshop/shared")
	p.ClickOn("#shares .share", 1)
	p.WaitText("Hold this frame longer")
	p.Click("^Open a copy of the workflow$")
	p.WaitAppReady()
	waitFor(t, p, "the copy is open", `app.rootGraph.nodes.some((n) => n.type === "ImageInvert")`)
	p.WaitQuiet()
	p.CloseDialogs()
	again := runOpenWorkflow(t, p, s.classmate)
	keep(p, "class-screening-classmate")
	if bytes.Equal(again, s.rendered) {
		t.Error("the classmate got the author's file instead of rendering their own")
	}
	if got, want := decodedStreams(t, writeTemp(t, again)), decodedStreams(t, writeTemp(t, s.rendered)); got != want {
		t.Errorf("the classmate rendered\n%s\nwant the author's\n%s", got, want)
	}
}
