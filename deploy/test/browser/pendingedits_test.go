//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// wifiFilm is a film of two shots behind an unreliable link. Harbour has two takes, and Roof has one.
type wifiFilm struct {
	*wifi
	agent   *e2e.Agent
	ann     *e2e.Client
	browser *browser.Browser
	roof    string // its take's ID
}

func openWiFiFilm(t *testing.T) (*wifiFilm, *browser.Page) {
	a := start(t, usual)
	f := &wifiFilm{wifi: newWiFi(t, a, slowlink.Config{}), agent: a, ann: a.Client("user001"), browser: browser.NewBrowser(t)}
	for i, title := range []string{"Harbour", "Harbour", "Roof"} {
		sketchTake(t, f.ann, title, fmt.Sprint(title, " in light ", i))
	}
	var list struct{ Takes []struct{ ID string } }
	f.ann.JSON(t, "GET", "/workshop/takes", nil, &list)
	f.roof = list.Takes[0].ID
	p := f.signIn(t, f.URL, "user001")
	waitForTiles(p, 3)
	waitForBar(p)
	return f, p
}

// signIn opens Film in a new tab. Cookies ignore ports, so it signs in the link's tabs too.
func (f *wifiFilm) signIn(t *testing.T, origin, user string) *browser.Page {
	p := browser.Open(t, browser.Options{URL: origin + "/" + user + "/workshop/film", User: user, Password: f.agent.Client(user).Pass, Browser: f.browser})
	p.Screen(1440, 900, false)
	wait(p, "main.film")
	return p
}

// expect checks how often the response of a route contains a text.
func (f *wifiFilm) expect(t *testing.T, route, text string, want int) {
	t.Helper()
	_, _, body, err := f.ann.Do("GET", "/workshop/"+route, nil)
	if got := strings.Count(string(body), text); err != nil || got != want {
		t.Errorf("%s has %s %d times, want %d: %v\n%s", route, text, got, want, err, body)
	}
}

func (f *wifiFilm) shareRoof(t *testing.T) (route string) {
	var share struct{ ID string }
	f.ann.JSON(t, "POST", "/workshop/takes/"+f.roof+"/share", map[string]any{"title": "Roof", "instructor": true}, &share)
	return "shared/" + share.ID
}

func typeNote(p *browser.Page, text string) {
	wait(p, ".player [name=note]")
	p.Text(`document.querySelector(".player [name=note]").focus(), ""`)
	p.Type(text)
}

func chooseShotAction(p *browser.Page, shot, action string) {
	clickInView(p, fmt.Sprintf(`[aria-label="Actions for %s"]`, shot))
	p.Click("^" + action)
}

func renameShotTo(p *browser.Page, from, to string) {
	chooseShotAction(p, from, "Rename")
	wait(p, "dialog [name=title]:focus")
	p.Type(to + "\r")
}

