//go:build browser

package browser_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// deskPage opens one of user001's pages beside ComfyUI.
func deskPage(t *testing.T, a *e2e.Agent, name string) *browser.Page {
	t.Helper()
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/" + name, User: "user001", Password: a.Client("user001").Pass, FrontendLabel: name})
	p.Screen(1440, 900, false)
	return p
}

// everywhere looks at a page on a phone, a tablet and a laptop; in both colours each if screenshots are kept.
func everywhere(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	for i, width := range []int64{390, 820, 1440} {
		for _, dark := range []bool{true, false} {
			if dark == (i == 0) || os.Getenv("COMFYUME_SCREENSHOTS") != "" {
				p.Screen(width, 900, dark)
				look(t, p, fmt.Sprintf("%s-%d-dark=%t", name, width, dark))
			}
		}
	}
}

// fitsEveryWidth checks the narrowest screen of each layout, and leaves the page at a laptop's size.
func fitsEveryWidth(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	for _, width := range []int64{320, 701, 821, 981, 1101, 1440} {
		p.Screen(width, 900, false)
		if wider := p.Overflow(); wider != "" {
			t.Errorf("%s is %s pixels wider than a screen of %d", name, wider, width)
		}
	}
}

// typeOvernight opens the form for a take's overnight render, and types a width or a height.
func typeOvernight(p *browser.Page, take, side, pixels string) {
	clickInView(p, fmt.Sprintf(`[data-take=%q] .picture`, take))
	playerMenu(p, "^Render tonight…$")
	typeOvernightSize(p, side, pixels)
}

func typeOvernightSize(p *browser.Page, side, pixels string) {
	p.When(`!document.querySelector("dialog[open]") && /night/.test(document.querySelector(".prompt-bar .go .button").textContent)`)
	waitForBar(p)
	p.Text(`((size) => size && (size.value = "custom", size.dispatchEvent(new Event("change", { bubbles: true }))))(document.querySelector(".prompt-bar [name=size]")), ""`)
	p.ClickOn(".prompt-bar [name="+side+"]", 1)
	p.Text(`document.activeElement.select(), ""`)
	p.Type(pixels)
}

// comparedWithDraft opens a full render beside its draft, and returns the ID of that draft.
func comparedWithDraft(p *browser.Page, render string) string {
	clickInView(p, fmt.Sprintf(`[data-take=%q] .again`, render))
	wait(p, ".player .stage.side")
	return p.Text(`location.hash.split("+")[1]`)
}

// Somebody asks by day, the instructor plans the night, and by morning each render stands beside its draft.
func TestDailies(t *testing.T) {
	t.Parallel()
	a := start(t, usual, "--gpu-price", "3 EUR")
	ann := a.Client("user001")
	for _, rgb := range []int{0x305070, 0xa06030, 0x508040} {
		ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(rgb, 64, 0, 2)}, nil)
	}
	allEnded(t, ann)
	p := deskPage(t, a, "dailies")
	wait(p, "main.film")
	var made struct{ Takes []struct{ ID string } }
	ann.JSON(t, "GET", "/workshop/takes", nil, &made)
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{made.Takes[0].ID, made.Takes[1].ID}, "mark": "star"}, nil)
	for i, take := range made.Takes[:2] {
		typeOvernight(p, take.ID, "width", "64")
		p.ClickOn(".prompt-bar .go .button", 1)
		p.WaitText("Change at least one setting")
		p.Text(`((e) => (e.focus(), e.select()))(document.querySelector(".prompt-bar [name=width]")), ""`)
		p.Type("112")
		p.WaitText("may run out of GPU memory")
		look(t, p, "dailies-ask")
		p.ClickOn(".prompt-bar .go .button", 1)
		waitForTonight(p, i+1)
	}
	wait(p, `[data-job=tonight] [title="Width 64 → 112"]`)
	p.WaitText("No night is scheduled yet")

	board := instructor(t, a)
	board.ClickOn(`a[href="#queue"]`, 1)
	board.WaitText("2 overnight renders waiting from 1 person")
	board.Click("^Schedule overnight renders$")
	wait(board, "dialog [required]")
	board.WaitText("can keep billing while renders wait")
	board.Text(`document.querySelector("dialog [required]").value = new Date(Date.now() + 8 * 3600e3).toTimeString().slice(0, 5)`)
	look(t, board, "dailies-plan")
	board.Type(kb.Enter)
	board.WaitText("2 finished")
	look(t, board, "dailies-done")

	waitForTonight(p, 0)
	render := listTakes(t, ann)[0].ID
	comparedWithDraft(p, render)
	p.WaitText("A 112 × 64")
	p.WaitText("Same in both: steps")
	p.ClickOn(`.player [data-letter=A] .reject`, 1)
	wait(p, fmt.Sprintf(`[data-take=%q][data-mark=reject]`, render))
}

