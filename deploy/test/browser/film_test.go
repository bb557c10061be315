//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// waitForTiles waits until the Film page has drawn this many takes.
func waitForTiles(p *browser.Page, n int) {
	p.When(fmt.Sprintf(`document.querySelectorAll(".tile[data-take]").length === %d`, n))
}

func chooseFilmAction(p *browser.Page, name string) {
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^" + name)
}

func waitForClosedPlayer(p *browser.Page) {
	p.When(`!document.querySelector(".player") && !history.state?.dialog`)
}

func escapePlayer(p *browser.Page) {
	wait(p, ".player[open]")
	p.Type(kb.Escape)
	waitForClosedPlayer(p)
}

// waitForFocus takes the beginning of an accessible name.
func waitForFocus(p *browser.Page, name string) {
	p.When(fmt.Sprintf(`(document.activeElement.ariaLabel ?? document.activeElement.innerText).trim().startsWith(%q)`, name))
}

// tabTo presses Tab until the focus is on a control whose accessible name begins so.
func tabTo(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	var passed []string
	for range 60 {
		p.Type(kb.Tab)
		passed = append(passed, p.Text(`((e) => e.ariaLabel ?? (e === document.body ? "" : e.innerText.trim()))(document.activeElement)`))
		if strings.HasPrefix(passed[len(passed)-1], name) {
			return
		}
	}
	t.Fatalf("Tab reaches %q, but not %q", passed, name)
}

// openSmallFilm opens a film of three shots. Harbour has two takes, and Roof and Pier have one each.
func openSmallFilm(t *testing.T) (*browser.Page, *e2e.Client) {
	t.Helper()
	a := start(t, usual)
	ann := a.Client("user001")
	for i, title := range []string{"Harbour", "Harbour", "Roof", "Pier"} {
		sketchTake(t, ann, title, fmt.Sprint(title, " in light ", i))
	}
	p := deskPage(t, a, "film")
	waitForShots(p, "Harbour|Roof|Pier")
	waitForTiles(p, 4)
	waitForBar(p)
	return p, ann
}

func TestShotsAreReorderedAndSetAside(t *testing.T) {
	t.Parallel()
	p, _ := openSmallFilm(t)
	choose := func(shot, action string) {
		clickInView(p, fmt.Sprintf(`[aria-label="Actions for %s"]`, shot))
		p.Click("^" + action)
	}
	choose("Pier", "Move up")
	waitForShots(p, "Harbour|Pier|Roof")
	waitForFocus(p, "Actions for Pier")
	choose("Harbour", "Move down")
	waitForShots(p, "Pier|Harbour|Roof")

	p.Text(`scrollTo(0, 0), ""`)
	p.DragAndDrop(".shot:nth-child(1) .number", ".shot:nth-child(3)", "[data-drop=after]")
	waitForShots(p, "Harbour|Roof|Pier")
	p.DragAndDrop(".strip li:nth-child(2) button", ".strip li:nth-child(1)", "[data-drop=before]")
	waitForShots(p, "Roof|Harbour|Pier")

	// The second key is pressed before the server has answered the first.
	p.Text(`{ const real = fetch, held = new Promise((done) => (window.release = done));
		window.fetch = (url, options) => (url === "film/shot" ? held.then(() => real(url, options)) : real(url, options));
		document.querySelector(".shot .number").focus(); "" }`)
	p.Type(kb.ArrowDown+kb.ArrowDown, chromedp.ModifierAlt)
	p.Text(`release(), ""`)
	waitForShots(p, "Harbour|Pier|Roof")
	waitForFocus(p, "3: make a take of Roof")
	p.Type(kb.Tab)
	p.Type(kb.ArrowUp, chromedp.ModifierAlt)
	waitForShots(p, "Harbour|Roof|Pier")
	waitForFocus(p, "Actions for Roof")

	choose("Harbour", "Set aside")
	waitForShots(p, "Roof|Pier|Harbour")
	p.Click("^Undo$")
	waitForShots(p, "Harbour|Roof|Pier")
	choose("Roof", "Set aside")
	p.WaitText("2 shots, 0 chosen")
	waitUntilSaved(p)
	p.Reload()
	waitForShots(p, "Harbour|Pier|Roof")
	wait(p, `#outside + .shots .picture[title^="Take 1 · Roof"]`)
	choose("Roof", "Return to the film")
	waitForShots(p, "Harbour|Roof|Pier")
	wait(p, "#outside[hidden]")
}

func TestStarringChoosesATake(t *testing.T) {
	t.Parallel()
	p, ann := openSmallFilm(t)
	chosen := func(take string) { wait(p, `.tile[data-chosen]:first-child .picture[title^="`+take+` · Harbour"]`) }
	for _, take := range []string{"Take 2", "Take 1"} {
		// The button needs a pointer that can hover, which a headless browser lacks.
		p.Text(`document.querySelector('[aria-label="Star and choose ` + take + ` · Harbour"]').click(), ""`)
		chosen(take)
	}
	p.WaitText("3 shots, 1 chosen")
	older := p.Text(`document.querySelector("[data-chosen]").dataset.take`)
	e2e.Until(t, time.Minute, "the choice is saved", func() bool {
		var film struct{ Shots []struct{ Chosen string } }
		ann.JSON(t, "GET", "/workshop/film", nil, &film)
		return film.Shots[0].Chosen == older
	})
	p.Reload()
	chosen("Take 1")
	wait(p, `[data-mark=star] .picture[title^="Take 2"]`)
	clickTile(p, "Take 1 · Harbour")
	p.ClickOn(".player .star", 1)
	escapePlayer(p)
	chosen("Take 2")
}