func TestEditsWaitForTheConnection(t *testing.T) {
	t.Parallel()
	f, p := openWiFiFilm(t)
	share := f.shareRoof(t)
	wait(p, `.picture[aria-label*=shared]`)
	chooseFilmAction(p, "(Add shots|Paste a shot list)")
	p.CopyAndPaste("<ol><li>Pier<li>Cliff</ol>")
	p.WaitText("Add 2 shots")
	f.loseNextReply("shots", "note", "mark", "comments", "remove", "restore", "rename", "shot", "film")
	f.dropout(p, func() {
		becomes(t, p, asksBeforeLeaving, "false")
		p.Click("^Add 2 shots$")
		waitForShots(p, "Harbour|Roof|Pier|Cliff")
		becomes(t, p, asksBeforeLeaving, "true")
		clickTile(p, "Take 1 · Roof")
		p.ClickOn(".player .star", 1)
		typeNote(p, "More fog")
		clickInView(p, "[name=comment]")
		p.Type("Too dark?\r")
		p.WaitText("Sending…")
		keep(p, "offline-player")
		closePlayer(p)
		for _, take := range []string{"Take 1", "Take 2"} {
			p.Text(`document.querySelector("#toasts").replaceChildren(), document.querySelector('.picture[title^="` + take + ` · Harbour"]').focus(), ""`)
			p.Type(kb.Delete)
			p.WaitText("may be in your cut")
			p.ClickOn("dialog [data-yes]", 1)
			p.WaitText("1 take deleted.")
		}
		waitForTiles(p, 1)
		p.Click("^Undo$")
		renameShotTo(p, "Roof", "Attic")
		chooseShotAction(p, "Attic", "Move up")
		clickInView(p, ".film-title")
		p.Click("^Rename")
		p.Type("Tides\r")
		p.WaitText("Tides")
		waitForShots(p, "Attic|Harbour|Pier|Cliff")
		keep(p, "offline-film")
		becomes(t, p, `document.querySelectorAll(".toast[data-tone]").length`, "0")
	})
	f.expect(t, "takes", `"mark":"star","note":"More fog"`, 1)
	f.expect(t, "takes", `"mark"`, 2)
	f.expect(t, "film", `"Tides"`, 1)
	f.expect(t, share+"/comments", "Too dark?", 1)
	checkEqualsFreshPage(t, p, deskPage(t, f.agent, "film"), shownFilm)
	waitForShots(p, "Attic|Harbour|Pier|Cliff")

	// Withdrawing neither waits nor shows as done.
	clickTile(p, "Take 1 · Attic")
	playerMenu(p, "^Change sharing…$")
	p.WaitText("Withdraw")
	f.dropout(p, func() {
		p.Click("^Withdraw$")
		p.WaitText("Can't connect")
	})
	p.When(`!document.body.innerText.includes("Can't connect")`)
	p.WaitText("Shared with the instructor")
	if f.sent(share+"/withdraw") > 0 {
		t.Error("the take was withdrawn without a click")
	}
	p.Type(kb.Escape)
	f.dropout(p, func() {
		playerMenu(p, "^Delete take$")
		p.WaitText("may be in your cut")
		p.ClickOn("dialog [data-yes]", 1)
		p.WaitText("Can't connect")
		waitForTiles(p, 2)
	})
	f.expect(t, "takes", `"mark"`, 2)
}

func TestARefusalUndoesTheEditAndKeepsItsText(t *testing.T) {
	t.Parallel()
	f, p := openWiFiFilm(t)
	f.dropout(p, func() {
		renameShotTo(p, "Roof", "Harbour")
		waitForShots(p, "Harbour|Harbour")
	})
	p.WaitText("Another shot has this title")
	waitForShots(p, "Harbour|Roof")
	becomes(t, p, `document.querySelector("dialog[open] [name=title]").value`, "Harbour")
	p.Type(kb.End + " wall\r")
	p.WaitText("Shot renamed.")
	waitForShots(p, "Harbour|Harbour wall")

	// A server that can't save yet hasn't refused.
	f.leaderless.Store(true)
	chooseShotAction(p, "Harbour", "Move down")
	renameShotTo(p, "Harbour wall", "Attic")
	p.WaitText("There is no leader.")
	waitForShots(p, "Attic|Harbour")
	pressMatching(p, "^Skip this change$")
	waitForShots(p, "Harbour|Attic")
	f.leaderless.Store(false)
	waitUntilSaved(p)
	f.expect(t, "takes", `"shot_title":"Attic"`, 1)

	const stars = `[document.querySelector(".player .star").ariaPressed, /★/.test(document.querySelector(".reel").textContent)]`
	clickTile(p, "Take 2 · Harbour")
	f.dropout(p, func() {
		p.ClickOn(".player .star", 1)
		typeNote(p, "More fog")
		becomes(t, p, stars, "true,true")
		instruct(t, f.agent, "course", "end", "tomorrow", "--yes")
	})
	p.WaitText("Your note wasn't saved")
	keep(p, "refused-note")
	becomes(t, p, `[...document.querySelectorAll("[name=note], .dialog textarea")].map((e) => e.value)`, ",More fog")
	becomes(t, p, stars, "false,false")
}

func TestEditsAreNotSentUnderAnotherSignIn(t *testing.T) {
	t.Parallel()
	f, p := openWiFiFilm(t)
	p.Goto(f.URL + "/workshop/film") // This address belongs to whoever is signed in.
	waitForTiles(p, 3)
	p.WaitQuiet()
	f.disconnect(p)
	p.ClickOn(".film-title", 1)
	p.Click("^Rename")
	p.Type("Tides\r")
	f.signIn(t, f.agent.URL, "user002")
	f.connect()
	p.BringToFront()
	p.WaitText("Sign in as user001 to save your changes.")
	keep(p, "signed-out")
	waitForShots(p, "Harbour|Roof")
	if f.sent("film") > 0 {
		t.Error("the edit was sent")
	}
	f.signIn(t, f.agent.URL, "user001")
	p.BringToFront()
	waitUntilSaved(p)
	f.expect(t, "film", `"Tides"`, 1)

	// Without a dropout, only the server can notice.
	f.leaderless.Store(true)
	p.ClickOn(".film-title", 1)
	p.Click("^Rename")
	p.Type("Tides II\r")
	p.When(asksBeforeLeaving)
	f.signIn(t, f.agent.URL, "user002")
	f.leaderless.Store(false)
	p.BringToFront()
	p.WaitText("Sign in as user001 to save your changes.")
	f.ann = f.agent.Client("user002")
	f.expect(t, "film", "Tides", 0)
}

