//go:build browser

package browser_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// awaitLightPreview takes an address that ends in "?" or "&", and returns that of its preview.
func awaitLightPreview(t testing.TB, c *e2e.Client, address string) string {
	t.Helper()
	var status struct{ State, ID string }
	e2e.Until(t, 5*time.Minute, "the preview is ready", func() bool {
		c.JSON(t, "GET", address+"light=status", nil, &status)
		return status.State == "done"
	})
	return address + "light=" + status.ID
}

// addClipToCut adds an upload, or a take that a job makes of it. It returns its ID, and a take's address.
func addClipToCut(t testing.TB, api *e2e.Client, name string, content []byte, asTake bool) (id, view string) {
	t.Helper()
	upload(t, api, nil, name, content)
	if asTake {
		api.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Graph{
			"1": {Class: "LoadVideo", Inputs: map[string]any{"file": name}},
			"2": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link("1", 0), "filename_prefix": "take", "format": "auto", "codec": "auto"}},
		}}, nil)
	}
	var cut struct {
		Sources []struct {
			ID     string
			Poster bool
			File   struct{ Filename string }
		}
	}
	e2e.Until(t, 2*time.Minute, "the take has its poster", func() bool {
		api.JSON(t, "GET", "/workshop/cut", nil, &cut)
		return !asTake || cut.Sources[0].Poster
	})
	api.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{cut.Sources[0].ID}}, nil)
	return cut.Sources[0].ID, "/view?filename=" + cut.Sources[0].File.Filename + "&"
}

func TestLightPreviewFollowsTheLink(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	for i, name := range []string{"a.mp4", "b.mp4"} {
		_, view := addClipToCut(t, ann, name, mediatest.Clip{Frames: 48, First: 100 * i, BT709: true}.WithBitRate(6e6).Bytes(t), true)
		awaitLightPreview(t, ann, view)
	}
	link := newWiFi(t, a, slowlink.Config{Down: 3e6, Up: 3e6})
	p := browser.Open(t, browser.Options{URL: link.URL + "/user001/workshop/cut", User: ann.User, Password: ann.Pass, FrontendLabel: "cut"})
	p.Screen(1440, 900, false)
	// shows waits for a version, and for the mark to agree with it.
	shows := func(medium string, preview bool) {
		t.Helper()
		p.When(fmt.Sprintf(`((video) => video?.readyState > 1 && !video.seeking && video.src.includes("light=") === %t)(document.querySelector("%s video"))
			&& document.querySelector(".quality span").checkVisibility() === %[1]t`, preview, medium))
	}
	shows("[data-front]", true)
	p.Type(strings.Repeat(kb.ArrowRight, 7))
	awaitCutFrame(t, p, 7, 7)
	look(t, p, "cut-preview")
	p.Click("^Show original$")
	shows("[data-front]", false)
	awaitCutFrame(t, p, 7, 7)
	p.Click("^Auto quality$")
	p.ClickOn(".transport .play", 1)
	awaitCutFrame(t, p, 95, 147)

	p = browser.Open(t, browser.Options{URL: link.URL + "/user001/workshop/film", User: ann.User, Password: ann.Pass, FrontendLabel: "film"})
	p.Screen(1440, 900, false)
	clickInView(p, ".tile .picture")
	shows(".player .stage", true)
	p.WaitText("of 48")
	p.Type(kb.Home + strings.Repeat(kb.ArrowRight, 9))
	const frame = `String(Math.floor(24 * document.querySelector(".player .stage video").currentTime))`
	becomes(t, p, frame, "9")
	look(t, p, "player-preview")
	link.disconnect(p)
	p.Click("^Show original$")
	wait(p, `[data-waiting^="Waiting for the connection"]`)
	link.connect()
	shows(".player .stage", false)
	becomes(t, p, frame, "9")

	p = deskPage(t, a, "film") // without the slow link
	// The next measurement is lost, so the page must try again by itself.
	p.Text(`((real) => String(window.fetch = (url, options) => {
		if (!String(url).endsWith("&probe")) return real(url, options);
		window.fetch = real;
		return Promise.reject(new TypeError("lost"));
	}))(fetch)`)
	clickInView(p, ".tile .picture")
	shows(".player .stage", false)
}

func TestLightPreviewOfAShareIsAsPrivateAsTheShare(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, bob, clip := a.Client("user001"), a.Client("user002"), mediatest.Clip{}.WithBitRate(6e6)
	clip.Args = append(clip.Args, "-metadata", "comment=CANARY")
	take, view := addClipToCut(t, ann, "a.mp4", clip.Bytes(t), true)
	var share struct{ ID string }
	get := func(address string, want int) {
		t.Helper()
		code, header, body, err := bob.Do("GET", address, nil)
		if err != nil || code != want || bytes.Contains(body, []byte("CANARY")) || code == 200 && header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: status %d, want %d; %v, %v", address, code, want, header, err)
		}
	}
	get(awaitLightPreview(t, ann, view), 404)
	shareWith := func(audience string) string {
		ann.JSON(t, "POST", "/workshop/takes/"+take+"/share", map[string]any{audience: true, "title": "Fog"}, &share)
		return awaitLightPreview(t, ann, "/workshop/shared/"+share.ID+"/media?")
	}
	address := shareWith("class")
	get(address, 200)
	get(address+"&proxy=1", 404)
	ann.JSON(t, "POST", "/workshop/shared/"+share.ID+"/withdraw", struct{}{}, nil)
	get(address, 404)
	get(shareWith("instructor"), 404)
	address = shareWith("class")
	ann.JSON(t, "POST", "/workshop/takes/remove", map[string]any{"ids": []string{take}}, nil)
	get(address, 404)
}
