//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// openCutOf uploads clips as a.mp4, b.mp4 and so on, adds them to the cut, and opens the Cut page.
func openCutOf(t *testing.T, clips ...mediatest.Clip) (*browser.Page, *e2e.Client) {
	t.Helper()
	a := start(t, usual)
	ann := a.Client("user001")
	for i, clip := range clips {
		name := fmt.Sprintf("%c.mp4", 'a'+i)
		upload(t, ann, nil, name, clip.Bytes(t))
		var cut struct{ Sources []struct{ ID, Name string } }
		ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
		for _, source := range cut.Sources {
			if source.Name == name {
				ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{source.ID}}, nil)
			}
		}
	}
	return deskPage(t, a, "cut"), ann
}

func TestFinishRestoresAVersionAndWarnsOfGaps(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{}, mediatest.Clip{First: 100})
	both := []string{"a.mp4 0-24 0+24", "b.mp4 0-24 24+24"}
	awaitCut(t, p, ann, both...)
	p.ClickOn(`[aria-label="More actions"]`, 1)
	p.Click("^Remove all clips$")
	awaitCut(t, p, ann)
	ann.JSON(t, "POST", "/workshop/film", map[string]any{"title": "Advert", "shape": "9:16"}, nil)
	awaitFilm := func(title, shape string) {
		t.Helper()
		p.WaitText(shape + " · 24 fps")
		var saved struct{ Title, Shape string }
		if ann.JSON(t, "GET", "/workshop/film", nil, &saved); saved.Title != title || saved.Shape != shape {
			t.Errorf("the film is %+v, want %q in %s", saved, title, shape)
		}
	}
	p.Reload()
	p.WaitText("No clips yet")

	p.ClickOn("[data-cut=versions]", 1)
	p.WaitText("2 clips · 0:02")
	look(t, p, "cut-versions")
	p.ClickOn(".menu button:first-of-type", 1)
	p.WaitText("Previewing an earlier version")
	awaitCutFrame(t, p, 0, 0)
	p.ClickOn("[data-cut=current]", 1)
	awaitCut(t, p, ann)
	p.ClickOn("[data-cut=versions]", 1)
	p.ClickOn(".menu button:first-of-type", 1)
	p.ClickOn("[data-cut=restore]", 1)
	awaitCut(t, p, ann, both...)
	p.ClickOn("[data-cut=undo]", 1)
	awaitCut(t, p, ann)
	awaitFilm("Advert", "9:16")
	p.ClickOn("[data-cut=redo]", 1)
	awaitCut(t, p, ann, both...)
	awaitFilm("", "16:9")

	upload(t, ann, map[string]string{"overwrite": "true"}, "b.mp4", mediatest.Clip{First: 200}.Bytes(t))
	const warning = "Your cut has a gap where this file is missing: b.mp4."
	for _, control := range []string{"[data-cut=render]", "#export-cut"} {
		p.ClickOn(control, 1)
		p.WaitText(warning)
		p.Click("^Cancel$")
		p.When(`!document.querySelector("dialog[open]")`)
	}
	var render struct{ State string }
	if ann.JSON(t, "GET", "/workshop/cut/render", nil, &render); render.State != "" {
		t.Errorf("a cancelled render is %s", render.State)
	}
}

// renderCut double-clicks Render cut, and returns the new take's ID.
func renderCut(t *testing.T, p *browser.Page, c *e2e.Client) string {
	t.Helper()
	p.When(`document.querySelector(".editor")?.dataset.state === "saved"`)
	p.Text(`[1, 2].map(() => document.querySelector("[data-cut=render]").click()).join()`)
	var render struct{ Take, Error string }
	e2e.Until(t, 2*time.Minute, "the render", func() bool {
		c.JSON(t, "GET", "/workshop/cut/render", nil, &render)
		if shown := p.Read(`document.querySelector("#toasts > [data-tone=bad]")?.textContent ?? ""`); shown != "" {
			t.Errorf("the page shows an error: %s", shown)
		}
		return render.Take != "" || render.Error != ""
	})
	if render.Error != "" {
		t.Fatal(render.Error)
	}
	return render.Take
}

