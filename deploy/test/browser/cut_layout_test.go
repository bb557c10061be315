//go:build browser

package browser_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
	"github.com/ahelme/comfyume/roles/mediatest"
)

const waveformBars = `(document.querySelector(".music path").getAttribute("d").match(/(?<=V)\d+/g) ?? []).map(Number)`

// risingTone is silent for one second, and then loud for three.
func risingTone(t *testing.T) []byte {
	return mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "aevalsrc='0.8*gte(t,1)*sin(2000*t)':d=4", "-f", "mp3", "-")
}

func TestNothingMovesOnCut(t *testing.T) {
	t.Parallel()
	for _, width := range []int64{1440, 390} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			t.Parallel()
			a := start(t, usual)
			ann := a.Client("user001")
			upload(t, ann, nil, "a.mp4", mediatest.Clip{Height: 180}.Bytes(t))
			addUploadsToCut(t, ann)
			link := newWiFi(t, a, slowlink.Config{})
			p := browser.Open(t, browser.Options{URL: link.URL + "/user001/workshop/cut", User: ann.User, Password: ann.Pass, FrontendLabel: "cut"})
			p.Screen(width, 790, false)
			awaitCutFrame(t, p, 0, 0)
			steady := func(name string, event func()) {
				t.Helper()
				p.NothingMoves(name, event)
				keep(p, fmt.Sprintf("cut-%d-%s", width, name))
			}

			steady("message", func() {
				instruct(t, a, "class", "say", "Screening at 15:30. Render your cut by 15:15.")
				p.WaitText("Screening at 15:30")
			})
			var share struct{ ID string }
			steady("render", func() {
				ann.JSON(t, "POST", "/workshop/takes/"+renderCut(t, p, ann)+"/share", map[string]any{"class": true}, &share)
				p.WaitText("Play film")
			})
			p.When(`document.querySelector(".stage").getBoundingClientRect().right === innerWidth`) // No room is kept for comments.
			steady("comment", func() {
				a.Client("user002").JSON(t, "POST", "/workshop/shared/"+share.ID+"/comments", map[string]any{"text": "Hold this longer."}, nil)
				wait(p, ".cut-comments li")
			})
			steady("outage", func() {
				link.disconnect(p)
				p.ClickOn("label:has([data-cut=mute])", 1)
				wait(p, ".viewer:focus") // Space must play, not unmute.
				giveCutFile(p, "change", ".bin [type=file]", "tide.mp3", risingTone(t))
				giveCutFile(p, "drop", ".clip", "b.mp4", mediatest.Clip{First: 100, Frames: 12}.Bytes(t))
				p.WaitText("Not saved")
				wait(p, ".tracks:has(#sound-uploads li) #picture-uploads li")
				wait(p, `[data-render=""]`) // The edit has outdated the render.
			})
			look(t, p, fmt.Sprint("cut-outage-", width))
			steady("uploads", func() {
				link.connect()
				p.When(waveformBars + `.length > 0 && !document.querySelector(".tracks li")`)
				awaitCut(t, p, ann, "b.mp4 0-12 0+12", "a.mp4 0-24 12+24")
				wait(p, `.clip[title="a.mp4"][aria-selected=true]`)
			})
			p.NothingMoves("update", func() {
				starNewStill(t, ann, "Rain", 0x406080)
				p.WaitText("1 update from Film")
			}, ".bin .sources")
			p.NothingMoves("updated", func() {
				applyCutUpdates(p)
				p.WaitText("Up to date")
			}, ".lane") // The new clip makes the timeline longer.
		})
	}
}

// checkCutFits fails if the page scrolls, or if a control outside the scrolling panels is covered or off the screen.
func checkCutFits(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	look(t, p, name)
	faults := p.Text(`[...document.querySelectorAll(".editor :is(.button, .fade, .pane-tabs button, [type=number], [type=checkbox])")]
		.filter((e) => e.checkVisibility({ visibilityProperty: true }) && !e.closest(".bin-list")).filter((e) => {
			const { left, right, top, height } = e.getBoundingClientRect();
			return [left + 2, right - 2].some((x) => !e.contains(document.elementFromPoint(x, top + height / 2)));
		}).map((e) => e.ariaLabel ?? e.textContent).concat(document.documentElement.scrollHeight > innerHeight ? "the page" : []).join()`)
	if faults != "" {
		t.Errorf("%s: these don't fit: %s", name, faults)
	}
}

