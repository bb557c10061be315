//go:build browser

package browser_test

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func (f *filmStory) editingSteps() []storyStep {
	return []storyStep{
		{"cut", f.edit}, {"finish", f.finish}, {"render", f.render}, {"screen", f.screen}, {"comment", f.readComment}, {"export for editing", f.exportCut},
	}
}

type filmClip struct {
	ID                     string
	In, Out, Start, Length int
	Width, Height          float64
}

// fills reports whether the clip is within 5% of the film's shape.
func (c filmClip) fills() bool { return math.Abs(c.Width/c.Height*9/16-1) <= 0.05 }

func (f *filmStory) edit(t *testing.T, p *browser.Page) {
	goTo(p, "cut")
	p.WaitText("From your starred takes")
	var whole struct{ Clips []filmClip }
	f.api.JSON(t, "GET", "/workshop/cut", nil, &whole)
	for _, clip := range whole.Clips {
		if continued := clip.ID == f.shots[1].ID; (clip.In == 1) != continued {
			t.Errorf("only the continued shot %s should skip its first frame: %+v", f.shots[1].ID, clip)
		}
	}
	p.Drag(`.clip[title^="The ferry"]`, `.clip[title^="Boats drift"]`, 0.1, false)
	wait(p, `.clip[title^="The ferry"][data-start="0"]`)
	trim := strings.Repeat(kb.ArrowRight, 4) + "i" + strings.Repeat(kb.ArrowRight, 14) + "o" + kb.ArrowDown
	p.Type(kb.Home + strings.Repeat(trim, 3))
	waitFor(t, p, "three trims are saved", `document.querySelector(".editor").dataset.state === "saved" &&
		[...document.querySelectorAll("[data-clip]")].filter(({ dataset: d }) => d.in > 0 && d.out < 25).length === 3`)
	var saved struct{ Clips []filmClip }
	f.api.JSON(t, "GET", "/workshop/cut", nil, &saved)
	f.cut = saved.Clips
	for i, shot := range []int{2, 0, 1} {
		if f.cut[i].ID != f.shots[shot].ID {
			t.Fatalf("the cut is %+v, and the shots are %+v", f.cut, f.shots)
		}
	}
	// Clips are counted while they play. At the end, the player may replace a light preview with its unplayed original.
	p.Text(`window.playedClips = new Set(), (function watch() {
		if (` + f.hasPlayed("[data-front] video") + `) playedClips.add(document.querySelector("[data-front]").ariaLabel);
		if (playedClips.size < 3) requestAnimationFrame(watch);
	})(), ""`)
	p.Type(kb.Home + " ")
	becomes(t, p, "playedClips.size", "3")
	p.When(fmt.Sprintf(`document.querySelector(".stage").dataset.frame === "%d"`, f.cut[2].Start+f.cut[2].Length-1))
	f.show(t, p, "cut")
}