func TestFinishKeepsTheTitleAndTheComments(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{}, mediatest.Clip{First: 100})
	ann.JSON(t, "POST", "/workshop/film", map[string]any{"title": "Who is <there>?"}, nil)
	p.Reload()
	p.When(`document.querySelector(".film-title")?.textContent === "Who is <there>?"`)
	take := renderCut(t, p, ann)
	var share struct{ ID, Title string }
	if ann.JSON(t, "POST", "/workshop/takes/"+take+"/share", map[string]any{"class": true}, &share); share.Title != "Who is <there>?" {
		t.Errorf("the render is shared as %q", share.Title)
	}
	ann.JSON(t, "POST", "/workshop/shared/"+share.ID+"/comments", map[string]any{"text": "Hold <b>this</b>", "at_ms": 1250}, nil)

	p.Reload()
	p.WaitText("Hold <b>this</b>")
	p.ClickOn(".comment-pins i", 1)
	awaitCutFrame(t, p, 30, 106)
	p.Screen(390, 844, false) // A laptop has no Earlier button.
	p.ClickOn("[data-cut=earlier]", 1)
	p.When(`document.querySelector("[data-comment]")?.textContent === "00:00:00:06"`) // An upload has no shot number.
	everywhere(t, p, "cut-comments")
}

func TestFinishChoosesTheFormatAndMarksOtherShots(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{Height: 180}, mediatest.Clip{Rate: "30", Frames: 30, First: 100, Width: 192, Height: 320})
	const marked = `[...document.querySelectorAll(".clip:has(.mismatch)")].map((clip) => clip.title).join()`
	awaitCut(t, p, ann, "a.mp4 0-24 0+24", "b.mp4 0-30 24+24")
	p.WaitText("16:9 · 24 fps")
	p.When(marked + ` === "b.mp4"`)

	p.ClickOn("[data-cut=format]", 1)
	p.When(`!!document.querySelector("dialog [name=shape]")`)
	p.Text(`(document.querySelector("dialog [name=shape]").value = "1:1", document.querySelector("dialog [name=fps]").value = "30")`)
	p.Click("^Save$")
	awaitCut(t, p, ann, "a.mp4 0-24 0+30", "b.mp4 0-30 30+30")
	p.WaitText("24 fps clip: frames are repeated. Its shape leaves black bars.")
	p.When(`(({width, height}) => width > 100 && Math.abs(width - height) < 1)(document.querySelector("[data-front]")?.getBoundingClientRect() ?? {})`)
	everywhere(t, p, "cut-format")
}

func TestFinishOffersNewShotsAndAddsAClipOnce(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{})
	p.ClickOn(".bin [value=Uploads]", 1)
	p.ClickOn(`[title="Add a.mp4"]`, 1)
	awaitCut(t, p, ann, "a.mp4 0-24 0+24", "a.mp4 0-24 24+24")
	p.ClickOn(`[title="Add a.mp4"]`, 2) // the second click of a double click

	ann.JSON(t, "POST", "/userdata/workflows%2FRain.json", `{"id":"rain","nodes":[]}`, nil)
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": "rain"}}}
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0x806040, 64, "rain"), "extra_data": extra}, nil)
	allEnded(t, ann)
	var made struct{ Takes []struct{ ID string } }
	ann.JSON(t, "GET", "/workshop/takes", nil, &made)
	mark := func(mark string) {
		ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{made.Takes[0].ID}, "mark": mark}, nil)
	}
	mark("star")
	p.Reload()
	p.WaitText("1 update from Film")
	applyCutUpdates(p)
	awaitCut(t, p, ann, "a.mp4 0-24 0+24", "a.mp4 0-24 24+24", "Rain, take 1 0-72 48+72")
	p.WaitText("Up to date")
}

// setCutField enters a value into one of the Cut page's fields, and waits until it is saved.
func setCutField(p *browser.Page, name, value string) {
	p.Text(fmt.Sprintf(`((e) => (e.value = %q, String(e.dispatchEvent(new Event("change")))))(document.querySelector("[data-cut=%s]"))`, value, name))
	p.When(`document.querySelector(".editor").dataset.state === "saved"`)
}

// recordSound samples the soundtrack and the shot on screen while the cut plays.
const recordSound = `(() => {
	window.samples = [];
	const audio = document.querySelector(".stage audio");
	setInterval(() => {
		const video = document.querySelector("[data-front] video");
		if (video && !video.paused) samples.push({ name: video.closest(".medium").ariaLabel, muted: video.muted, video: video.currentTime, audio: audio.currentTime, playing: !audio.paused, volume: audio.volume });
	}, 30);
	return "";
})()`