func TestFilmReloadsInsteadOfMixingTwoUsersWork(t *testing.T) {
	t.Parallel()
	f, p := openWiFiFilm(t)
	p.Goto(f.URL + "/workshop/film")
	waitForTiles(p, 3)
	p.WaitQuiet()
	p.Text(`window.isFirstVisit = true, ""`)
	f.signIn(t, f.agent.URL, "user002")
	p.BringToFront()
	sketchTake(t, f.ann, "Roof", "Roof at night") // The page's socket is still the first user's.
	p.WaitText("What is your first shot?")
	if p.Text(`String(window.isFirstVisit)`) == "true" {
		t.Error("the first user's page shows the second user's film")
	}
}

func TestALostReplyQueuesNothingTwice(t *testing.T) {
	t.Parallel()
	f, p := openWiFiFilm(t)
	upload(t, f.ann, nil, "corrupt.png", []byte("\x89PNG\r\n\x1a\n and no more"))
	selectShot(p, "Roof")
	chooseTemplate(p, "sketch_image_to_video")
	chooseInput(p, "corrupt.png")
	queueFromBar(p)
	wait(p, "[data-job=failed]")
	selectShot(p, "Harbour")
	chooseTemplate(p, "sketch_text_to_video")
	setDraft(p, true)
	queueFromBar(p)
	wait(p, `.picture[aria-label*=", draft"]`)
	instruct(t, f.agent, "queue", "pause")

	jobs := 0
	queued := func(more int) {
		t.Helper()
		waitUntilSaved(p)
		p.WaitQuiet()
		jobs += more
		f.expect(t, "queue", `"prompt_id"`, jobs)
		p.Text(`document.querySelector("#toasts").replaceChildren(), ""`)
	}
	lose := func(route, button string, more int) {
		t.Helper()
		f.loseNextReply(route)
		pressMatching(p, button)
		p.WaitText("Can't connect")
		queued(more)
	}
	f.dropout(p, func() { tryQueue(p) })
	queued(0)

	pressMatching(p, "^New shot$")
	typePrompt(p, "A pier")
	lose("shots", "^Queue$", 0)
	lose("new", "^Queue$", 1)
	pressMatching(p, "^Queue$")
	p.WaitText("Nothing was queued twice")
	if toasts := p.Text(`document.querySelector("#toasts").textContent`); strings.Contains(toasts, "Queued") {
		t.Errorf("the repeat was also confirmed as a new take: %s", toasts)
	}
	queued(0)
	waitForShots(p, "Harbour|Roof|A pier")

	// Once its job is cancelled, repeating a request isn't reported as queued.
	lose("new", "^Queue$", 1)
	p.Text(`[...document.querySelectorAll('[aria-label^="Cancel 1 take of A pier"]')].forEach((cancel) => cancel.click()), ""`)
	p.When(`!document.querySelector("[data-job=waiting]")`)
	pressMatching(p, "^Queue$")
	p.WaitText("Nothing new was queued")
	queueFromBar(p)
	queued(-1)

	lose("retry", "^Retry Roof$", 1)
	p.When(`!document.querySelector("[data-job=failed]")`)

	chooseFilmAction(p, "Queue several shots")
	wait(p, "dialog [type=checkbox]")
	p.Text(`document.querySelectorAll("dialog [type=checkbox]").forEach((box) => box.click()), ""`)
	lose("new", "^Queue 3 takes$", 1)
	p.Text(`window.ticks = [...document.querySelectorAll("dialog [type=checkbox]")], ""`)
	pressMatching(p, "^Queue 3 takes$")
	p.WaitText("Queued 3 takes.")
	becomes(t, p, `ticks.filter((box) => box.checked && box.parentElement.textContent.endsWith("Queued")).length`, "3")
	queued(2)

	clickTile(p, "Take 3 · Harbour")
	p.Click("^Render in full$")
	lose("new", "^Render tonight$", 0)
	closePlayer(p)
	waitForTonight(p, 1)
	pressMatching(p, "^Withdraw the overnight")
	waitForTonight(p, 0)
	clickTile(p, "Take 3 · Harbour")
	p.Click("^Render in full$")
	lose("new", "^Render now$", 1)
	p.WaitText("Full render requested")

	p.Click("^Variations$")
	lose("new", "^Queue 4 takes$", 4)
	pressMatching(p, "^Queue 4 takes$")
	p.WaitText("Nothing was queued twice")
	queued(0)

	pressMatching(p, "^Cancel .* of A pier")
	p.WaitText("Cancelled 1 take")
	lose("prompt", "^Undo$", 0)
}

