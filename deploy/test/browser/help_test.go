//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// waitSection waits until Help shows a heading near the top of the window.
func waitSection(p *browser.Page, heading string) {
	p.When(fmt.Sprintf(`[...document.querySelectorAll(".manual :is(h1, h2, h3)")].some((h) =>
		h.textContent === %q && h.getBoundingClientRect().top > 40 && h.getBoundingClientRect().top < innerHeight * 0.6)`, heading))
}

const helpImagesLoaded = `document.querySelector(".manual img") && [...document.querySelectorAll(".manual img")].every((img) => img.naturalWidth > 0)`

func wantNoHelpRequests(t *testing.T, p *browser.Page) {
	t.Helper()
	for _, r := range p.Requests() {
		if strings.Contains(r.Path, "help") && !strings.HasSuffix(r.Path, "/views/help.js") {
			t.Errorf("%s was requested before Help was opened", r.Path)
		}
	}
}

func wantPrintable(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	p.Screen(794, 1123, true)
	p.AsPaper()
	p.Text(`scrollTo(0, 0), ""`)
	keep(p, name)
	const printed = `String([...["header", ".manual nav", ".manual form", ".manual article"].map((s) => document.querySelector(s).checkVisibility()),
		document.documentElement.scrollHeight > innerHeight, getComputedStyle(document.querySelector(".manual article")).backgroundColor])`
	if got := p.Text(printed); got != "false,false,false,true,true,rgb(255, 255, 255)" {
		t.Errorf("on paper, the header, contents, search and text are shown, the text continues, and the background is: %s", got)
	}
}

func TestParticipantsHelp(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := deskPage(t, a, "film")
	p.WaitText("Raise hand")
	wantNoHelpRequests(t, p)
	p.ClickOn(`#top a[href^="help"]`, 1)
	waitSection(p, "From a prompt to a finished cut")
	p.When(helpImagesLoaded)
	look(t, p, "help-participant-1440")
	p.ClickOn(".manual [name=q]", 1)
	p.Type("How do I get my film into Premiere?\r")
	waitSection(p, "Search results")
	look(t, p, "help-participant-search-1440")
	p.ClickOn(`.manual-results a[href$="export-for-editing"]`, 1)
	waitSection(p, "Export for editing")

	p.Screen(390, 844, true)
	p.Goto(a.URL + "/user001/workshop/help#privacy")
	waitSection(p, "Who can see your work")
	look(t, p, "help-participant-390")
	p.Click("^Contents$")
	look(t, p, "help-participant-contents-390")
	p.ClickOn(`.manual nav a[href$="topic=cut"]`, 1)
	waitSection(p, "The cut")
	p.When(helpImagesLoaded)
	look(t, p, "help-participant-cut-390")
	wantPrintable(t, p, "help-participant-print")

	p.Screen(1440, 900, true)
	p.Goto(a.URL + "/user001/workshop/help?q=xyzzy")
	p.ClickOn(".manual footer button", 1)
	p.WaitText("Your hand is raised: xyzzy")
}

func TestSignInCardLeadsToTheParticipantGuide(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	board := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard"})
	board.WaitText("Set up your course")
	showPage(board, "help")
	board.WaitText("Running a course")
	search(board, "cards", "New sign-in cards")
	board.Text(searchResult("New sign-in cards") + `.click(), ""`)
	press(board, "Reset passwords")
	wait(board, "dialog .cards")
	card := readJSON[[]string](t, board, `[...document.querySelectorAll("dialog .card:first-child :is(code, p)")].map((e) => e.textContent)`)
	board.Text(`window.print = () => {}, ""`)
	press(board, "Print")
	board.Text(`paper.querySelector(".card div").append(...["Course title", "Spare address: standby.tail1234.ts.net"].map((textContent) =>
		Object.assign(document.createElement("span"), {className: "small", textContent}))), ""`) // the longest kind of card
	board.Screen(794, 1123, false)
	board.AsPaper()
	keep(board, "help-cards-print")
	if got := board.Text(`String([paper.checkVisibility(), main.checkVisibility(), [...paper.querySelectorAll(".card")].every((c) => c.scrollHeight <= c.clientHeight)])`); got != "true,false,true" {
		t.Errorf("on paper, the cards are shown, Help is shown, and each card's text fits: %s", got)
	}

	p := browser.Open(t, browser.Options{URL: "http://" + strings.TrimPrefix(card[2], "Guide: "), FrontendLabel: "guide"})
	p.Screen(390, 844, true)
	p.WaitText("Sign in to read the participant guide.")
	look(t, p, "help-stranger-390")
	p.Click("^Sign in$")
	wait(p, "input[name=password]")
	p.Text(fmt.Sprintf(`(f => { f.name.value = %q; f.password.value = %q; return "" })(document.forms[0].elements)`, card[0], card[1]))
	p.Submit()
	waitSection(p, "Participant guide")
	p.When(helpImagesLoaded)
	wait(p, "#top nav")
}

func TestInstructorsHelp(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard"})
	p.WaitText("Set up your course")
	p.Screen(1440, 900, false)
	showPage(p, "class")
	wantNoHelpRequests(t, p)
	p.ClickOn("#help", 1)
	waitSection(p, "Running a course")
	look(t, p, "help-staff-home-1440")
	p.ClickOn(`.manual article a[href$="help-a-participant"]`, 1)
	waitSection(p, "Help a participant")
	p.When(helpImagesLoaded)
	look(t, p, "help-staff-1440")

	p.Screen(1440, 900, true)
	search(p, "How do I stop paying?", "Search Help for “How do I stop paying?”")
	p.Type("\r")
	waitSection(p, "Search results")
	look(t, p, "help-staff-search-1440")
	p.ClickOn(`.manual-results a[href$="stop-the-bill"]`, 1)
	waitSection(p, "Stop the bill")
	p.Reload()
	waitSection(p, "Stop the bill")

	p.Screen(1440, 900, false)
	showAttention(p)
	p.ClickOn(`#panel a[href$="=no-backups"]`, 1)
	waitSection(p, "Set up backups")
	look(t, p, "help-staff-problem-1440")
	press(p, "Close")

	p.Screen(390, 844, false)
	p.ClickOn("#help", 1)
	waitSection(p, "Running a course")
	look(t, p, "help-staff-390")
	p.ClickOn(".manual [name=q]", 1)
	p.Type("lost server\r")
	p.ClickOn(`.manual-results a[href$="replace-a-lost-server"]`, 1)
	waitSection(p, "Replace a lost server")
	look(t, p, "help-staff-recovery-390")
	wantPrintable(t, p, "help-staff-print")
}
