//go:build browser

package browser_test

import (
	"fmt"
	"image"
	"image/draw"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// awaitCut waits until the page has saved these clips, each as "name in-out start+length", and checks
// that the server places them in the same way.
func awaitCut(t *testing.T, p *browser.Page, c *e2e.Client, want ...string) {
	t.Helper()
	p.When(fmt.Sprintf(`document.querySelector(".editor")?.dataset.state === "saved" && [...document.querySelectorAll("[data-clip]")]
		.map(({title, dataset: d}) => title + " " + d.in + "-" + d.out + " " + d.start + "+" + d.length).join("|") === %q`, strings.Join(want, "|")))
	var saved struct {
		Clips []struct {
			Name                   string
			In, Out, Start, Length int
		}
	}
	c.JSON(t, "GET", "/workshop/cut", nil, &saved)
	var got []string
	for _, clip := range saved.Clips {
		got = append(got, fmt.Sprintf("%s %d-%d %d+%d", clip.Name, clip.In, clip.Out, clip.Start, clip.Length))
	}
	if strings.Join(got, "|") != strings.Join(want, "|") {
		t.Fatalf("the server has %q, and the page %q", got, want)
	}
}

// awaitCutFrame waits until the paused cut is at a timeline frame and the screen shows a numbered frame.
// It returns that screenshot, down to the bottom of the picture.
func awaitCutFrame(t *testing.T, p *browser.Page, frame, number int) (screen image.Image) {
	t.Helper()
	p.When(fmt.Sprintf(`document.querySelector(".stage").dataset.frame === "%d"`, frame))
	path := filepath.Join(t.TempDir(), "screen.png")
	e2e.Until(t, 2*time.Minute, fmt.Sprintf("frame %d of the cut shows %d", frame, number), func() bool {
		p.Screenshot(path)
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		screen = aboveFilmstrips(t, p, mediatest.PNG(t, raw))
		return mediatest.Number(screen) == number
	})
	return screen
}

// aboveFilmstrips crops a screenshot of Cut, whose filmstrips would be read as one very wide frame.
func aboveFilmstrips(t *testing.T, p *browser.Page, screen image.Image) image.Image {
	t.Helper()
	bottom, err := strconv.Atoi(p.Text(`document.querySelector(".stage").getBoundingClientRect().bottom.toFixed()`))
	if err != nil {
		t.Fatal(err)
	}
	cropped := image.NewRGBA(image.Rect(0, 0, screen.Bounds().Dx(), bottom))
	draw.Draw(cropped, cropped.Rect, screen, image.Point{}, draw.Src)
	return cropped
}

// applyCutUpdates opens the list of updates and accepts them.
func applyCutUpdates(p *browser.Page) {
	p.ClickOn("[data-cut=updates][aria-disabled=false]", 1)
	p.ClickOn("[data-cut=update]", 1)
}

// chooseSoundtrack adds an uploaded file to a cut that has no soundtrack.
func chooseSoundtrack(p *browser.Page, name string) {
	p.ClickOn(".sound-name", 1)
	p.Click("^" + name + "$")
	p.When(`document.querySelector(".sound-name").textContent === "` + name + `" && document.querySelector(".editor").dataset.state === "saved"`)
}

// recordCuts notes each clip's state at the moment when it is raised.
const recordCuts = `(() => {
	window.raised = [];
	new MutationObserver((changes) => {
		for (const {target} of changes.filter(({target}) => target.hasAttribute("data-front"))) {
			const video = target.querySelector("video");
			raised.push(video.readyState >= 2 && !video.seeking && !video.muted && video.volume === 1 ? target.ariaLabel : "not ready");
		}
	}).observe(document.querySelector(".stage"), {subtree: true, attributeFilter: ["data-front"]});
	return "";
})()`

func TestCutShowsTheRightFramesAtEveryCut(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	for i, rate := range []string{"16", "24000/1001", "24"} {
		upload(t, ann, nil, fmt.Sprintf("%c.mp4", 'a'+i), mediatest.Clip{Rate: rate, Frames: 20, First: 100 * (i + 1), AudioSeconds: 1.5}.Bytes(t))
	}
	p := deskPage(t, a, "cut")
	p.WaitText("Start your cut")
	look(t, p, "cut-empty")
	p.ClickOn(".bin [value=Uploads]", 1)
	p.ClickOn(`[title="Add c.mp4"]`, 1)
	p.ClickOn(`[title="Add b.mp4"]`, 1)
	awaitCut(t, p, ann, "c.mp4 0-20 0+20", "b.mp4 0-20 20+20")
	p.Drag(`[title="Add a.mp4"]`, `.clip[title="c.mp4"]`, 0.1, false)
	awaitCut(t, p, ann, "a.mp4 0-20 0+30", "c.mp4 0-20 30+20", "b.mp4 0-20 50+20")
	p.Drag(`.clip[title="c.mp4"]`, `.clip[title="b.mp4"]`, 0.9, false)
	awaitCut(t, p, ann, "a.mp4 0-20 0+30", "b.mp4 0-20 30+20", "c.mp4 0-20 50+20")

	right := func(n int) string { return strings.Repeat(kb.ArrowRight, n) }
	p.Type(kb.Home + right(5) + "i" + right(15) + "o")
	p.Type(kb.ArrowDown + right(2) + "i" + right(8) + "o")
	p.Type(kb.ArrowDown + right(7) + "i")
	p.Drag(`.clip[title="c.mp4"] [data-edge=out]`, `.clip[title="c.mp4"]`, 9.0/13, false)
	trimmed := []string{"a.mp4 3-14 0+17", "b.mp4 2-11 17+9", "c.mp4 7-16 26+9"}
	awaitCut(t, p, ann, trimmed...)

	p.Reload()
	awaitCut(t, p, ann, trimmed...)
	at := 0
	for _, want := range [][2]int{{0, 103}, {1, 103}, {2, 104}, {16, 113}, {17, 202}, {19, 204}, {25, 210}, {26, 307}, {34, 315}} {
		p.Type(right(want[0] - at))
		at = want[0]
		awaitCutFrame(t, p, at, want[1])
	}
	p.Type(kb.ArrowUp + kb.ArrowLeft)
	awaitCutFrame(t, p, 25, 210)

	for range 3 { // each jump reloads the clip, and must not show its first frame
		p.Type(kb.End)
		awaitCutFrame(t, p, 34, 315)
		p.Type(kb.Home)
		awaitCutFrame(t, p, 0, 103)
	}
	p.Text(recordCuts)
	p.Type(" ")
	awaitCutFrame(t, p, 34, 315)
	if got := p.Text(`raised.join()`); got != "Video b.mp4,Video c.mp4" {
		t.Errorf("playback raised %s", got)
	}
	if p.Text(`String(document.querySelector("[data-front] video").webkitAudioDecodedByteCount > 0)`) != "true" {
		t.Error("the last clip played no audio")
	}
	everywhere(t, p, "cut")
	fitsEveryWidth(t, p, "cut")
	if errors := p.ConsoleErrors(); len(errors) > 0 {
		t.Errorf("console errors: %q", errors)
	}
}

// A browser draws video up to two refreshes ahead of its time, so a later cut would flash a trimmed frame.
func TestPlaybackCutsTwoRefreshesBeforeTheOutPoint(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{Frames: 24}, mediatest.Clip{First: 100})
	awaitCut(t, p, ann, "a.mp4 0-24 0+24", "b.mp4 0-24 24+24")
	for _, reported := range []string{
		"1 - 2 / 60 + performance.now() * 1e-10", // changes at every refresh, as in Chromium
		"1 - 4 / 60",                             // is up to 40 ms old, as in Firefox
	} {
		p.Reload()
		awaitCutFrame(t, p, 0, 0)
		p.Text(`Object.defineProperty(Object.assign(document.querySelector("[data-front] video"), {loop: true}), "currentTime", {get: () => ` + reported + `, set() {}}).tagName`)
		p.Type(" ")
		awaitCutFrame(t, p, 47, 123)
	}
}