// A restart empties the gateway's memory of its replies, as moving to another gateway does.
func TestARepeatAfterARestartHasNoEffect(t *testing.T) {
	t.Parallel()
	f, p := openWiFiFilm(t)
	p.Goto("about:blank")
	comments := f.shareRoof(t) + "/comments"
	instruct(t, f.agent, "queue", "pause")
	send := func() {
		for _, request := range [][2]string{
			{"film/shots", `{"shots": [{"prompt": "A pier"}]}`},
			{"films", `{"title": "Tides"}`},
			{comments, `{"text": "Too dark?"}`},
			{"takes/move", `{"ids": ["` + f.roof + `"], "title": "Attic"}`},
			{"takes/" + f.roof + "/again", `{}`},
		} {
			code, _, body, err := f.ann.Do("POST", "/workshop/"+request[0], request[1], "Comfyume-Request", "1")
			if err != nil || code != http.StatusOK {
				t.Errorf("%s: %d %s %v", request[0], code, body, err)
			}
		}
	}
	send()
	f.agent.Kill()
	f.agent.Launch(t)
	f.agent.Ready(t, time.Minute)
	send()
	f.expect(t, "film", `"prompt":"A pier"`, 1)
	f.expect(t, "films", "Tides", 1)
	f.expect(t, comments, "Too dark?", 1)
	f.expect(t, "takes", `"shot_title":"Attic"`, 1)
	f.expect(t, "queue", `"prompt_id"`, 1)
}

func TestTheCutRecoversFromADropout(t *testing.T) {
	t.Parallel()
	f, p := openWiFiFilm(t)
	for i := range 5 {
		upload(t, f.ann, nil, fmt.Sprint(i, ".mp4"), mediatest.Clip{First: 30 * i}.Bytes(t))
	}
	var cut struct{ Sources []struct{ ID string } }
	f.ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	for _, source := range cut.Sources[:5] {
		f.ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{source.ID}}, nil)
	}
	f.stalled.Store("0.mp4")
	goTo(p, "cut")
	p.When(`document.querySelector("[data-front] video")?.videoWidth > 0`)
	p.Text(`window.alarms = new Set(), new MutationObserver(() => alarms.add(/corrupt|can't (be )?play|aren't saved/i.exec(document.body.innerText)?.[0]))
		.observe(document.body, { childList: true, subtree: true }), ""`)
	f.loseNextReply("cut", "finish")
	f.dropout(p, func() {
		p.ClickOn(".film-title", 1) // Its save changes the cut's revision.
		p.Click("^Rename")
		p.Type("Tides\r")
		p.ClickOn(`.clip[title="4.mp4"]`, 1)
		p.Type(kb.Delete)
		p.ClickOn(`.clip[title="0.mp4"]`, 1)
		wait(p, ".stage[data-loading], [data-waiting]")
		keep(p, "offline-cut")
		f.stalled.Store("")
	})
	p.When(`document.querySelector("[data-front] video")?.readyState > 1`)
	f.dropout(p, func() {
		p.Text(`new Promise((done) => document.createElement("canvas").toBlob((image) => {
			const dataTransfer = new DataTransfer();
			dataTransfer.items.add(new File([image], "plate.png", { type: image.type }));
			done(String(dispatchEvent(new DragEvent("drop", { dataTransfer }))));
		}))`)
		wait(p, "#picture-uploads li")
	})
	wait(p, `.clip[title="plate.png"]`)
	waitUntilSaved(p)
	checkEqualsFreshPage(t, p, deskPage(t, f.agent, "cut"), shownCut)
	becomes(t, p, `[document.querySelector(".film-title").textContent, document.querySelectorAll(".clip").length, [...alarms].join("")]`, "Tides,5,")

	upload(t, f.ann, nil, "broken.png", []byte("\x89PNG\r\n\x1a\n and no more"))
	goTo(p, "uploads")
	p.WaitText("Corrupt")
}
