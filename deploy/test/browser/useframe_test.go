//go:build browser

package browser_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// recordFrames keeps the name of the newest extracted frame in window.extracted.
const recordFrames = `{
	const real = fetch;
	window.fetch = async (to, options) => {
		const response = await real(to, options);
		if (to === "frames") window.extracted = (await response.clone().json()).value;
		return response;
	};
	"";
}`

// waitForNumberedFrame waits until the page shows a frame of mediatest's.
func waitForNumberedFrame(t *testing.T, p *browser.Page, want int) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "page.png")
	e2e.Until(t, 2*time.Minute, fmt.Sprint("the player shows frame ", want), func() bool {
		p.Screenshot(path)
		data, err := os.ReadFile(path)
		return err == nil && mediatest.Number(mediatest.PNG(t, data)) == want
	})
}

func hideTemplate(t *testing.T, a *e2e.Agent, name string, hidden bool) {
	t.Helper()
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	admin.JSON(t, "POST", "/api/templates/hide", map[string]any{"name": name, "hidden": hidden}, nil)
	e2e.Until(t, time.Minute, "the list of templates has changed", func() bool {
		_, _, body, err := a.Client("user001").Do("GET", "/workshop/new/templates", nil)
		return err == nil && bytes.Contains(body, []byte(name+".json")) != hidden
	})
}

func TestFilesFindTemplatesThatWereAddedAfterThePageLoaded(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	dir, workflows := t.TempDir(), "../../../roles/gateway/templates/workflows/"
	runTool(t, "cp", workflows+"sketch_text_to_video.json", workflows+"sketch_image_to_video.json", dir)
	if err := os.WriteFile(filepath.Join(dir, "footage.json"), []byte(footageTemplate), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, usual, "--templates", dir)
	ann := a.Client("user001")
	render(t, ann, "clip.mp4", mediatest.Clip{Rate: "16", Frames: 8}.Bytes(t))
	take := waitForTakes(t, ann, 1)[0]
	hideTemplate(t, a, "footage", true)
	hideTemplate(t, a, "sketch_image_to_video", true)
	p := deskPage(t, a, "film")
	waitForBar(p)
	chooseTemplate(p, "sketch_text_to_video")
	hideTemplate(t, a, "sketch_image_to_video", false)
	giveImage(p, "drop", 256)
	p.When(`/image to video/i.test(document.querySelector(".prompt-bar .template").textContent)`)

	open := func() { clickInView(p, fmt.Sprintf(`[data-take=%q] .picture`, take.ID)) }
	open()
	p.WaitText(" of 8")
	closePlayer(p)
	hideTemplate(t, a, "footage", false)
	p.Text(`performance.clearResourceTimings(), ""`)
	open()
	p.When(`performance.getEntriesByType("resource").some(({ name }) => name.includes("/new/templates"))`)
	p.WaitText(" of 8")
	playerMenu(p, "^Use whole video$")
	p.When(`/footage/i.test(document.querySelector(".prompt-bar .template").textContent)`)
}

func TestUseThisImageNeedsAWorkflowThatTakesOne(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	dir, workflows := t.TempDir(), "../../../roles/gateway/templates/workflows/"
	runTool(t, "cp", workflows+"sketch_text_to_video.json", workflows+"sketch_image_to_video.json", dir)
	a := start(t, usual, "--templates", dir)
	ann := a.Client("user001")
	var still bytes.Buffer
	if err := png.Encode(&still, image.NewGray(image.Rect(0, 0, 64, 64))); err != nil {
		t.Fatal(err)
	}
	render(t, ann, "still.png", still.Bytes())
	tile := fmt.Sprintf(`[data-take=%q] .picture`, waitForTakes(t, ann, 1)[0].ID)
	hideTemplate(t, a, "sketch_image_to_video", true)
	p := deskPage(t, a, "film")
	waitForBar(p)
	p.Text(`performance.clearResourceTimings(), ""`)
	clickInView(p, tile)
	p.When(`performance.getEntriesByType("resource").some(({ name }) => name.includes("/new/templates"))`)
	wait(p, ".take-actions .button")
	if got := p.Text(playerButtons); strings.Contains(got, "Use this image") {
		t.Errorf("the player offers %s", got)
	}
	closePlayer(p)
	hideTemplate(t, a, "sketch_image_to_video", false)
	clickInView(p, tile)
	p.Click("^Use this image$")
	p.When(`/image to video/i.test(document.querySelector(".prompt-bar .template").textContent)`)
}

func TestContinuingFindsATemplateThatWasAddedAfterThePageLoaded(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	hide := func(hidden bool) { hideTemplate(t, a, "sketch_image_to_video", hidden) }
	hide(true)
	render(t, ann, "clip.mp4", mediatest.Clip{Rate: "16", Frames: 8}.Bytes(t))
	take := waitForTakes(t, ann, 1)[0]
	p := deskPage(t, a, "film")
	waitForBar(p)
	hide(false)
	clickInView(p, fmt.Sprintf(`[data-take=%q] .picture`, take.ID))
	p.Click("^Continue from last frame$")
	wait(p, `.prompt-bar:not([aria-busy]) .file[title^="Last frame"]`)
	if got := p.Text(`document.querySelector(".prompt-bar .template").textContent`); !strings.Contains(strings.ToLower(got), "image to video") {
		t.Errorf("the new shot uses %q", got)
	}
}

