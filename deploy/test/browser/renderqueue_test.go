//go:build browser

package browser_test

import (
	"fmt"
	"image/color"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strconv"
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

// rose replaces mediatest.Orange, whose blue is 4 too high when browsers convert BT.709 without a GPU:
// libyuv caps the weight of Cb. Rose has almost no Cb, and the wrong matrix still changes its red by 10.
var rose = color.RGBA{R: 200, G: 80, B: 100, A: 255}

// awaitCutPicture is awaitCutFrame for a rose clip, and also checks the colour on the screen.
func awaitCutPicture(t *testing.T, p *browser.Page, frame, number int) {
	t.Helper()
	if got := mediatest.Colour(awaitCutFrame(t, p, frame, number)); mediatest.Distance(got, rose) > 3 {
		t.Errorf("frame %d of the cut is shown in %v, want %v", frame, got, rose)
	}
}

// recordBlobs keeps the files that the page plays from memory, whose addresses its policy forbids fetching.
const recordBlobs = `{
	const create = URL.createObjectURL;
	window.blobs = new Map();
	URL.createObjectURL = (blob) => { const url = create(blob); blobs.set(url, blob); return url; };
	"";
}`

// framesUntilBeep is the time from the start of the frame on screen to its clip's first sound, in frames at 25 fps.
// Playback is too uneven to time on a busy machine, so the browser decodes the audio of the file that it plays.
const framesUntilBeep = `(async () => {
	const { currentSrc, currentTime } = document.querySelector("[data-front] video");
	const file = blobs.get(currentSrc) ?? await fetch(currentSrc);
	const sound = await new OfflineAudioContext(1, 1, 48000).decodeAudioData(await file.arrayBuffer());
	const [left, right] = [0, Math.min(1, sound.numberOfChannels - 1)].map((channel) => sound.getChannelData(channel));
	return String(25 * (left.findIndex((sample, i) => Math.max(sample, right[i]) > 0.1) / sound.sampleRate - currentTime) + 0.5);
})()`

func TestCameraFootagePlaysThroughAProxy(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	ann.JSON(t, "POST", "/workshop/film", map[string]any{"fps": 25}, nil)
	const length = mediatest.FootageFrames - mediatest.FootageIn
	files := mediatest.CameraFiles()
	var want []string
	for i, f := range files {
		upload(t, ann, nil, f.Name, f.Encode(t, 1000*i, rose))
		want = append(want, fmt.Sprintf("%s %d-%d %d+%d", f.Name, mediatest.FootageIn-f.Lost, mediatest.FootageFrames-f.Lost, length*i, length))
	}
	addUploadsToCut(t, ann)
	var cut map[string]any
	ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	for i, clip := range cut["clips"].([]any) {
		clip.(map[string]any)["in"] = mediatest.FootageIn - files[i].Lost
	}
	ann.JSON(t, "POST", "/workshop/cut", cut, nil)
	p := deskPage(t, a, "cut")
	p.Text(recordBlobs)
	awaitCut(t, p, ann, want...)
	for i, f := range files {
		awaitCutPicture(t, p, length*i, 1000*i+mediatest.FootageIn)
		got, err := strconv.ParseFloat(p.Text(framesUntilBeep), 64)
		if off := got - (mediatest.FootageBeep - mediatest.FootageIn); err != nil || math.Abs(off) > 1 {
			t.Errorf("%s: the beep is %.2f frames late (%v)", f.Name, off, err)
		}
		p.Type(strings.Repeat(kb.ArrowRight, length-1))
		awaitCutFrame(t, p, length*(i+1)-1, 1000*i+mediatest.FootageFrames-1)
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

func TestPhoneFootageAtAnotherRateShowsTheRightFrames(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	// A phone counts in 1/600 s, and now and then a frame takes 21 ticks instead of 20: 29.98 fps.
	phone := mediatest.Clip{
		Rate: "30", Frames: 600, Colour: rose, BT709: true, Ext: ".mov", Filter: "settb=1/600,setpts=N*20+floor(N/75)",
		Args: strings.Fields("-fps_mode passthrough -enc_time_base 1/600 -video_track_timescale 600"),
	}
	upload(t, ann, nil, "phone.mov", phone.Bytes(t))
	addUploadsToCut(t, ann)
	var cut map[string]any
	ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	whole := cut["clips"].([]any)
	trim := func(in, out int) any {
		shot := maps.Clone(whole[0].(map[string]any))
		shot["in"], shot["out"] = in, out
		return shot
	}
	cut["clips"] = []any{trim(74, 81), trim(593, 600)}
	ann.JSON(t, "POST", "/workshop/cut", cut, nil)
	p := deskPage(t, a, "cut")
	awaitCut(t, p, ann, "phone.mov 74-81 0+6", "phone.mov 593-600 6+6")
	at := 0
	for _, want := range []struct{ frame, number int }{{0, 74}, {5, 80}, {6, 593}, {11, 599}} {
		p.Type(strings.Repeat(kb.ArrowRight, want.frame-at))
		awaitCutPicture(t, p, want.frame, want.number)
		at = want.frame
	}
}

func TestUploadWithTheWrongExtensionPlaysInTheCut(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, photos := a.Client("user001"), mediatest.Photos(t)
	videos := []struct {
		name string
		clip mediatest.Clip
	}{
		{"prores.mp4", mediatest.Clip{Ext: ".mov", Args: proRes}},
		{"camcorder.mp4", mediatest.Clip{Ext: ".mts"}},
		{"matroska.mp4", mediatest.Clip{Ext: ".mkv"}},
		{"video.jpg", mediatest.Clip{Ext: ".mov"}},
	}
	for i, v := range videos {
		v.clip.Frames, v.clip.First, v.clip.BT709 = 2, 100*(i+1), true
		upload(t, ann, nil, v.name, v.clip.Bytes(t))
	}
	upload(t, ann, nil, "heic.jpg", photos["p3-rotated-tiles.heic"])
	upload(t, ann, nil, "image.mp4", mediatest.Clip{Frames: 1, First: 9, Ext: ".png", Args: []string{"-c:v", "png"}}.Bytes(t))
	addUploadsToCut(t, ann)
	p := deskPage(t, a, "cut")
	awaitCut(t, p, ann, "prores.mp4 0-2 0+2", "camcorder.mp4 0-2 2+2", "matroska.mp4 0-2 4+2", "video.jpg 0-2 6+2", "heic.jpg 0-72 8+72", "image.mp4 0-72 80+72")
	for i := range videos {
		p.Type(kb.ArrowRight)
		awaitCutFrame(t, p, 2*i+1, 100*(i+1)+1)
		p.Type(kb.ArrowRight)
	}
	mediatest.CheckPhoto(t, "heic.jpg", awaitCutFrame(t, p, 8, mediatest.PhotoNumber))
	p.Type(kb.ArrowDown)
	awaitCutFrame(t, p, 80, 9)
	p.When(`document.querySelector('.clip[title="image.mp4"] img')?.naturalWidth > 0`)
	keep(p, "cut-misnamed")
}

func TestCutSaysThatAnUploadIsTruncated(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	whole := mediatest.Clip{Ext: ".mov", Args: append([]string{"-movflags", "+faststart"}, proRes...)}.Bytes(t)
	upload(t, ann, nil, "camera.mov", whole[:len(whole)/2])
	addUploadsToCut(t, ann)
	p := deskPage(t, a, "cut")
	p.WaitText("camera.mov can't be played. The file is incomplete")
	keep(p, "cut-truncated")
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
	downloads, revalidated := map[bool][]string{}, 0 // by whether the request is from the second visit
	forward := httputil.NewSingleHostReverseProxy(server)
	forward.ModifyResponse = func(r *http.Response) error {
		mu.Lock()
		defer mu.Unlock()
		// The response to a request that the first visit abandoned can arrive during the second.
		second := len(r.Request.CookiesNamed("second")) > 0
		if query := r.Request.URL.Query(); query.Has("play") && r.StatusCode != http.StatusNotModified {
			downloads[second] = append(downloads[second], query.Get("filename"))
		} else if query.Has("play") && second {
			revalidated++
		}
		return nil
	}
	proxy := httptest.NewServer(forward)
	t.Cleanup(proxy.Close)
	p := browser.Open(t, browser.Options{URL: proxy.URL + "/user001/workshop/cut", User: "user001", Password: ann.Pass, FrontendLabel: "cut"})
	playThrough := func() {
		awaitCutFrame(t, p, 0, 0)
		p.Type(" ")
		awaitCutFrame(t, p, 23, 305)
	}
	playThrough()
	p.Goto(proxy.URL + "/user001/workshop/files")
	p.Text(`document.cookie = "second=1; path=/"`)
	p.Goto(proxy.URL + "/user001/workshop/cut")
	playThrough()
	mu.Lock()
	defer mu.Unlock()
	if len(downloads[false]) < 4 || len(downloads[true]) > 0 || revalidated < 4 {
		t.Errorf("the first visit downloaded %q; the second downloaded %q and revalidated %d", downloads[false], downloads[true], revalidated)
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
	p.Click("^Rendering")
	p.WaitText(" left\nYou can leave this page")
	look(t, p, "cut-rendering")
	board.WaitText("10 min long")
	keep(board, "renders")
	board.ClickOn(`#renders button`, 1)
	p.WaitText("Your instructor or an assistant stopped this render.")
	look(t, p, "cut-render-failed")
	p.Click("^Dismiss$")
	wait(p, `[data-render=""]`)
	board.When(`document.querySelector("#renders").hidden`)
	_, _, status, err := (&e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}).Do("GET", "/api/status", nil)
	if err != nil || !strings.Contains(string(status), "'s render") {
		t.Errorf("the activity log lacks the stop: %v", err)
	}
}
