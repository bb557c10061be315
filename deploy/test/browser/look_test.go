//go:build browser

package browser_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestTheInstructorLooks into somebody's ComfyUI with the real page: they are asked, allow it, go on working and are followed;
// nothing changes by it, also not for whom that browser belongs to; and it ends when they say so.
func TestTheInstructorLooks(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, desk := a.Client("user001"), &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	theirs := visit(t, a, "user001", "prefix", usual, nil)
	e2e.Until(t, 2*time.Minute, "her first workflow", func() bool { return theirs.Read(`location.search`) == "" && len(theirs.Nodes()) > 0 })
	rename := func(title string) {
		theirs.Text(`(app.rootGraph ?? app.graph).nodes[0].title = "` + title + `"`)
		theirs.QueueByButton()
	}
	rename("Ann's first")
	e2e.Until(t, 2*time.Minute, "her picture", func() bool {
		var done map[string]any
		ann.JSON(t, "GET", "/api/history", nil, &done)
		return len(done) == 1
	})

	b := browser.NewBrowser(t) // in which somebody has a ComfyUI of their own
	own := visit(t, a, "user002", "root", usual, b)

	var look struct {
		URL   string
		Asked bool
	}
	desk.JSON(t, "POST", "/api/look", map[string]string{"user": "user001"}, &look)
	if !look.Asked || look.URL != "" {
		t.Fatalf("before she allows it: %+v", look)
	}
	ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 60}, nil)
	desk.JSON(t, "POST", "/api/look", map[string]string{"user": "user001"}, &look)
	var before map[string]any
	ann.JSON(t, "GET", "/api/settings", nil, &before)

	p := browser.Open(t, browser.Options{URL: look.URL, FrontendLabel: "look", Browser: b, ReducedMotion: true})
	p.WaitAppReady()
	shows := func(title string) func() bool {
		return func() bool { all := p.Nodes(); return len(all) > 0 && all[0].Title == title }
	}
	e2e.Until(t, 2*time.Minute, "the page with her last workflow", shows("Ann's first"))
	p.WaitText("Viewing user001's workspace (read-only). Access ends at")
	for _, n := range p.Nodes() {
		if n.Type == "SaveImage" {
			p.WaitExecutedImage(n.ID)
		}
	}
	judge(t, p, usual)
	keep(p, "look-1-open")
	rename("Ann's second")
	e2e.Until(t, 2*time.Minute, "the page to follow her", shows("Ann's second"))
	p.QueueByButton()
	p.WaitDialog()
	if said := p.DialogText(); !strings.Contains(said, "You're viewing this workspace in read-only mode, so you can't make changes.") {
		t.Errorf("Run says %q", said)
	}
	keep(p, "look-2-refused")

	if got := p.Text(`self.origin + " " + Object.keys(localStorage).length + document.cookie`); !strings.HasPrefix(got, "null ") {
		t.Errorf("the page is part of %s", got)
	}
	var after map[string]any
	if ann.JSON(t, "GET", "/api/settings", nil, &after); len(after) != len(before) {
		t.Errorf("her settings were %v and are %v", before, after)
	}
	own.Reload() // who has this browser goes on in it
	own.WaitAppReady()
	if now := own.Storage(); strings.Contains(now, "Ann's") {
		t.Errorf("the browser keeps of her %s", now)
	}

	ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 0}, nil)
	p.WaitText("Your access has ended")
	keep(p, "look-3-over")
}

func TestViewWorkspaceOpensFilmOrIsDeclined(t *testing.T) {
	t.Parallel()
	a, ann, theirs := emptyFilm(t)
	ann.JSON(t, "POST", "/workshop/new", map[string]any{"template": "sketch_text_to_video.json", "shot": map[string]any{"title": "Harbour"}}, nil)
	waitForTakes(t, ann, 1)
	board := instructor(t, a)
	showPage(board, "class")
	board.ClickOn("#tile-user001", 1)
	board.Click("^Ask to view$")
	theirs.Click("^Review$")
	theirs.Click("^Decline$")
	board.WaitText("user001 declined your request to view their workspace.")
	board.WaitText("They declined to let you view their workspace.")
	keep(board, "look-declined")

	ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 60}, nil)
	board.Text(`window.open = (url) => (window.opened = url), ""`)
	board.Click("^View workspace$")
	board.When(`window.opened && !document.body.textContent.includes("They declined")`)
	p := browser.Open(t, browser.Options{URL: board.Text(`window.opened`), FrontendLabel: "look"})
	p.Screen(1280, 800, true)
	p.WaitText("Viewing user001's workspace (read-only).")
	p.WaitText("Harbour")
	waitForTiles(p, 1)
	becomes(t, p, `document.querySelector(".prompt-bar").checkVisibility()`, "false")
	keep(p, "look-film")
	clickInView(p, ".tile button.picture")
	p.When(`[...document.querySelectorAll(".player video")].some((video) => video.readyState > 1)`)
	keep(p, "look-player")
	closePlayer(p)
	p.Click("^View ComfyUI$")
	p.Click("^View Film$")
	p.WaitText("Harbour")
	ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 0}, nil)
	p.WaitText("Your access has ended")
}
