//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const whoSeesTakes = "Classmates can't see your takes until you share them. Your instructor and assistants can."

// inboxShows waits until the visible part of the inbox has all these texts.
func inboxShows(t *testing.T, p *browser.Page, texts ...string) {
	t.Helper()
	for _, text := range texts {
		e2e.Until(t, 2*time.Minute, "the inbox shows "+text, func() bool {
			return strings.Contains(p.Read(`(document.querySelector(".inbox-line")?.innerText ?? "").replace(/\s+/g, " ")`), text)
		})
	}
}

// waitRead waits until the gateway has stored that n messages were read.
func waitRead(t *testing.T, c *e2e.Client, n int) {
	t.Helper()
	e2e.Until(t, 2*time.Minute, fmt.Sprint(n, " messages are read"), func() bool {
		var class struct{ Read []int64 }
		c.JSON(t, "GET", "/workshop/class", nil, &class)
		return len(class.Read) == n
	})
}

// sendFiveMessages gives user001 a comment, a handout, a reply, a pause and an announcement, in that order.
func sendFiveMessages(t *testing.T, a *e2e.Agent) {
	t.Helper()
	ann, bob := a.Client("user001"), a.Client("user002")
	var made struct{ Takes []struct{ ID string } }
	var share struct{ ID string }
	ann.JSON(t, "GET", "/workshop/takes", nil, &made)
	ann.JSON(t, "POST", "/workshop/takes/"+made.Takes[0].ID+"/share", map[string]any{"class": true, "title": "Opening wide, take 1"}, &share)
	bob.JSON(t, "POST", "/workshop/shared/"+share.ID+"/comments", map[string]any{"text": "Hold <b>this</b> longer", "at_ms": 0}, nil)
	file := filepath.Join(t.TempDir(), "first_picture.json")
	if err := os.WriteFile(file, []byte(slowGraph(0.1, 1, 3, "fixed")), 0o600); err != nil {
		t.Fatal(err)
	}
	instruct(t, a, "class", "handout", file, "--note", "Exercise 2: one move, one subject")
	instruct(t, a, "class", "say", "--to", "user001", "Coming over now.")
	instruct(t, a, "queue", "pause", "--why", "eyes on the projector")
	instruct(t, a, "class", "say", "Screening in five minutes. Please share one take.")
}

// overlap reports whether the inbox or ComfyUI panel covers part of the elements that a selector matches.
func overlap(p *browser.Page, selector string) string {
	return p.Text(fmt.Sprintf(`(() => {
		const ours = document.querySelector("#workshop, #inbox").getBoundingClientRect(), all = [...document.querySelectorAll(%q)];
		const boxes = all.map((e) => e.getBoundingClientRect()).filter((r) => r.width);
		if (!boxes.length) return "nothing matches";
		return boxes.some((r) => Math.min(r.bottom, ours.bottom) - Math.max(r.top, ours.top) > 1 && r.left < ours.right && r.right > ours.left) ? "covered" : "";
	})()`, selector))
}