func TestUseThisFrame(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	clips := []mediatest.Clip{
		{Rate: "16"},
		{Rate: "24000/1001", AudioSeconds: 3},
		{Rate: "24"},
		{Args: []string{"-output_ts_offset", "0.25"}},
		{Filter: "setpts='if(lt(N,20),N,3*N-40)'", Args: []string{"-fps_mode", "passthrough"}},
	}
	const constantRates = 4
	for i, clip := range clips {
		clip.Frames, clip.First = 40, 100*i
		render(t, ann, fmt.Sprint("clip", i, ".mp4"), clip.Bytes(t))
	}
	sources := waitForTakes(t, ann, len(clips))
	slices.Reverse(sources)
	instruct(t, a, "queue", "pause")
	p := deskPage(t, a, "film")
	p.Screen(1000, 640, true)
	p.Text(recordFrames)
	defer func() {
		if t.Failed() {
			keep(p, "use-frame-failed")
		}
	}()

	use := func(button string) {
		if button == "Continue from this frame" {
			p.ClickOn(moreActions, 1)
		}
		p.Click("^" + button + "$")
		p.When(`!document.querySelector(".player") && !history.state?.dialog && document.querySelector(".prompt-bar:not([aria-busy]) .file")?.title.match(/^(Last f|F)rame/)`)
	}
	// queue replaces the waiting job, and returns the number in the frame that the new one starts from.
	queue := func() int {
		ann.JSON(t, "POST", "/queue", map[string]any{"clear": true}, nil)
		queueFromBar(p)
		_, _, data, err := ann.Do("GET", "/view?type=input&filename="+url.QueryEscape(p.Text("extracted")), nil)
		if err != nil {
			t.Fatal(err)
		}
		return mediatest.Number(mediatest.PNG(t, data))
	}
	seek := func(frame int) {
		p.Text(fmt.Sprintf(`{ const s = document.querySelector(".player .transport input[type=range]"); s.value = %d; s.dispatchEvent(new Event("input")); "" }`, frame))
		p.WaitText(fmt.Sprint("frame ", frame+1, " of 40"))
	}
	open := func(i int) {
		p.When(fmt.Sprintf(`(document.querySelector("#shots > ul")?.scrollIntoView(),
			document.querySelector('[data-take=%q] .picture')?.click(), document.querySelector(".player"))`, sources[i].ID))
		p.WaitText(" of 40")
	}

	// A frame that is chosen and then abandoned leaves nothing in Uploads.
	open(0)
	use("Continue from last frame")
	typePrompt(p, "Gulls")
	chooseTemplate(p, "sketch_text_to_video")
	var uploads struct{ Files []struct{ Name string } }
	if ann.JSON(t, "GET", "/workshop/uploads", nil, &uploads); len(uploads.Files) != len(clips) {
		t.Errorf("nothing was queued, but the uploads are %v", uploads.Files)
	}

	for i := range clips {
		frames := []int{0, 21, 39}
		if i >= constantRates { // only the browser can say which picture has this number
			frames = []int{30}
		}
		for _, frame := range frames {
			open(i)
			seek(frame)
			use("Continue from this frame")
			typePrompt(p, "Gulls")
			got := queue()
			if i < constantRates && got != 100*i+frame {
				t.Errorf("clip %d: frame %d was extracted as %d", i, frame, got)
			}
			if frame > 0 && frame < 39 {
				open(i)
				seek(frame)
				waitForNumberedFrame(t, p, got)
				closePlayer(p)
			}
		}
	}

	// A video that is playing stops at the frame that is used.
	open(0)
	p.Type(" ")
	p.When(`!document.querySelector(".player video").paused`)
	p.Text(`{ const video = document.querySelector(".player video");
		document.querySelector(".player").addEventListener("click", () => (window.stoppedAt = video.paused && Math.min(39, Math.floor(video.currentTime * 16)))); "" }`)
	use("Continue from this frame")
	typePrompt(p, "Gulls")
	if got, want := fmt.Sprint(queue()), p.Text("String(stoppedAt)"); got != want {
		t.Errorf("frame %s was extracted, but the video stopped at %s", got, want)
	}

	open(0)
	use("Continue from last frame")
	typePrompt(p, "Gulls")
	if got := queue(); got != 39 {
		t.Errorf("the last frame was extracted as %d", got)
	}
	instruct(t, a, "queue", "resume")
	var list struct{ Takes []struct{ ID string } } // newest first
	e2e.Until(t, 2*time.Minute, "the next shot is a take", func() bool {
		ann.JSON(t, "GET", "/workshop/takes", nil, &list)
		return len(list.Takes) > len(clips)
	})
	allEnded(t, ann)
	p.Goto(a.URL + "/user001/workshop/film?reloaded#" + list.Takes[0].ID)
	p.WaitText("Frame 40")
	everywhere(t, p, "use-frame")
	p.Click("^copy_00001")
	p.WaitText("From frame 40")
	waitForNumberedFrame(t, p, 39)
	keep(p, "use-frame-source")
}
