//go:build browser

package browser_test

import "testing"

func TestFilmList(t *testing.T) {
	t.Parallel()
	p, _ := openSmallFilm(t)
	choose := func(title, action string) {
		p.When(`document.querySelector(".film-title")?.textContent === "` + title + `" && !document.querySelector("dialog[open]")`)
		p.ClickOn(".film-title", 1)
		wait(p, ".menu")
		keep(p, "film-list-"+action)
		p.Click("^" + action)
	}
	choose("Untitled film", "Rename")
	p.Type("The <Lighthouse>\r")
	choose("The <Lighthouse>", "New film")
	keep(p, "film-list-dialog")
	p.Type("Advert\r")
	choose("Advert", "The")
	waitForShots(p, "Harbour|Roof|Pier")

	clickInView(p, `[aria-label="Actions for Harbour"]`)
	p.Click("^Move to another film")
	p.Click("^Advert")
	waitForShots(p, "Roof|Pier")
	choose("The <Lighthouse>", "Advert")
	waitForShots(p, "Harbour")

	p.Click("^Cut$")
	becomes(t, p, `[...document.querySelectorAll(".bin h2")].map((e) => e.textContent).sort()`, "1 Harbour,Not in this film: Pier,Not in this film: Roof")
	keep(p, "film-list-bin")
	choose("Advert", "Delete")
	p.Click("^Delete film$")
	p.WaitText("Deleted Advert.")
	p.ClickOn("#toasts button", 1)
	choose("Advert", "Rename")
	p.Type("Perfume\r")
	choose("Perfume", "Delete")
	p.Click("^Delete film$")
	p.WaitText("Deleted Perfume.")
	p.Click("^Film$")
	waitForShots(p, "Roof|Pier|Harbour")
	waitForTiles(p, 4)
	everywhere(t, p, "film-list-deleted")
	choose("The <Lighthouse>", "Restore Perfume")
	waitForShots(p, "Harbour")
}
