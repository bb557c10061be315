//go:build browser

package browser_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestPlayerEndsAtTheLastFrameOfThePicture(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	clip, err := os.ReadFile("../../../roles/internal/mediafile/testdata/long-audio.webm")
	if err != nil {
		t.Fatal(err)
	}
	upload(t, ann, map[string]string{"type": "output"}, "long-audio.webm", clip)
	p := deskPage(t, a, "takes")
	p.ClickOn(".cell", 1)
	p.WaitText(" of 8")
	p.Type(kb.End + kb.ArrowRight)
	p.WaitText("frame 8 of 8")
}

// recordLongTimers notes timers of more than 100 seconds, and runs them immediately.
const recordLongTimers = `(() => {
	const { setTimeout } = window;
	window.longTimers = [];
	window.setTimeout = (run, ms) => setTimeout(run, ms > 100_000 && longTimers.push(ms) ? 0 : ms);
	return "";
})()`

func TestProjectorShowsAnAnimationToItsEnd(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	const minuteFrame = "\x21\xf9\x04\x00\x70\x17\x00\x00" + "\x2c\x00\x00\x00\x00\x01\x00\x01\x00\x00" + "\x02\x02\x44\x01\x00"
	gif := "GIF89a\x01\x00\x01\x00\x80\x00\x00" + "\xff\x00\x00\x00\x00\x00" + strings.Repeat(minuteFrame, 2) + "\x3b"
	share := shareFile(t, a.Client("user001"), "slow.gif", []byte(gif))
	address := projectorLink(t, &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}, []string{share})
	p := browser.Open(t, browser.Options{URL: address, FrontendLabel: "projector"})
	e2e.Until(t, 2*time.Minute, "the description arrives", func() bool {
		return p.Text(`String(performance.getEntriesByType("resource").some((r) => r.name.includes("info=1")))`) == "true"
	})
	p.Text(recordLongTimers)
	p.ClickOn("[name=titles]", 1)
	p.ClickOn(".title-card .button", 1)
	p.WaitText("The end")
	if got := p.Text(`String(longTimers)`); got != "114000" {
		t.Errorf("after six seconds, an animation of two minutes was shown for another %q ms", got)
	}
}