// finish adds a title, a phone clip, a ProRes clip and music, and plays the film.
func (f *filmStory) finish(t *testing.T, p *browser.Page) {
	phone := mediatest.Clip{Rate: "30000/1001", Frames: 15, First: 100, Width: 192, Height: 320, BT709: true, AudioSeconds: 0.5, Ext: ".mov"}
	upload(t, f.api, nil, "phone.mov", phone.Bytes(t))
	upload(t, f.api, nil, "camera.mov", mediatest.Clip{Frames: 12, First: 200, BT709: true, AudioSeconds: 0.5, Ext: ".mov", Args: proRes}.Bytes(t))
	upload(t, f.api, nil, "tide.mp3", mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "sine=duration=20", "-f", "mp3", "-"))
	p.Type(kb.Home)
	p.ClickOn("[data-cut=add-card]", 1)
	p.When(`document.activeElement.matches("dialog textarea")`)
	p.Type(screenedTitle)
	p.Click("^Add$")
	wait(p, `.clip[title^="Title card"][data-start="0"]`)
	clickInView(p, ".bin [value=Uploads]")
	for _, name := range []string{"phone.mov", "camera.mov"} {
		clickInView(p, `[title="Add `+name+`"]`)
		wait(p, `.clip[title="`+name+`"]`)
	}
	chooseSoundtrack(p, "tide.mp3")
	p.ClickOn(".film-title", 1)
	p.Click("^Rename")
	wait(p, "dialog [name=title]:focus")
	p.Type(screenedTitle + "\r")
	p.When(`document.querySelector(".film-title").textContent === "` + screenedTitle + `" && !document.querySelector("dialog[open]")`)
	p.Text(`document.activeElement.blur(), ""`) // Space would open the list again.
	p.When(`document.querySelector(".sound-name")?.textContent === "tide.mp3" && document.querySelector(".editor").dataset.state === "saved"`)
	var saved struct{ Clips []filmClip }
	if f.api.JSON(t, "GET", "/workshop/cut", nil, &saved); len(saved.Clips) != 6 {
		t.Fatalf("the cut is %+v", saved.Clips)
	}
	f.cut = saved.Clips
	last := f.cut[5].Start + f.cut[5].Length - 1
	p.Type(kb.End)
	awaitCutFrame(t, p, last, 211)
	p.Type(kb.Home + " ")
	p.When(`document.querySelector(".stage audio").currentTime > 1`)
	awaitCutFrame(t, p, last, 211)
	f.show(t, p, "finished")
}

// greyFrames decodes a video into small grey frames, fitted into the film's shape as a render does.
func (f *filmStory) greyFrames(t *testing.T, take filmTake, fill bool) (frames []string) {
	const size = 64 * 36
	fit := "decrease,pad=640:360:-1:-1"
	if fill {
		fit = "increase,crop=640:360"
	}
	raw := runTool(t, "ffmpeg", "-v", "error", "-i", writeTemp(t, download(t, f.api, take.File)), "-fps_mode", "passthrough", "-vf",
		"format=rgb24,scale=640:360:force_original_aspect_ratio="+fit+",scale=64:36,format=gray", "-f", "rawvideo", "-")
	for ; len(raw) >= size; raw = raw[size:] {
		frames = append(frames, raw[:size])
	}
	return frames
}

// closestFrame returns the index of the frame that differs least from a picture.
func closestFrame(frames []string, picture string) (closest int) {
	least := math.MaxInt
	for i, frame := range frames {
		sum := 0
		for at := range len(picture) {
			difference := int(frame[at]) - int(picture[at])
			sum += difference * difference
		}
		if sum < least {
			closest, least = i, sum
		}
	}
	return closest
}

func (f *filmStory) render(t *testing.T, p *browser.Page) {
	p.Click("^Render cut$")
	waitFor(t, p, "the render has ended", `["done", "failed"].includes(document.querySelector("[data-render]").dataset.render)`)
	f.show(t, p, "rendered")
	p.Click("^Play film$")
	take := f.newTakes(t, 1)[0]
	rendered, last := f.greyFrames(t, take, false), f.cut[len(f.cut)-1]
	if len(rendered) != last.Start+last.Length {
		t.Fatalf("the render has %d frames, and the cut is %+v", len(rendered), f.cut)
	}
	for i, shot := range []int{2, 0, 1} {
		clip, source := f.cut[i+1], f.greyFrames(t, f.shots[shot], f.cut[i+1].fills())
		first, last := closestFrame(source, rendered[clip.Start]), closestFrame(source, rendered[clip.Start+clip.Length-1])
		if first != clip.In || last != clip.Out-1 {
			t.Errorf("the render has frames %d to %d of %+v", first, last, clip)
		}
		t.Logf("shot %d is %v × %v", shot, clip.Width, clip.Height)
		if clip.fills() && closestFrame([]string{source[clip.In], f.greyFrames(t, f.shots[shot], false)[clip.In]}, rendered[clip.Start]) != 0 {
			t.Errorf("the render has bars around %+v", clip)
		}
	}
	p.WaitText(fmt.Sprint("frame 1 of ", len(rendered)))
	p.Type("l")
	f.waitForPlayback(t, p, ".medium:not([hidden]) video")
	p.Type("k")
	f.show(t, p, "render-in-player")
	becomes(t, p, `document.querySelector(".player a[data-look=main][download]")?.textContent`, "Download film")
	p.Text(`[...document.querySelectorAll(".player button")].find((b) => b.textContent === "Share…").click(), ""`)
	p.WaitText("for feedback and screening")
	becomes(t, p, `String(document.querySelector(".dialog").innerText.includes("workflow"))`, "false")
	becomes(t, p, `document.querySelector(".dialog [type=text]").value`, screenedTitle)
	p.Text(`[...document.querySelectorAll(".dialog label")].find((l) => l.textContent.startsWith("Whole class")).click(), ""`)
	f.show(t, p, "share")
	p.ClickOn(".dialog [data-yes]", 1)
	p.WaitText("Shared with the class")
}