// The take plays as it is, and the upload through a proxy.
func TestCutCountsFromAPictureThatStartsAfterItsSound(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	late := mediatest.Clip{Frames: 10, First: 100, AudioSeconds: 1, Filter: "setpts=PTS+6,fps=24", Args: []string{"-fps_mode", "passthrough"}}
	render(t, ann, "late.mp4", late.Bytes(t))
	ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{waitForTakes(t, ann, 1)[0].ID}}, nil)
	p := deskPage(t, a, "cut")
	awaitCutFrame(t, p, 0, 100)
	p.Type(strings.Repeat(kb.ArrowRight, 3))
	awaitCutFrame(t, p, 3, 103)
	p.Type(" ")
	awaitCutFrame(t, p, 9, 109)

	p.ClickOn(".bin [value=Uploads]", 1)
	p.ClickOn(`[title="Add late.mp4"]`, 1)
	p.When(`document.querySelectorAll("[data-clip]").length === 2`)
	p.Type(kb.End)
	awaitCutFrame(t, p, 19, 109)
	p.Type(strings.Repeat(kb.ArrowLeft, 7))
	awaitCutFrame(t, p, 12, 102)
}

func TestCutPlaysASharedFrameFromTheLaterClip(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	render(t, ann, "first.mp4", mediatest.Clip{Frames: 3, AudioSeconds: 0.1}.Bytes(t))
	first := waitForTakes(t, ann, 1)[0].ID
	var frame struct{ Value string }
	ann.JSON(t, "POST", "/workshop/frames", map[string]any{"take": first, "frame": 2}, &frame)
	upload(t, ann, nil, "next.mp4", mediatest.Clip{Frames: 3, First: 100, AudioSeconds: 0.1}.Bytes(t))
	ann.JSON(t, "POST", "/prompt", fmt.Sprintf(`{"prompt":{"1":{"class_type":"LoadImage","inputs":{"image":%q}},
		"2":{"class_type":"SketchCopy","inputs":{"file":"next.mp4","start_image":["1",0]}}}}`, frame.Value), nil)
	ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{first, waitForTakes(t, ann, 2)[0].ID}}, nil)
	p := deskPage(t, a, "cut")
	awaitCutFrame(t, p, 0, 0)
	for i, number := range []int{1, 100, 101} {
		p.Type(kb.ArrowRight)
		awaitCutFrame(t, p, i+1, number)
	}
	p.Type(kb.Home + " ")
	awaitCutFrame(t, p, 4, 102)
}