func TestInboxIsOnEveryPage(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, pages := a.Client("user001"), a.URL+"/user001/workshop/"
	saved := map[string]any{"id": "8f0e9ad0-1d1c-4a3a-9d2b-0c8a3f1f2a33", "nodes": []any{}}
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": saved}, "workshop": map[string]any{"name": "first_picture"}}
	for _, colour := range []int{0x305080, 0xa05030} {
		ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(colour, 64, 24, 12, "clip"), "extra_data": extra}, nil)
		allEnded(t, ann)
	}

	p := deskPage(t, a, "film")
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.WaitText(whoSeesTakes)
	p.Type(kb.Escape)
	p.WaitText("First Picture")
	clickTile(p, "Take 1") // the comment will be on the other take
	playerMenu(p, "^Share…$")
	p.WaitText("Your instructor and assistants can already watch and download all your takes")
	if title := p.Text(`document.querySelector("dialog:not(.player) [type=text]").value`); title != "First Picture, take 1" {
		t.Errorf("the suggested title is %q", title)
	}
	keep(p, "inbox-share-dialog")
	p.Click("^Cancel$")

	// The messages reach someone who is watching a take.
	sendFiveMessages(t, a)
	inboxShows(t, p, "Screening in five minutes", "Paused", "Inbox 4")
	announced := p.Text(`document.querySelector("dialog[open] #inbox [aria-live]").textContent`)
	for _, want := range []string{"Hold <b>this</b> longer", "sent a workflow: First Picture.", "Coming over now.", "Eyes on the projector.", "Screening in five"} {
		if !strings.Contains(announced, want) {
			t.Errorf("screen readers don't hear %q, only %q", want, announced)
		}
	}
	p.Click("^Inbox")
	for _, width := range []int64{390, 1440} {
		p.Screen(width, 900, true)
		keep(p, fmt.Sprint("inbox-player-open-", width))
		// On a phone, the title and the messages share one slot.
		if problem := overlap(p, map[int64]string{390: ".player .transport", 1440: ".player :is(.transport, h1)"}[width]); problem != "" {
			t.Errorf("the player's controls at %d px: %s", width, problem)
		}
	}
	p.Type(kb.Escape)
	keep(p, "inbox-player")
	if got := p.Text(`String([document.querySelector(".player").open, document.querySelector(".inbox-toggle").ariaExpanded])`); got != "true,false" {
		t.Errorf("after Escape, the player and the list are open: %s", got)
	}

	for page, text := range map[string]string{
		"film": "First Picture", "": "Workspace access", "shared": whoSeesTakes,
		"uploads": "Your instructor and assistants can, in your takes", "files": "Largest files first", "help": "Participant guide",
	} {
		p.Goto("about:blank")
		p.Goto(pages + page)
		p.WaitText(text)
		inboxShows(t, p, "Screening in five minutes", "Paused", "Inbox 4")
		if got := p.Text(`[...document.querySelectorAll("#top nav a")].map((a) => a.textContent).join()`); got != "Film,Cut,Shared,Uploads,Help" {
			t.Errorf("the navigation of %s is %s", page, got)
		}
		if got := p.Text(`String(document.querySelector("#inbox").offsetHeight <= 48)`); got != "true" {
			t.Errorf("on %s, the inbox is taller than one line", page)
		}
		keep(p, "inbox-"+page+"-1440")
		p.Screen(390, 844, page == "shared")
		look(t, p, "inbox-"+page+"-390")
		p.Screen(1440, 900, false)
	}

	// What was read stays read on other pages, and a question comes first.
	p.Goto(pages + "shared")
	p.Click("^OK$")
	inboxShows(t, p, "Paused by the instructor. Eyes on the projector.", "Inbox 3")
	waitRead(t, ann, 1)
	p.Click("^Inbox")
	p.Click("^View$")
	p.WaitText("Comments (1)")
	inboxShows(t, p, "Inbox 2")
	p.Goto(pages + "uploads")
	inboxShows(t, p, "Paused by the instructor.", "Inbox 2")
	staff := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	staff.JSON(t, "POST", "/api/look", map[string]string{"user": "user001"}, nil)
	inboxShows(t, p, "is asking to view your workspace. They'll see your workflows, uploads,", "Paused", "Inbox 3")
	keep(p, "inbox-question-1440")
	p.Screen(390, 844, false)
	look(t, p, "inbox-question-390")
	p.Click("^Inbox")
	look(t, p, "inbox-list-390")
	p.Screen(1440, 900, false)
	look(t, p, "inbox-list-1440")
	p.Click("^Mark all as read$")
	inboxShows(t, p, "is asking to view your workspace", "Inbox 1")
	waitRead(t, ann, 3)
	p.Click("^Review$")
	p.Click("^Decline$")
	p.When(`!document.querySelector(".inbox-review")`)
	instruct(t, a, "queue", "resume")
	p.Reload()
	wait(p, "#inbox[data-idle]:has(li)")
	p.Click("^Inbox$")
	inboxShows(t, p, "Coming over now.")
	var others struct{ Read []int64 }
	if a.Client("user002").JSON(t, "GET", "/workshop/class", nil, &others); len(others.Read) > 0 {
		t.Errorf("a classmate has read %v", others.Read)
	}
}

func TestInboxInComfyUICoversNothingOfAnApp(t *testing.T) {
	t.Parallel()
	for _, version := range versions() {
		if version == frontends[0] {
			continue // it has no apps
		}
		t.Run(version, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "postcard.app.json"), []byte(postcard), 0o600); err != nil {
				t.Fatal(err)
			}
			a := start(t, version, "--templates", dir)
			p := visit(t, a, "user001", "prefix", version, nil)
			asApp(t, p, "96")
			p.Click("^Skip$")
			runApp(t, a, p, 160)
			allEnded(t, a.Client("user001"))
			sendFiveMessages(t, a)
			inboxShows(t, p, "Screening in five minutes", "Paused", "Inbox 4")
			check := func(state string) {
				t.Helper()
				for _, width := range []int64{390, 1100} {
					p.Screen(width, 760, true)
					e2e.Until(t, 2*time.Minute, fmt.Sprintf("the app is clear of the %s inbox at %d px", state, width), func() bool {
						return overlap(p, `[data-testid="linear-center-panel"], [data-testid="linear-mobile"], [data-testid="linear-run-button"]`) == ""
					})
					keep(p, fmt.Sprintf("inbox-app-%s-%s-%d", version, state, width))
				}
			}
			check("collapsed")
			p.Click("^Inbox")
			inboxShows(t, p, "user002: Hold <b>this</b> longer (on Opening wide, take 1)")
			check("open")

			style := func(selector, property string) string {
				return p.Text(fmt.Sprintf(`getComputedStyle(document.querySelector(%q)).%s`, selector, property))
			}
			if style(`[name="raise"]`, "fontWeight") <= style(`[name="/logout"]`, "fontWeight") {
				t.Error("Sign out is as prominent as Raise hand")
			}
			font := style("#workshop .bar button", "fontFamily")
			p.Click("^Mark all as read$")
			waitRead(t, a.Client("user001"), 3)
			e2e.Until(t, 2*time.Minute, "nothing is unread", func() bool { return p.Read(`document.querySelector(".inbox-count").textContent`) == "" })
			p.Goto(a.URL + "/user001/workshop/film")
			inboxShows(t, p, "Paused by the instructor.")
			if unread := p.Text(`document.querySelector(".inbox-count").textContent`); unread != "" {
				t.Errorf("%s messages that were read in ComfyUI are unread on the Film page", unread)
			}
			if film := style("body", "fontFamily"); font != film {
				t.Errorf("the panel's typeface is %s, and the Film page's %s", font, film)
			}
		})
	}
}