const filmComment = "Hold the ferry longer"

// readComment finds the instructor's comment on the screened film at its shot in the cut.
func (f *filmStory) readComment(t *testing.T, p *browser.Page) {
	closePlayer(p) // The comment's notice would move its Close button.
	var shared struct{ Shares []struct{ ID string } }
	f.admin(t, "/api/shares", &shared)
	instructor := &e2e.Client{Base: f.agent.URL + "/admin", User: "admin", Pass: "secret-admin"}
	instructor.JSON(t, "POST", "/api/shares/comments", map[string]any{"share": shared.Shares[0].ID, "text": filmComment, "at_ms": 3250}, nil)
	goTo(p, "cut")
	p.WaitText(filmComment)
	p.WaitText("Shot 4 · 00:00:03:06")
	f.show(t, p, "comment")
}

func (f *filmStory) exportCut(t *testing.T, p *browser.Page) {
	downloads := p.SaveDownloads()
	p.Click("^Export for editing$")
	p.Click("^Download ZIP$")
	var archives []string
	e2e.Until(t, classTimeout, "the ZIP has been downloaded", func() bool {
		archives, _ = filepath.Glob(filepath.Join(downloads, "*.zip")) // The pattern is valid.
		return len(archives) == 1
	})
	folder := filepath.Join(t.TempDir(), "ComfyUI")
	unpack(t, []byte(fileText(t, archives[0])), folder)
	for _, text := range []string{filmComment, "phone", "camera", "tide"} {
		if !strings.Contains(fileText(t, filepath.Join(folder, "..", "content.otio")), text) {
			t.Errorf("the exported timeline lacks %q", text)
		}
	}
	sources := f.open(t, "file://"+filepath.Join(folder, "..", "Sources.html"))
	for _, text := range append([]string{"The ferry arrives", "Gulls take off", "Boats drift", "A harbour at dawn", "the reference “Keeper”"}, f.templates.models...) {
		sources.WaitText(text)
	}
	sources.Screen(1440, 2400, false)
	keep(sources, "film-sources")
	if errors := p.ConsoleErrors(); len(errors) > 0 {
		t.Errorf("console errors: %q", errors)
	}
}

func (f *filmStory) screen(t *testing.T, _ *browser.Page) {
	board := f.board.In(t)
	board.ClickOn(`a[href="#screening"]`, 1)
	board.ClickOn(`[aria-label="In playlist: `+screenedTitle+`"]`, 1)
	board.Click("^Open projector$")
	board.WaitText("Anyone with the link")
	board.ClickOn(".dialog [data-yes]", 1)
	p := f.boardBrowser.Window(t, browser.Options{URL: f.agent.URL + "/workshop/projector/", FrontendLabel: "projector"})
	p.WaitText("Ready")
	p.ClickOn("[name=pause]", 1)
	p.ClickOn(".title-card .button", 1)
	f.waitForPlayback(t, p, ".medium:not([hidden]) video")
	last := f.cut[len(f.cut)-1]
	p.WaitText(fmt.Sprintf("frame %d of %[1]d", last.Start+last.Length))
	keep(p, "film-projector")
}