func TestCutFillsTheWindow(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	long := strings.Repeat("Lighthouse", 6)
	for i, shot := range []string{"Headland", long, "Morning", "Headland"} {
		starNewStill(t, ann, shot, 0x806040+i*0x1020)
	}
	p := deskPage(t, a, "cut")
	p.WaitText("From your starred takes")
	for _, width := range []int64{981, 1024, 1181, 1366, 1440} {
		p.Screen(width, 790, false)
		if clipped := p.Text(`[...document.querySelectorAll(".cut-name p, #summary")].find((e) => e.scrollWidth > e.clientWidth)?.textContent ?? ""`); clipped != "" {
			t.Errorf("at %d pixels, %q is clipped", width, clipped)
		}
	}
	p.When(`document.querySelector("[data-front]")?.offsetWidth >= 720`)
	var share struct{ ID string }
	ann.JSON(t, "POST", "/workshop/takes/"+renderCut(t, p, ann)+"/share", map[string]any{"class": true}, &share)
	for i, text := range []string{"Hold this a beat longer before the boat.", long + long} {
		a.Client("user002").JSON(t, "POST", "/workshop/shared/"+share.ID+"/comments", map[string]any{"text": text, "at_ms": 4000 * i}, nil)
	}
	becomes(t, p, `[...document.querySelectorAll(".bin .cut")].map((e) => e.textContent)`,
		"1 Headland,Take 2,Take 1,2 "+long+",Take 1,3 Morning,Take 1,Rendered cuts,Render 1")
	becomes(t, p, `[...document.querySelectorAll(".bin .length")].map((e) => e.textContent)`, "Still,Still,Still,Still,0:09")
	giveCutFile(p, "change", ".bin [type=file]", long+".mp3", risingTone(t))
	p.When(waveformBars + `.length > 0 && document.querySelector(".editor").dataset.state === "saved"`)
	checkCutFits(t, p, "cut-laptop")

	ann.JSON(t, "POST", "/workshop/film", map[string]any{"title": long, "shape": "9:16"}, nil)
	p.WaitText("9:16 · 24 fps")
	p.ClickOn(".clip:nth-child(2)", 1)
	for _, width := range []int64{1440, 1024, 981, 390} {
		p.Screen(width, 790, false)
		checkCutFits(t, p, fmt.Sprint("cut-portrait-", width))
	}
	for name, control := range map[string]string{"add": ".panes [value=Add]", "comments": ".panes [value=Comments]", "sound": ".lane", "fades": ".fade"} {
		p.ClickOn(control, 1)
		checkCutFits(t, p, "cut-phone-"+name)
	}
	p.ClickOn("[data-cut=more]", 1)
	p.Click("^Export for editing$")
	p.Click("^Cancel$")

	p.Screen(390, 664, false)
	p.When(`document.querySelector(".stage").offsetHeight >= 219`)

	var cut map[string]any
	ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	cut["clips"] = slices.Repeat(cut["clips"].([]any), 67)[:200]
	ann.JSON(t, "POST", "/workshop/cut", cut, nil)
	p.Screen(1440, 790, false)
	p.WaitText("200 clips · 10:00")
	p.Type(kb.End + kb.ArrowUp)
	checkCutFits(t, p, "cut-200-clips")
	p.ClickOn(`[title="Add Headland, take 1"]`, 1)
	p.WaitText("A cut can have up to 200 clips.")
}

