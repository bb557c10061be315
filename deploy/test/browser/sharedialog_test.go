//go:build browser

package browser_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The owner's side of sharing: the dialog, the notice on Film, and a player that closes on withdrawal.
func TestSharingFromTheFilmPage(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, bob := a.Client("user001"), a.Client("user002")
	newestTake := func(c *e2e.Client, colour int) string {
		workflow := map[string]any{"workflow": map[string]any{"id": "8f0e9ad0-1d1c-4a3a-9d2b-0c8a3f1f2a33", "nodes": []any{}}}
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(colour, 64, 24, 12, "clip"), "extra_data": map[string]any{"extra_pnginfo": workflow}}, nil)
		allEnded(t, c)
		var list struct{ Takes []struct{ ID string } }
		c.JSON(t, "GET", "/workshop/takes", nil, &list)
		return list.Takes[0].ID
	}
	var bobs struct{ ID string }
	bob.JSON(t, "POST", "/workshop/takes/"+newestTake(bob, 0xa05030)+"/share", map[string]any{"class": true, "workflow": true, "title": "Harbour at dusk"}, &bobs)
	newestTake(ann, 0x305080)
	pages := a.URL + "/user001/workshop/"
	p := browser.Open(t, browser.Options{URL: pages + "film", User: "user001", Password: ann.Pass, FrontendLabel: "sharing"})
	check := func(name string) {
		t.Helper()
		p.Screen(390, 900, false)
		look(t, p, "sharing-"+name+"-390")
		p.Screen(1440, 900, false)
		keep(p, "class-sharing-"+name+"-1440")
	}
	p.Screen(1440, 900, false)
	waitForTiles(p, 1)
	clickInView(p, ".tile button.picture")
	playerMenu(p, "^Share…$")
	p.WaitText("Choose classmates")
	p.ClickOn(".share-choices summary", 1)
	p.ClickOn(".classmates input", 1)
	check("dialog")
	p.Click("^Share$")
	p.WaitText("Shared with user002.")

	var listed struct{ Shares []struct{ ID string } }
	bob.JSON(t, "GET", "/workshop/shared", nil, &listed)
	p.Goto(pages + "film")
	wait(p, `.tile .picture[aria-label$="shared"]`)
	bob.JSON(t, "POST", "/workshop/shared/"+listed.Shares[0].ID+"/comments", map[string]any{"text": "Hold <b>this</b> longer", "at_ms": 1000}, nil)
	p.WaitText("Hold <b>this</b> longer")
	check("film")
	p.Click("^View$")
	p.WaitText("Comments (1)")
	check("comment")
	p.ClickOn("[name=comment]", 1)
	p.Type("Draft")
	p.ClickOn(".comment-form [type=checkbox]", 1)
	p.Type(kb.Escape)
	check("page")

	p.ClickOn("#mine .share", 1)
	p.WaitText("Comments (1)")
	if draft := p.Text(`[document.querySelector("[name=comment]").value, document.querySelector(".comment-form [type=checkbox]").checked].join()`); draft != "Draft,true" {
		t.Errorf("the private draft came back as %q", draft)
	}
	p.ClickOn(`[aria-label="Delete comment"]`, 1)
	p.WaitText("Delete this comment?")
	keep(p, "class-sharing-delete-comment")
	p.ClickOn(".dialog [data-yes]", 1)
	wait(p, ".comments ol:empty")
	p.Text(`((control) => (control.focus(), control.remove(), ""))(document.querySelector(".comment-form button"))`)
	wait(p, ".viewer:focus-within")
	p.Type(kb.Escape)

	// A partial update changes one card and keeps the others.
	bob.JSON(t, "POST", "/workshop/shared/"+bobs.ID+"/comments", map[string]any{"text": "Second cut", "at_ms": 0}, nil)
	p.WaitText("1 comment · Workflow included")
	wait(p, "#mine .share")

	p.ClickOn("#shares .share", 1)
	p.WaitText("Open a copy of the workflow")
	check("player")
	board := instructor(t, a)
	board.Screen(1440, 900, false)
	board.ClickOn(`a[href="#screening"]`, 1)
	board.ClickOn(`[data-key="`+bobs.ID+`"] .shared-take`, 1)
	board.Click("^Withdraw…$")
	board.WaitText("Withdraw “Harbour at dusk”?")
	keep(board, "class-sharing-withdraw")
	board.ClickOn(".dialog [data-yes]", 1)
	board.WaitText("No shared takes yet.")
	p.WaitText("This take is no longer shared.")
	p.WaitText("Nothing has been shared with you yet.")
	for c, want := range map[*e2e.Client]int{ann: 0, bob: 1} {
		var class struct{ Said []struct{ Text string } }
		c.JSON(t, "GET", "/workshop/class", nil, &class)
		if len(class.Said) != want || want > 0 && !strings.Contains(class.Said[0].Text, "I withdrew your shared take “Harbour at dusk”.") {
			t.Errorf("%s has the messages %v", c.User, class.Said)
		}
	}
}
