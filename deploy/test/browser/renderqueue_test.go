//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// addUploadsToCut appends every upload, the oldest first.
func addUploadsToCut(t *testing.T, c *e2e.Client) {
	t.Helper()
	var ids []string
	var cut struct {
		Sources []struct {
			ID   string
			File e2e.Image
		}
	}
	c.JSON(t, "GET", "/workshop/cut", nil, &cut)
	for _, source := range slices.Backward(cut.Sources) {
		if source.File.Type == "input" {
			ids = append(ids, source.ID)
		}
	}
	c.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": ids}, nil)
}

var proRes = []string{"-c:v", "prores_ks", "-profile:v", "0", "-pix_fmt", "yuv422p10le"}

func TestCameraFootagePlaysThroughAProxy(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	words := strings.Fields
	clips := []mediatest.Clip{
		{Ext: ".mov", Args: proRes},
		{Ext: ".mts"},
		{Ext: ".mp4", Filter: "setpts=PTS+2/24/TB", Args: words("-fps_mode passthrough")},
		{Ext: ".mp4", Filter: "setfield=tff", Args: words("-flags +ildct+ilme")},
		{Ext: ".mxf", Args: words("-c:v mpeg2video -q:v 2 -c:a pcm_s16le")},
		{Ext: ".mov", Args: words("-map 0:v -map 1:a -map 1:a")},
	}
	var want []string
	for i, clip := range clips {
		clip.Frames, clip.First, clip.BT709, clip.AudioSeconds = 10, 100*i, true, 1
		upload(t, ann, nil, fmt.Sprint(i, clip.Ext), clip.Bytes(t))
		want = append(want, fmt.Sprintf("%d%s 0-10 %d+10", i, clip.Ext, 10*i))
	}
	addUploadsToCut(t, ann)
	p := deskPage(t, a, "cut")
	awaitCut(t, p, ann, want...)
	for i := range clips {
		awaitCutFrame(t, p, 10*i, 100*i)
		p.Type(strings.Repeat(kb.ArrowRight, 9))
		awaitCutFrame(t, p, 10*i+9, 100*i+9)
		p.Type(kb.ArrowRight)
	}
	look(t, p, "cut-proxies")

	upload(t, ann, nil, "d.mov", mediatest.Clip{Frames: 10, BT709: true, Ext: ".mov", Args: proRes}.Bytes(t))
	p.Goto(a.URL + "/user001/workshop/uploads")
	p.ClickOn(`[aria-label="Open d.mov"]`, 1)
	p.When(`document.querySelector(".player video")?.videoWidth > 0`)
	p.WaitText("Showing an 8-bit proxy")
	if errors := p.ConsoleErrors(); len(errors) > 0 {
		t.Errorf("console errors: %q", errors)
	}
}

func TestLaterVisitToTheCutDownloadsNoClip(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	for i := range 4 {
		upload(t, ann, nil, fmt.Sprint(i, ".mp4"), mediatest.Clip{Frames: 6, First: 100 * i}.Bytes(t))
	}
	addUploadsToCut(t, ann)
	server, err := url.Parse(a.URL)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var downloads []string
	forward := httputil.NewSingleHostReverseProxy(server)
	forward.ModifyResponse = func(r *http.Response) error {
		mu.Lock()
		defer mu.Unlock()
		if query := r.Request.URL.Query(); query.Has("play") && r.StatusCode != http.StatusNotModified {
			downloads = append(downloads, query.Get("filename"))
		}
		return nil
	}
	proxy := httptest.NewServer(forward)
	t.Cleanup(proxy.Close)
	p := browser.Open(t, browser.Options{URL: proxy.URL + "/user001/workshop/cut", User: "user001", Password: ann.Pass, FrontendLabel: "cut"})
	playThrough := func() (downloaded []string) {
		awaitCutFrame(t, p, 0, 0)
		p.Type(" ")
		awaitCutFrame(t, p, 23, 305)
		mu.Lock()
		defer mu.Unlock()
		downloaded, downloads = downloads, nil
		return downloaded
	}
	if got := playThrough(); len(got) < 4 {
		t.Fatalf("the first visit downloaded %q", got)
	}
	p.Goto(proxy.URL + "/user001/workshop/files")
	p.Goto(proxy.URL + "/user001/workshop/cut")
	if got := playThrough(); len(got) > 0 {
		t.Errorf("the second visit downloaded %q", got)
	}
}

func TestInstructorSeesAndStopsARender(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	upload(t, ann, nil, "plate.png", photo(t, 0))
	addUploadsToCut(t, ann)
	var cut map[string]any
	ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	cut["clips"].([]any)[0].(map[string]any)["out"] = 24 * 600
	ann.JSON(t, "POST", "/workshop/cut", cut, nil)
	board := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard"})
	board.ClickOn(`a[href="#queue"]`, 1)
	p := deskPage(t, a, "cut")
	awaitCut(t, p, ann, "plate.png 0-14400 0+14400")

	p.Click("^Render cut$")
	p.WaitText(" left. You can leave this page")
	board.WaitText("10 min long")
	keep(board, "renders")
	board.ClickOn(`#renders button`, 1)
	p.WaitText("Your instructor or an assistant stopped this render.")
	board.When(`document.querySelector("#renders").hidden`)
	_, _, status, err := (&e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}).Do("GET", "/api/status", nil)
	if err != nil || !strings.Contains(string(status), "'s render") {
		t.Errorf("the activity log lacks the stop: %v", err)
	}
}
