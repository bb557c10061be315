//go:build browser

package browser_test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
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

func TestUseThisFrame(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	clips := []mediatest.Clip{
		{Rate: "16"},
		{Rate: "24000/1001", AudioSeconds: 3},
		{Rate: "24"},
		{Filter: "setpts='if(lt(N,20),N,3*N-40)'", Args: []string{"-vsync", "passthrough"}},
		{Args: []string{"-output_ts_offset", "0.25"}},
	}
	const constantRates = 3
	for i, clip := range clips {
		clip.Frames, clip.First = 40, 100*i
		render(t, ann, fmt.Sprint("clip", i, ".mp4"), clip.Bytes(t))
	}
	p := deskPage(t, a, "takes")
	p.Screen(1000, 640, true)
	p.WaitText("5 takes")
	p.Text(recordFrames)
	defer func() {
		if t.Failed() {
			keep(p, "use-frame-failed")
		}
	}()

	waitFor := func(condition string) {
		t.Helper()
		e2e.Until(t, 2*time.Minute, condition, func() bool { return p.Text("String("+condition+")") == "true" })
	}
	// use presses a button, and returns the number in the frame that the dialog was opened with.
	use := func(button string) int {
		p.Click("^" + button + "$")
		waitFor(`document.querySelector("[data-new-take]")?.textContent.includes("Frame ")`)
		_, _, data, err := ann.Do("GET", "/view?type=input&filename="+url.QueryEscape(p.Text("extracted")), nil)
		if err != nil {
			t.Fatal(err)
		}
		return mediatest.Number(mediatest.PNG(t, data))
	}
	cancel := func() {
		p.Click("^Cancel$")
		waitFor(`!document.querySelector(".new-take")`)
	}
	closePlayer := func() {
		p.ClickOn(`.player [aria-label="Close"]`, 1)
		waitFor(`!document.querySelector(".player")`)
	}
	seek := func(frame int) {
		p.Text(fmt.Sprintf(`{ const s = document.querySelector(".player .transport input[type=range]"); s.value = %d; s.dispatchEvent(new Event("input")); "" }`, frame))
		p.WaitText(fmt.Sprint("frame ", frame+1, " of 40"))
	}
	openCell := func(k int) { // it may be below the window
		cell := fmt.Sprintf(`document.querySelector('.cell[data-k="%d"]')`, k)
		waitFor(fmt.Sprintf(`(%s?.click(), Boolean(document.querySelector(".player")))`, cell))
	}
	open := func(i int) {
		openCell(len(clips) - 1 - i)
		p.WaitText(" of 40")
	}

	for i := len(clips) - 1; i >= 0; i-- {
		open(i)
		frames := []int{0, 21, 39}
		if i >= constantRates { // only the browser can say which picture has this number
			frames = []int{30}
		}
		for _, frame := range frames {
			seek(frame)
			got := use("Use this frame")
			if i < constantRates && got != 100*i+frame {
				t.Errorf("clip %d: frame %d was extracted as %d", i, frame, got)
			}
			cancel()
			if frame > 0 && frame < 39 {
				waitForNumberedFrame(t, p, got)
			}
		}
		closePlayer()
	}

	open(0)
	p.Type(" ")
	waitFor(`!document.querySelector(".player video").paused`)
	got := use("Use this frame")
	cancel()
	waitForNumberedFrame(t, p, got)
	if p.Text(`String(document.querySelector(".player video").paused)`) != "true" {
		t.Error("the video is still playing")
	}

	if got := use("Continue from last frame"); got != 39 {
		t.Errorf("the last frame was extracted as %d", got)
	}
	p.ClickOn(".new-take [data-yes]", 1)
	var list struct{ Takes []struct{ ID string } } // newest first
	e2e.Until(t, 2*time.Minute, "the next shot is a take", func() bool {
		ann.JSON(t, "GET", "/workshop/takes", nil, &list)
		return len(list.Takes) > len(clips)
	})
	allEnded(t, ann)
	p.Goto(a.URL + "/user001/workshop/takes?reloaded#" + list.Takes[0].ID)
	p.WaitText("(frame 40)")
	everywhere(t, p, "use-frame")
	p.Click("^copy_00001")
	p.WaitText("(from frame 40)")
	waitForNumberedFrame(t, p, 39)
	keep(p, "use-frame-source")
}