func TestBackClosesThePlayer(t *testing.T) {
	t.Parallel()
	p, _ := openSmallFilm(t)
	film, entries := p.Location(), readJSON[int](t, p, "history.length")
	clickTile(p, "Take 1 · Roof")
	p.When(`document.querySelector(".player[open]") && location.hash`)
	p.Text(`history.back(), ""`)
	waitForClosedPlayer(p)
	waitForFocus(p, "Take 1 · Roof")

	// Closing it in another way, even after a reload, leaves no entry for Back to stop at.
	p.Type(kb.Enter)
	wait(p, ".player[open]")
	p.Reload()
	p.When(`document.querySelector(".player h1")?.textContent === "Take 1 · Roof"`)
	escapePlayer(p)
	if got, now := p.Location(), readJSON[int](t, p, "history.length"); got != film || now != entries+1 {
		t.Errorf("the page is at %s with %d history entries, want %s and %d", got, now, film, entries+1)
	}
}

func TestCompareOnAShotsOnlyTake(t *testing.T) {
	t.Parallel()
	p, _ := openSmallFilm(t)
	clickTile(p, "Take 1 · Roof")
	p.ClickOn(".player .comparer", 1)
	for _, words := range []string{"Differences", "A Roof in light 2", "B Pier in light 3"} {
		p.WaitText(words)
	}
	if got := p.Text(`[...document.querySelectorAll(".which > span")].map((name) => name.textContent.trim()).join("|")`); got != "Take 1 · Roof|Take 1 · Pier" {
		t.Errorf("the takes of two shots are labelled %s", got)
	}
	p.Screen(390, 844, false)
	look(t, p, "film-compare-shots")
}

func TestFilmByKeyboard(t *testing.T) {
	t.Parallel()
	p, _ := openSmallFilm(t)
	tabTo(t, p, "Take 2 · Harbour")
	p.Type(kb.ArrowRight + "s")
	waitForFocus(p, "Take 1 · Harbour, chosen, starred")
	p.Type(kb.Enter)
	wait(p, ".player[open]")
	p.Type(kb.ArrowDown) // in the order of the page, which has the chosen take first
	p.When(`document.querySelector(".player h1").textContent === "Take 2 · Harbour"`)
	escapePlayer(p)
	waitForFocus(p, "Take 2 · Harbour")
	p.Type(kb.ArrowDown + "x")
	waitForFocus(p, "Take 1 · Roof, rejected")
	p.Type("xn")
	wait(p, ".player [name=note]:focus")
	p.Type("Too wet")
	escapePlayer(p)
	waitForFocus(p, "Take 1 · Roof, has a note")

	p.Type(" ")
	p.Type(kb.ArrowRight, chromedp.ModifierShift)
	p.WaitText("2 takes, ")
	tabTo(t, p, "Compare")
	tabTo(t, p, "Clear selection")
	p.Type(kb.Enter)
	waitForFocus(p, "Take 1 · Pier")
	p.Type(kb.Home + kb.ArrowRight + kb.Delete)
	waitForTiles(p, 3)
	waitForFocus(p, "Take 1 · Harbour")

	p.Type("/" + kb.Backspace + "wet") // unlike a keyboard, chromedp types a character whose keydown was cancelled
	waitForShots(p, "Roof")
	tabTo(t, p, "Starred")
	p.Type(kb.Enter)
	p.WaitText("No takes match your search.")
	waitForFocus(p, "Starred")
	p.Type(kb.Escape)
	waitForShots(p, "Harbour|Roof|Pier")

	tabTo(t, p, "2: make a take of Roof")
	p.Type(kb.Enter)
	wait(p, ".prompt-bar:not([aria-busy]) [name=prompt]:focus")
	waitForBar(p)
	p.Type(" at night")
	p.Type(kb.Enter, chromedp.ModifierCtrl)
	wait(p, `.picture[title^="Take 2 · Roof"]`)
}

func TestSelectionAndSearchAreAccessible(t *testing.T) {
	t.Parallel()
	p, _ := openSmallFilm(t)
	for _, width := range []int64{390, 1440} {
		p.Screen(width, 844, false)
		chooseFilmAction(p, "Select takes")
		clickTile(p, "Take 1 · Roof")
		p.WaitText("1 take, ")
		p.Text(`scrollTo(0, 0), ""`)
		look(t, p, fmt.Sprint("film-selection-", width))
		p.ClickOn(`[aria-label="Clear selection"]`, 1)

		clickInView(p, map[int64]string{390: ".film-head .phone", 1440: "[type=search]"}[width])
		p.Type("harbour")
		p.WaitText("2 of 4 takes")
		look(t, p, fmt.Sprint("film-search-", width))
		p.Click("^Select all 2$")
		p.WaitText("2 takes, ")
		look(t, p, fmt.Sprint("film-search-selection-", width))
		p.ClickOn(`[aria-label="Clear selection"]`, 1)
		p.Click("^Clear$")
		waitForShots(p, "Harbour|Roof|Pier")
	}
}
