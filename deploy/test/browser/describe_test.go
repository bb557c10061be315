//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"net/url"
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
	p := deskPage(t, a, "film")
	clickInView(p, ".tile button.picture")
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
		return p.Read(`String(performance.getEntriesByType("resource").some((r) => r.name.includes("info=1")))`) == "true"
	})
	p.Text(recordLongTimers)
	p.ClickOn("[name=titles]", 1)
	p.ClickOn(".title-card .button", 1)
	p.WaitText("The end")
	if got := p.Text(`String(longTimers)`); got != "114000" {
		t.Errorf("after six seconds, an animation of two minutes was shown for another %q ms", got)
	}
}

// shownColour draws the frame that the player shows. "" means that it has none yet.
const shownColour = `(() => {
	const video = document.querySelector(".stage video"), pen = new OffscreenCanvas(1, 1).getContext("2d");
	if (!(video?.readyState >= 2)) return "";
	pen.drawImage(video, 64, 32, 1, 1, 0, 0, 1, 1);
	const [r, g, b, alpha] = pen.getImageData(0, 0, 1, 1).data;
	return alpha ? [r, g, b].join(" ") : "";
})()`

func TestPlayerShowsTheKnownColour(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	names := []string{"save-video-704.mp4", "save-video-1088.mp4", "save-webm-vp9-704.webm", "save-webm-vp9-1088.webm", "tagged-1088.mp4", "trimmed-footage-1080.mp4"}
	for _, name := range names {
		clip, err := os.ReadFile("../../../roles/internal/mediafile/testdata/colour/" + name)
		if err != nil {
			t.Fatal(err)
		}
		upload(t, a.Client("user001"), map[string]string{"type": "output"}, name, clip)
	}
	p := deskPage(t, a, "film")
	for _, name := range names {
		clickInView(p, `.tile .picture[title*="`+name+`"]`)
		shown := ""
		e2e.Until(t, 2*time.Minute, name+" is shown", func() bool {
			shown = p.Read(shownColour)
			return shown != ""
		})
		var r, g, b int
		if _, err := fmt.Sscan(shown, &r, &g, &b); err != nil || max(r-200, 200-r, g-60, 60-g, b-40, 40-b) > 3 {
			t.Errorf("%s shows %s, want 200 60 40", name, shown)
		}
		t.Log(name, shown)
		p.Type(kb.Escape)
		e2e.Until(t, 2*time.Minute, "the player closes", func() bool { return p.Read(`String(document.querySelector(".player"))`) == "null" })
	}
}

func TestAnimatedWebPIsAClip(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	clip, err := os.ReadFile("../../../roles/gpu/proxies/testdata/moving.webp")
	if err != nil {
		t.Fatal(err)
	}
	ann := a.Client("user001")
	render(t, ann, "moving.webp", clip)
	var list struct{ Takes []struct{ ID, Kind string } }
	e2e.Until(t, 2*time.Minute, "the take is a clip", func() bool {
		ann.JSON(t, "GET", "/workshop/takes", nil, &list)
		return len(list.Takes) == 1 && list.Takes[0].Kind == "film"
	})
	ann.JSON(t, "POST", "/workshop/takes/"+url.PathEscape(list.Takes[0].ID)+"/share", map[string]any{"class": true}, nil)
	p := deskPage(t, a, "film")
	clickInView(p, ".tile button.picture")
	p.WaitText(" of 8")
	p.WaitText("96 × 64")
	p.WaitText("Comments")
	p.Type(kb.End + kb.ArrowLeft)
	p.WaitText("00:00:00:06")
	p.Type("aHold this" + kb.Enter)
	var shares struct{ Mine []struct{ ID string } }
	ann.JSON(t, "GET", "/workshop/shared", nil, &shares)
	var comments struct {
		Comments []struct {
			At int `json:"at_ms"`
		}
	}
	e2e.Until(t, 2*time.Minute, "the comment is saved", func() bool {
		ann.JSON(t, "GET", "/workshop/shared/"+shares.Mine[0].ID+"/comments", nil, &comments)
		return len(comments.Comments) == 1
	})
	if at := comments.Comments[0].At; at != 750 {
		t.Errorf("a comment on frame 7 at 8 fps is at %d ms", at)
	}
	keep(p, "animation-player")
}

func TestShareDialogAsksAboutFilesThatCannotBeCleaned(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	upload(t, ann, nil, "IMG_0412.heic", []byte("\x00\x00\x00\x0cftypheic"))
	ann.JSON(t, "POST", "/prompt", map[string]any{
		"prompt":     map[string]any{"1": map[string]any{"class_type": "SketchCopy", "inputs": map[string]any{"file": "IMG_0412.heic"}}},
		"extra_data": json.RawMessage(`{"extra_pnginfo":{"workflow":{"nodes":[{"id":1,"type":"SketchCopy","widgets_values":["IMG_0412.heic"]}]}}}`),
	}, nil)
	allEnded(t, ann)
	p := deskPage(t, a, "film")
	clickInView(p, ".tile button.picture")
	playerMenu(p, "^Share…$")
	choose := func(label string) {
		p.WaitText(label)
		p.Text(fmt.Sprintf(`[...document.querySelectorAll(".dialog label")].find((l) => l.textContent.startsWith(%q)).click(), ""`, label))
	}
	p.WaitText("hide the workflow in a take's pixels")
	choose("Whole class")
	choose("Include the workflow")
	p.WaitText("can't be removed from copy_00001_.heic and IMG_0412.heic")
	keepBoth(p, "share-uncleaned", ".uncleaned")
	choose("Include files that can't be cleaned")
	p.ClickOn(".dialog [data-yes]", 1)
	p.WaitText("Shared with the class, including the workflow.")
	var shares struct {
		Mine []struct {
			Allowed bool `json:"allow_uncleaned"`
		}
	}
	if ann.JSON(t, "GET", "/workshop/shared", nil, &shares); !shares.Mine[0].Allowed {
		t.Error("the owner's consent was not saved")
	}
}