func TestFailedOvernightRenderCanBeRetried(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	tooLarge := []map[string]string{{"node": "1", "widget": "width", "value": "16384"}, {"node": "1", "widget": "height", "value": "16384"}}
	plain := starNewStill(t, ann, "Harbour", 0x305070)
	smaller := []map[string]string{{"node": "1", "widget": "width", "value": "32"}}
	ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": plain, "values": smaller, "full_size": tooLarge}, nil)
	ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": waitForTakes(t, ann, 2)[0].ID, "in_full": true, "overnight": true}, nil)
	ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": plain, "values": tooLarge, "overnight": true}, nil)
	instruct(t, a, "class", "overnight", "--until="+time.Now().Add(8*time.Hour).Format("15:04"))
	const failed = `document.querySelectorAll("[data-job=failed]").length`
	becomes(t, p, failed, "2")
	keep(p, "overnight-failed")
	instruct(t, a, "queue", "pause")

	press(p, "Retry… Take 2 in full")
	p.Click("^Render now$")
	becomes(t, p, failed, "1")
	press(p, "Retry… Take 1 in full")
	typeOvernightSize(p, "width", "112")
	p.ClickOn(".prompt-bar .go .button", 1)
	wait(p, `[data-job=tonight] [title="Width 64 → 112"]`)
	becomes(t, p, failed, "0")
}

// ProRes and EXR are shown by their proxies, frame for frame, and go home untouched. A playlist that
// calls itself a film reads nothing of the GPU machine's, and fails no job.
func TestWhatBrowsersCannotShowHasAProxy(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed: proxies of films were not tested")
	}
	a := start(t, usual)
	ann, dir := a.Client("user001"), t.TempDir()
	for name, how := range map[string][]string{"a.mov": {"-c:v", "prores"}, "a.exr": {"-frames:v", "1"}} {
		path := filepath.Join(dir, name)
		said, _ := exec.Command("ffmpeg", append(append([]string{"-i", "testdata/frames.mp4"}, how...), path)...).CombinedOutput()
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatalf("%v: %s", err, said)
		}
		render(t, ann, name, raw)
		var newest struct {
			Takes []struct{ File e2e.Image }
		}
		ann.JSON(t, "GET", "/workshop/takes?newest=1", nil, &newest)
		if _, _, got, _ := ann.Do("GET", newest.Takes[0].File.Path(), nil); !bytes.Equal(got, raw) {
			t.Errorf("%s has become another file", name)
		}
	}
	other, _ := filepath.Abs("testdata/frames.mp4")
	render(t, ann, "list.mp4", []byte("#EXTM3U\n#EXT-X-TARGETDURATION:4\n#EXTINF:4,\n"+other+"\n#EXT-X-ENDLIST\n"))
	render(t, ann, "large.png", photo(t, 1))

	p := deskPage(t, a, "film")
	p.WaitText("Corrupt")
	e2e.Until(t, time.Minute, "three posters", func() bool {
		return p.Read(`String(document.querySelectorAll('.tile img[src*="poster="]').length)`) == "3"
	})
	clickInView(p, `.tile .picture[title$=".exr"]`)
	e2e.Until(t, time.Minute, "the EXR is shown", func() bool { return p.Read(`String(document.querySelector(".medium img")?.naturalWidth)`) == "96" })
	p.Type(kb.Escape)
	e2e.Until(t, time.Minute, "the player has closed", func() bool { return p.Read(`String(!document.querySelector(".player"))`) == "true" })
	clickInView(p, `.tile .picture[title$=".mov"]`)
	p.ClickOn(".player summary", 1)
	for _, words := range []string{"8-bit proxy", "ProRes", "frame 1 of 48"} {
		p.WaitText(words)
	}
	for n := 1; n <= 14; n++ {
		p.Type(kb.ArrowRight)
		e2e.Until(t, time.Minute, fmt.Sprint("frame ", n), func() bool { return p.Read(shownFrame) == fmt.Sprint(n) })
	}
	look(t, p, "takes-proxy")
}