func TestFinishAddsATitleMusicAndFades(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{Frames: 48, AudioSeconds: 2}, mediatest.Clip{First: 100, AudioSeconds: 1})
	upload(t, ann, nil, "tide.mp3", mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "sine=duration=20", "-f", "mp3", "-"))
	p.Reload()
	awaitCut(t, p, ann, "a.mp4 0-48 0+48", "b.mp4 0-24 48+24")
	p.ClickOn("[data-cut=mute]", 1)
	p.ClickOn("[data-cut=add-card]", 1)
	p.When(`document.activeElement.matches("dialog textarea")`)
	p.Type("The <b>Light")
	p.Click("^Add$")
	awaitCut(t, p, ann, "Title card: The <b>Light 0-72 0+72", "a.mp4 0-48 72+48", "b.mp4 0-24 120+24")
	p.ClickOn("[data-cut=edit-card]", 1)
	p.When(`document.activeElement.value === "The <b>Light"`)
	p.Text(`((e) => (e.value = "The Lighthouse\nالمنارة!", String(e.dispatchEvent(new Event("input")))))(document.activeElement)`)
	look(t, p, "cut-card")
	p.Click("^Save$")
	clips := []string{"Title card: The Lighthouse المنارة! 0-72 0+72", "a.mp4 0-48 72+48", "b.mp4 0-24 120+24"}
	awaitCut(t, p, ann, clips...)
	const shown = `["set-in", "set-out", "reset", "mute", "earlier", "later"].filter((name) => document.querySelector("[data-cut=" + name + "]").checkVisibility({ visibilityProperty: true }))`
	becomes(t, p, shown, "set-out")
	keep(p, "cut-card-selected")
	p.NothingMoves("selecting a video", func() {
		p.ClickOn(`.clip[title="a.mp4"]`, 1)
		becomes(t, p, shown, "set-in,set-out,reset,mute")
	})

	chooseSoundtrack(p, "tide.mp3")
	becomes(t, p, `document.querySelector("[data-cut=soundtrack-fade_out]").value`, "2")
	for name, value := range map[string]string{"soundtrack-offset": "1", "soundtrack-level": "-6", "soundtrack-fade_out": "0.5", "fade_in": "1", "fade_out": "0.5"} {
		setCutField(p, name, value)
	}
	p.Reload()
	awaitCut(t, p, ann, clips...)
	const fade = `getComputedStyle(document.querySelector(".stage")).getPropertyValue("--fade")`
	p.When(fade + ` === "0"`)
	p.Text(recordSound)
	p.Type(" ")
	p.When(`document.querySelector(".stage").dataset.frame === "143" && document.querySelector(".stage audio").paused && ` + fade + ` === "0"`)
	// a.mp4 begins two seconds into the soundtrack.
	if p.Text(`String(samples.some((s) => s.name === "Video a.mp4" && s.playing && Math.abs(s.audio - s.video - 2) < 0.15 && Math.abs(s.volume - 0.5) < 0.01)
		&& samples.every((s) => s.muted === (s.name === "Video a.mp4")))`) != "true" {
		t.Errorf("playback was %s", p.Text(`JSON.stringify(samples)`))
	}
	p.ClickOn(`.clip[title="a.mp4"]`, 1)
	awaitCutFrame(t, p, 72, 0)
	everywhere(t, p, "cut-finish")
	fitsEveryWidth(t, p, "cut-finish")

	renderCut(t, p, ann)
	p.ClickOn("#export-cut", 1)
	p.WaitText("The EDL can't carry the soundtrack (tide.mp3, from 1.00 s, at -6 dB), the fade from black (1.00 s)")
	if errors := p.ConsoleErrors(); len(errors) > 0 {
		t.Errorf("console errors: %s", strings.Join(errors, "; "))
	}

	p.Goto(p.Text(`new URL("uploads", location.href).href`))
	p.WaitText("tide.mp3")
	if listed := p.Text(`document.querySelector("#stored").innerText`); strings.Contains(listed, "Title card") {
		t.Errorf("Uploads lists title cards: %s", listed)
	}
	p.Goto(p.Text(`new URL("files", location.href).href`))
	p.WaitText("Title card.png")
}