func TestCutIsEditedUndoneAndNotOverwritten(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	ann.JSON(t, "POST", "/userdata/workflows%2FRain.json", `{"id":"rain","nodes":[]}`, nil)
	batch, workflow := e2e.Inverted(0x806040, 64, "rain"), map[string]any{"workflow": map[string]any{"id": "rain"}}
	batch["1"].Inputs["batch_size"] = 2
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": batch, "extra_data": map[string]any{"extra_pnginfo": workflow}}, nil)
	allEnded(t, ann)
	var made struct{ Takes []struct{ ID string } }
	ann.JSON(t, "GET", "/workshop/takes", nil, &made)
	older := map[string]any{"ids": []string{made.Takes[1].ID}, "mark": "star"}
	ann.JSON(t, "POST", "/workshop/takes/mark", older, nil)

	p := deskPage(t, a, "film")
	clickInView(p, `.tile .picture[title*="ake 2"]`)
	playerMenu(p, "^Add to cut$")
	p.WaitText("1 take added to your cut.")
	playerMenu(p, "^Delete take$")
	p.WaitText("This take is in your cut")
	p.Click("^Cancel$")
	p.Goto(a.URL + "/user001/workshop/files")
	p.WaitText("Result, in your cut")
	p.ClickOn("#all", 1)
	p.Click("^Delete 2 files$")
	p.WaitText("One or more of these files are in your cut")
	board := instructor(t, a)
	showPage(board, "storage")
	openFold(board, "Usage by person")
	chooseFrom(board, "Actions for user001", "Largest files")
	board.WaitText("In their cut")
	board.ClickOn("dialog[open] li:first-child input", 1)
	look(t, board, "storage-in-cut")
	press(board, "Delete selected")
	board.WaitText("This includes footage in their cut")
	keep(board, "storage-in-cut-delete")
	p.Goto(a.URL + "/user001/workshop/cut")
	one, two := "Rain, take 1 0-72 ", "Rain, take 2 0-72 "
	awaitCut(t, p, ann, one+"0+72", two+"72+72")
	p.Type(kb.ArrowRight, chromedp.ModifierAlt)
	awaitCut(t, p, ann, two+"0+72", one+"72+72")
	p.ClickOn("[data-cut=swap]", 1)
	p.ClickOn("[data-swap]", 1)
	awaitCut(t, p, ann, two+"0+72", two+"72+72")
	p.Type(kb.Delete)
	awaitCut(t, p, ann, two+"0+72")
	p.Type("zzz", chromedp.ModifierCtrl)
	awaitCut(t, p, ann, one+"0+72", two+"72+72")
	p.ClickOn("[data-cut=redo]", 1)
	awaitCut(t, p, ann, two+"0+72", one+"72+72")

	p.Screen(390, 900, false)
	p.ClickOn(`.clip[title="Rain, take 1"]`, 1)
	p.Drag(`.clip[title="Rain, take 1"]`, `.clip[title="Rain, take 2"]`, 0.1, true)
	awaitCut(t, p, ann, one+"0+72", two+"72+72")
	p.Screen(1440, 900, false)

	// Another tab saves while this one's refreshes are blocked.
	p.Text(`(() => { const real = fetch; window.offline = true; window.fetch = (url, options) => offline && url.startsWith("cut?delta=") ? Promise.reject() : real(url, options); return ""; })()`)
	var other map[string]any
	ann.JSON(t, "GET", "/workshop/cut", nil, &other)
	other["fade_in"] = 0.5
	ann.JSON(t, "POST", "/workshop/cut", other, nil)
	p.Type(kb.ArrowRight, chromedp.ModifierAlt)
	p.WaitText("Your cut was changed in another tab")
	look(t, p, "cut-conflict")
	p.Text(`String(offline = false)`)
	p.Click("^Keep this version$")
	awaitCut(t, p, ann, two+"0+72", one+"72+72")

	takes := deskPage(t, a, "film")
	clickInView(takes, `.tile .picture[title*="ake 1"]`)
	playerMenu(takes, "^Delete take$")
	takes.WaitText("This take is in your cut")
	takes.ClickOn("dialog [data-yes]", 1)
	takes.WaitText("1 take deleted.")
	e2e.Until(t, time.Minute, "the take is deleted", func() bool {
		var left struct{ Takes []struct{ ID string } }
		ann.JSON(t, "GET", "/workshop/takes", nil, &left)
		return len(left.Takes) == 1
	})
	p.WaitText("Rain, take 1 was deleted, replaced or lost.")
	awaitCut(t, p, ann, two+"0+72", one+"72+72")
	look(t, p, "cut-gap")
	ann.JSON(t, "POST", "/workshop/takes/restore", older, nil)
	p.When(`!document.querySelector("[data-gap]") && document.querySelector("[data-front] img")`)

	// Each image of the batch gets its own final.
	changes := []map[string]any{{"node": "1", "input": "width", "value": 128}}
	ann.JSON(t, "POST", "/workshop/takes/"+made.Takes[1].ID+"/daily", map[string]any{"changes": changes}, nil)
	p.Type(strings.Repeat(kb.ArrowRight, 11) + "o")
	awaitCut(t, p, ann, two+"0+72", "Rain, take 1 0-12 72+12")
	until := time.Now().Add(8 * time.Hour).Format("15:04")
	if out, err := exec.Command(e2e.Binary(t), "class", "dailies", "--until", until, "--state-dir", a.StateDir).CombinedOutput(); err != nil {
		t.Fatalf("schedule the night: %v: %s", err, out)
	}
	p.WaitText("2 updates from Film")
	look(t, p, "cut-final")
	applyCutUpdates(p)
	awaitCut(t, p, ann, "Rain, take 4 0-72 0+72", "Rain, take 3 0-12 72+12")
}