func TestCutWithDraftsHasRoomForItsTitle(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	ann.JSON(t, "POST", "/workshop/new", map[string]any{"template": "sketch_text_to_video.json", "draft": true, "shot": map[string]any{"title": "Harbour"}}, nil)
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{waitForTakes(t, ann, 1)[0].ID}, "mark": "star"}, nil)
	p.Goto(a.URL + "/user001/workshop/cut")
	p.WaitText("1 draft")
	for _, width := range []int64{1024, 1181, 1279, 1280, 1360, 1440} {
		p.Screen(width, 790, false)
		keep(p, fmt.Sprint("cut-title-", width))
		if clipped := p.Text(`[...document.querySelectorAll(".film-title .cut, #summary")].find((e) => e.scrollWidth > e.clientWidth)?.textContent ?? ""`); clipped != "" {
			t.Errorf("at %d pixels, %q is clipped", width, clipped)
		}
	}
}

func TestCutEditedDuringItsRenderCanBeRenderedAgain(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{})
	wait(p, ".clip")
	p.Text(`new MutationObserver((_, observer) => {
		if (!document.querySelector("[data-render$=ing]")) return;
		observer.disconnect();
		document.querySelector("[data-cut=mute]").click();
	}).observe(document.querySelector("[data-render]"), { attributes: true }), ""`)
	renderCut(t, p, ann)
	p.WaitText("It doesn't include your latest edits.")
	p.Click("^Render cut$")
	p.WaitText("Play film")
}

func TestCutByKeyboard(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{Frames: 48})
	upload(t, ann, nil, "tide.mp3", risingTone(t))
	starNewStill(t, ann, "Rain", 0x406080)
	starNewStill(t, ann, "Rain", 0x806040)
	wait(p, `[title="Add Rain, take 2"] [data-icon=star]`)
	enter := func(selector string, held ...chromedp.Modifier) {
		t.Helper()
		for tabs := 0; p.Text(fmt.Sprintf(`String(document.activeElement.matches(%q))`, selector)) != "true"; tabs++ {
			if tabs == 60 {
				t.Fatalf("Tab doesn't reach %s", selector)
			}
			p.Type("\t", held...)
		}
		p.Type("\r")
	}
	enter("[data-cut=updates]")
	enter("[data-cut=update]")
	awaitCut(t, p, ann, "a.mp4 0-48 0+48", "Rain, take 2 0-72 48+72")
	p.Type(kb.ArrowDown)
	enter("[data-cut=swap]")
	look(t, p, "cut-swap")
	enter("[data-swap]")
	clips := []string{"a.mp4 0-48 0+48", "Rain, take 1 0-72 48+72"}
	awaitCut(t, p, ann, clips...)

	enter(".fade")
	p.Type("2\r")
	wait(p, ".fade[data-on]")
	enter(".lane")
	enter(".menu [role=menuitemradio]")
	p.When(`((bars) => Math.abs(bars.findIndex((height) => height > 50) / bars.length - 1 / 4) < 0.02)(` + waveformBars + `)`)
	enter(".lane")
	p.Type("-2\r") // skips the silence
	p.When(waveformBars + `[0] > 50`)
	checkCutFits(t, p, "cut-soundtrack")
	p.Type("\t\t\t\t" + kb.Delete)
	p.WaitText("Add a soundtrack")
	awaitCut(t, p, ann, clips...)

	enter("[data-cut=render]", chromedp.ModifierShift)
	p.WaitText("Play film")
	p.Type("\r")
	wait(p, ".player video")
}

func TestCutKeepsPlayingWhenItsFilmIsRenamed(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{Frames: 240})
	awaitCutFrame(t, p, 0, 0)
	p.Type(" ")
	p.When(`document.querySelector("[data-front] video").currentTime > 0.1`)
	ann.JSON(t, "POST", "/workshop/film", map[string]any{"title": "Low tide"}, nil)
	p.WaitText("Low tide")
	awaitCutFrame(t, p, 239, 239)
}

// A page can hear of its own rename before the reply arrives, so it can't tell who made it.
func TestRenamingAFilmIsNotReportedAsAnEditToItsCut(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{Frames: 24})
	p.WaitText("Saved")
	ann.JSON(t, "POST", "/workshop/film", map[string]any{"title": "Low tide"}, nil)
	p.WaitText("Low tide")
	if toasts := p.Text(`document.querySelector("#toasts").textContent`); toasts != "" {
		t.Errorf("renaming showed %q", toasts)
	}
}