// dropped drops 14 MB onto the page, counts the parts that arrive, and holds the second until goOn is called.
const dropped = `(() => {
	const real = fetch, held = new Promise((done) => (window.goOn = done)), dataTransfer = new DataTransfer();
	window.arrived = 0;
	window.fetch = async (to, how) => {
		if (how?.method !== "PUT") return real(to, how);
		if (arrived === 1) await held;
		const answer = await real(to, how);
		if (answer.ok) arrived++;
		return answer;
	};
	dataTransfer.items.add(new File(["frame 7".repeat(2e6)], "A001_C003 harbour.mov", { lastModified: 1 }));
	return String(dispatchEvent(new DragEvent("drop", { dataTransfer })));
})()`

// An upload goes on after the tab was closed, and by itself after the gateway was killed. No part is sent twice.
func TestUploadGoesOnAfterABreak(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := deskPage(t, a, "uploads")
	p.WaitText("Drop footage")
	p.Text(dropped)
	p.WaitText("4.2 MB of 14 MB")
	p = deskPage(t, a, "uploads")
	p.WaitText("Stopped at 4.2 MB of 14 MB. Choose the same file again")
	p.Text(dropped)
	p.WaitText("8.4 MB of 14 MB")
	a.Kill()
	p.Text(`String(goOn())`)
	p.WaitText("Connection lost at 8.4 MB")
	everywhere(t, p, "uploads")
	a.Launch(t)
	a.Ready(t, time.Minute)
	p.WaitText("Recent uploads")
	_, _, got, err := a.Client("user001").Do("GET", "/view?type=input&filename=A001_C003+harbour.mov", nil)
	if parts := p.Text("String(arrived)"); err != nil || !bytes.Equal(got, bytes.Repeat([]byte("frame 7"), 2e6)) || parts != "3" {
		t.Errorf("%d bytes are there, in %s more parts: %v", len(got), parts, err)
	}
}

func TestStorageRefusalLinksToMyFiles(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	upload(t, ann, nil, "pier.png", photo(t, 0))
	instruct(t, a, "queue", "quota", "user001", "--disk=1B")
	check := func(within string) {
		p.WaitText("Delete files you no longer need in My files, or ask")
		becomes(t, p, fmt.Sprintf(`document.querySelector(%q).pathname`, within+" a"), "/user001/workshop/files")
		keep(p, "storage-refusal"+within)
	}
	chooseTemplate(p, "sketch_text_to_image")
	typePrompt(p, "Fog")
	p.ClickOn(".prompt-bar .go .button", 1)
	check(".trouble")
	p.Goto(a.URL + "/user001/workshop/uploads")
	p.WaitText("Drop footage")
	p.Text(dropped)
	check(".refused")
}

func TestClearingTheQueueCancelsRendersThatWaitForAnEarlierShot(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	first := map[string]any{"template": "sketch_text_to_video.json", "draft": true, "shot": map[string]any{"title": "Harbour"}}
	ann.JSON(t, "POST", "/workshop/new", first, nil)
	var frame struct{ Value string }
	ann.JSON(t, "POST", "/workshop/frames", map[string]any{"take": waitForTakes(t, ann, 1)[0].ID, "frame": -1}, &frame)
	ann.JSON(t, "POST", "/workshop/new", map[string]any{
		"template": "sketch_image_to_video.json", "draft": true, "shot": map[string]any{"title": "Pier"},
		"values": []map[string]string{{"node": "1", "widget": "image", "value": frame.Value}},
	}, nil)
	drafts := waitForTakes(t, ann, 2)
	instruct(t, a, "queue", "pause")
	board, film := instructor(t, a), deskPage(t, a, "film")
	showPage(board, "queue")
	for _, cancelAll := range []func(){
		func() {
			board.ClickOn("thead [type=checkbox]", 1)
			board.Click("^Cancel jobs$")
			board.WaitText("This also cancels 1 full render")
			look(t, board, "queue-followers")
			confirm(t, board)
			film.WaitText("Removed from the queue")
			clickInView(film, `[data-job=failed] [aria-label^="Dismiss"]`)
		},
		func() {
			chooseFilmAction(film, "Cancel all waiting")
			film.WaitText("Cancelled 2 waiting takes.")
		},
	} {
		for _, draft := range slices.Backward(drafts) {
			ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": draft.ID, "in_full": true, "as_version": true}, nil)
		}
		board.WaitText("1 full render waiting for an earlier shot.")
		film.When(`document.querySelectorAll(".tile[data-job]").length === 2 && document.querySelector("[data-job=following]")`)
		cancelAll()
		board.WaitText("No jobs to show.")
		film.When(`!document.querySelector(".tile[data-job]")`)
	}
}
