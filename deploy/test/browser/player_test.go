//go:build browser

package browser_test

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	moreActions   = `.player [aria-label="More actions"]`
	playerButtons = `[...document.querySelectorAll(".take-actions .button")].map((b) => b.ariaLabel ?? b.textContent).join()`
)

// playerMenu chooses an item of the player's More actions.
func playerMenu(p *browser.Page, pattern string) {
	p.ClickOn(moreActions, 1)
	p.Click(pattern)
}

// withTwoDrafts returns Film with two draft videos of one shot, and the newer one's ID.
func withTwoDrafts(t *testing.T) (*e2e.Agent, *browser.Page, string) {
	t.Helper()
	a := start(t, usual)
	ann := a.Client("user001")
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/film", User: "user001", Password: ann.Pass, ReducedMotion: true})
	p.Screen(1440, 790, true)
	waitForBar(p)
	chooseTemplate(p, "sketch_text_to_video")
	setDraft(p, true)
	typePrompt(p, "The keeper climbs")
	for i := range 2 {
		queueFromBar(p)
		waitForTiles(p, i+1)
	}
	return a, p, listTakes(t, ann)[0].ID
}

func TestNothingMovesInThePlayer(t *testing.T) {
	t.Parallel()
	for _, width := range []int64{1440, 390} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			a, p, take := withTwoDrafts(t)
			ann, bob := a.Client("user001"), a.Client("user002")
			var share struct{ ID string }
			ann.JSON(t, "POST", "/workshop/takes/"+take+"/share", map[string]any{"class": true, "title": "The climb"}, &share)
			wait(p, `.tile .picture[aria-label$="shared"]`)
			p.Screen(width, 1600, true) // Only controls in the window are watched.
			p.Text(fmt.Sprintf(`{ const real = fetch, held = new Promise((resume) => (window.sendDetails = resume));
				window.fetch = async (url, options) => (String(url).includes("takes/%s") && await held, real(url, options)); "" }`, take))
			clickInView(p, fmt.Sprintf(`[data-take=%q] .picture`, take))
			wait(p, ".take-details:not(:has(summary))")
			p.NothingMoves("the details", func() {
				p.Text(`sendDetails(), ""`)
				p.WaitText("All settings and files")
			})
			p.NothingMoves("a message", func() {
				instruct(t, a, "class", "say", "Screening at 15:30. Render your cut by 15:15, and share it with the whole class.")
				p.WaitText("Screening at 15:30")
			})
			p.NothingMoves("comments", func() {
				for i := range 4 {
					bob.JSON(t, "POST", "/workshop/shared/"+share.ID+"/comments", map[string]any{"text": "The climb needs a camera move.", "at_ms": 100 * i}, nil)
				}
				p.WaitText("Comments (4)")
			})
			p.NothingMoves("an upload and a render", func() {
				upload(t, ann, nil, "notes.txt", []byte("Lantern"))
				instruct(t, a, "queue", "pause")
				ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": take, "in_full": true}, nil)
				p.WaitText("Full render requested")
				instruct(t, a, "queue", "resume")
				p.WaitText("Compare with full render")
			})
			p.NothingMoves("an update from another tab", func() {
				ann.JSON(t, "POST", "/workshop/takes/note", map[string]any{"id": take, "note": "Use this framing."}, nil)
				ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{take}, "mark": "star"}, nil)
				wait(p, ".player .star[aria-pressed=true]")
				p.WaitText("★ Take 2")
			})
			p.NothingMoves("an outage", func() {
				const isReported = `/Can't connect|Reconnecting/.test(document.querySelector(".player").innerText)`
				p.Block(a.URL + "/*")
				p.When(isReported)
				p.Block(a.URL + "/nothing")
				p.When("!" + isReported)
			})
			look(t, p, fmt.Sprint("player-shared-", width))
		})
	}
}

func TestThePlayersPanelByKeyboard(t *testing.T) {
	t.Parallel()
	a, p, take := withTwoDrafts(t)
	instruct(t, a, "course", "set", "--title=AI Filmmaking")
	p.WaitText("AI Filmmaking")
	clickInView(p, fmt.Sprintf(`[data-take=%q] .picture`, take))
	p.WaitText("All settings and files")
	becomes(t, p, playerButtons, "Render in full,Continue from last frame,Variations,Open in ComfyUI,More actions")
	for _, width := range []int64{390, 1440} {
		p.Screen(width, 790, true)
		becomes(t, p, `getComputedStyle(document.querySelector(".player h1")).opacity`, "1")
		look(t, p, fmt.Sprint("player-draft-", width))
	}
	tabTo := func(selector string) {
		t.Helper()
		for range 30 {
			if p.Text(fmt.Sprintf(`String(document.activeElement.matches(%q))`, selector)) == "true" {
				return
			}
			p.Type(kb.Tab)
		}
		t.Fatalf("Tab doesn't reach %s", selector)
	}
	tabTo(moreActions)
	p.Type(kb.Enter + kb.End + kb.ArrowUp)
	becomes(t, p, `document.activeElement.textContent`, "Share…")
	look(t, p, "player-menu")
	p.Type(kb.ArrowDown + kb.Escape)
	wait(p, moreActions+":focus")
	becomes(t, p, `document.querySelector(".reel [aria-current] .name").textContent`, "Take 2") // The arrows stayed in the menu.
	tabTo(".player summary")
	p.Text(`document.querySelector(".player details").open = false, ""`) // look unfolded it.
	p.Type(" ")
	p.WaitText("Created")
	p.Type(kb.ArrowDown)
	becomes(t, p, `document.querySelector(".reel [aria-current] .name").textContent`, "Take 1")
	p.WaitText("Created")
}
