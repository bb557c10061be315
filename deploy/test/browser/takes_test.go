//go:build browser

package browser_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"mime/multipart"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// frames is a film of 48 frames, 12 a second. Each shows its number as six stripes, black for 0 and white for 1.
func frames(t *testing.T) []byte {
	t.Helper()
	raw, err := os.ReadFile("testdata/frames.mp4")
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// keepResult puts a file among somebody's results, as a custom node may that saves by itself.
func keepResult(t *testing.T, c *e2e.Client, folder, name string, content []byte) {
	t.Helper()
	upload(t, c, map[string]string{"type": "output", "subfolder": folder}, name, content)
}

// render has a job save a file, and waits for its end.
func render(t *testing.T, c *e2e.Client, name string, content []byte) {
	t.Helper()
	upload(t, c, nil, name, content)
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": map[string]any{"1": map[string]any{"class_type": "SketchCopy", "inputs": map[string]any{"file": name}}}}, nil)
	allEnded(t, c)
}

func allEnded(t testing.TB, c *e2e.Client) {
	t.Helper()
	e2e.Until(t, 2*time.Minute, "all jobs have ended", func() bool {
		_, _, said, err := c.Do("GET", "/prompt", nil)
		return err == nil && bytes.Contains(said, []byte(`"queue_remaining":0`))
	})
}

func upload(t testing.TB, c *e2e.Client, fields map[string]string, name string, content []byte) {
	t.Helper()
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for key, value := range fields {
		if err := w.WriteField(key, value); err != nil {
			t.Fatal(err)
		}
	}
	part, err := w.CreateFormFile("image", name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := part.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if code, _, said, err := c.Do("POST", "/upload/image", body.Bytes(), "Content-Type", w.FormDataContentType()); err != nil || code != 200 {
		t.Fatalf("%s is not kept: %d, %v, %s", name, code, err, said)
	}
}

// card is the address on somebody's sign-in card.
func card(t *testing.T, a *e2e.Agent, user string) string {
	t.Helper()
	out, err := exec.Command(e2e.Binary(t), "user", "card", user, "--keep", "--json", "--state-dir", a.StateDir).Output()
	var made struct{ Cards []struct{ URL string } }
	if err == nil {
		err = json.Unmarshal(out, &made)
	}
	if err != nil || len(made.Cards) != 1 {
		t.Fatalf("no card: %v, %s", err, out)
	}
	return made.Cards[0].URL
}

// shownFrame is the number that stands in the picture of the player's film.
const shownFrame = `(() => {
	const film = document.querySelector(".player video"), canvas = document.createElement("canvas");
	if (!film || film.seeking || film.readyState < 2) return "";
	canvas.width = 96;
	canvas.height = 32;
	const c = canvas.getContext("2d");
	c.drawImage(film, 0, 0);
	return String([0, 1, 2, 3, 4, 5].reduce((n, i) => n + (c.getImageData(16 * i + 8, 16, 1, 1).data[0] > 128 ? 2 ** i : 0), 0));
})()`

// A filmmaker's first ten minutes: they scan their card, and what their jobs make stands on their page of takes, sorted by
// the workflow that made it. They compare two, go through a film frame by frame, star one and write a note, which are there
// after a reload. What they remove comes back, all of it goes home in one ZIP, and a take's workflow opens in ComfyUI.
// Nobody else sees any of it.
func TestTakes(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	workflow := map[string]any{}
	if err := json.Unmarshal([]byte(slowGraph(0, 1, 7, "fixed")), &workflow); err != nil {
		t.Fatal(err)
	}
	workflow["id"] = "8f0e9ad0-1d1c-4a3a-9d2b-0c8a3f1f2a01"
	ann.JSON(t, "POST", "/userdata/workflows%2FScene%203%2FShot%2012.json", workflow, nil)
	run := func(rgb, seed int) {
		t.Helper()
		g := e2e.Slow(rgb, 256, 0, 1)
		g["2"].Inputs["seed"] = seed
		ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": g, "extra_data": map[string]any{"extra_pnginfo": map[string]any{"workflow": workflow}}}, nil)
	}
	run(0x102030, 7001)
	keepResult(t, ann, "films", `100% "sure" 🎬.mp4`, frames(t))
	keepResult(t, ann, "films", "grade.exr", []byte("v/1\x01 no browser shows it"))
	keepResult(t, ann, "films", "half.png", []byte("\x89PNG\r\n\x1a\n and no more"))

	b := browser.NewBrowser(t)
	p := browser.Open(t, browser.Options{URL: card(t, a, "user001"), FrontendLabel: "takes", Browser: b})
	p.Click("^Open my ComfyUI$")
	p.WaitAppReady()
	p.WaitText("My takes")
	p.Goto(a.URL + "/user001/workshop/takes")
	p.Screen(1280, 800, false)
	p.WaitText("4 takes")
	p.WaitText("Scene 3/Shot 12")
	for _, words := range []string{"OpenEXR", "Corrupt"} {
		p.WaitText(words)
	}
	run(0x405060, 7002)
	p.WaitText("5 takes") // by itself
	look(t, p, "takes-grid")

	p.ClickOn(`.cell[title^="Take 2"]`, 1)
	p.WaitText("Scene 3/Shot 12")
	p.Type("s")
	if label := p.Text(`document.querySelector(".player .reject").innerText.trim()`); label != "Reject" {
		t.Errorf("the Reject button shows %q, so it can be mistaken for Close", label)
	}
	p.ClickOn(".player textarea", 1)
	p.Type("This one: hold it longer")
	p.ClickOn(".player .comparer", 1)
	for _, words := range []string{"Differences", "Seed", "A 7002", "B 7001"} {
		p.WaitText(words)
	}
	look(t, p, "takes-compare")
	p.Type(kb.Escape)
	e2e.Until(t, time.Minute, "the note is kept", func() bool {
		_, _, list, err := ann.Do("GET", "/workshop/takes", nil)
		return err == nil && strings.Contains(string(list), "This one: hold it longer") && strings.Contains(string(list), `"mark":"star"`)
	})
	p.Reload()
	p.WaitText("5 takes")
	p.Click("^Starred$")
	p.WaitText("1 of 5 takes")
	p.ClickOn(".cell", 1)
	e2e.Until(t, time.Minute, "the note is there", func() bool {
		return p.Text(`document.querySelector(".player textarea")?.value ?? ""`) == "This one: hold it longer"
	})
	p.Type(kb.Escape)
	p.Click("^Videos$")

	p.ClickOn(`.cell[title*="sure"]`, 1)
	p.WaitText("frame 1 of 48")
	for n := 1; n <= 30; n++ {
		p.Type(kb.ArrowRight)
		e2e.Until(t, time.Minute, fmt.Sprint("frame ", n), func() bool { return p.Text(shownFrame) == fmt.Sprint(n) })
		if said := p.Text(`document.querySelector(".time").textContent`); !strings.HasSuffix(said, fmt.Sprintf("frame %d of 48", n+1)) {
			t.Fatalf("frame %d is called %q", n, said)
		}
	}
	look(t, p, "takes-film")
	p.Type("m")
	p.Type("jj")
	p.WaitText("Reverse 2×")
	p.Type("k")
	if got := p.Text(`[document.querySelector(".player video").muted, localStorage["workshop.muted"], document.querySelector(".speed").textContent].join()`); got != "true,true," {
		t.Errorf("after M, J, J and K, muted, remembered and speed are %q", got)
	}
	p.Type("f")
	e2e.Until(t, time.Minute, "full screen", func() bool { return p.Text(`document.fullscreenElement?.className ?? ""`) == "viewer" })
	p.Type("f")
	e2e.Until(t, time.Minute, "the end of full screen", func() bool { return p.Text(`String(document.fullscreenElement)`) == "null" })
	p.Type(kb.Escape)
	for i, width := range []int64{390, 1280, 390} {
		p.Screen(width, 844, i > 0)
		look(t, p, fmt.Sprintf("takes-%d-dark=%t", width, i > 0))
	}

	p.Screen(1280, 800, false)
	p.Click("^Images$")
	p.ClickOn(`.cell[title^="Take 1"]`, 1)
	p.Type(kb.Escape)
	p.Type(kb.Delete)
	p.WaitText("1 take deleted.")
	p.WaitText("3 of 4 takes")
	p.Click("^Undo$")
	p.WaitText("4 of 5 takes")
	home := p.Text(`fetch([...document.links].find((a) => a.textContent.includes("Download all")).href).then(async (r) => r.status + " " + (await r.text()))`)
	for _, part := range []string{"200 PK", "Takes/Scene 3/Shot 12/002 ", "Contact sheet.html", "This one: hold it longer"} {
		if !strings.Contains(home, part) {
			t.Errorf("the ZIP to take home has no %q; it begins with %.100q", part, home)
		}
	}
	p.ClickOn(`.cell[title^="Take 1"]`, 1)
	p.Click("^Open workflow$")
	p.WaitAppReady()
	e2e.Until(t, time.Minute, "its workflow is open", func() bool { return p.ActiveWorkflow().Path == "workflows/Scene 3/Shot 12 take 1.json" })

	q := browser.Open(t, browser.Options{URL: a.URL + "/user002/workshop/takes", User: "user002", Password: a.Client("user002").Pass, FrontendLabel: "no takes"})
	q.WaitText("No takes yet")
	look(t, q, "takes-none")
}

// firstScreen is when the first takes have stood in the page and when each in the window had its picture, in milliseconds
// since the page was asked for.
const firstScreen = `new Promise((done) => {
	let names = 0;
	const look = () => {
		const cells = [...document.querySelectorAll(".cell")].filter((c) => c.getBoundingClientRect().top < innerHeight);
		if (cells.length) names ||= performance.now();
		if (names && cells.every((c) => c.querySelector(".still > img, .plain"))) done(Math.round(names) + " pictures_ms=" + Math.round(performance.now()));
		else requestAnimationFrame(look);
	};
	look();
})`

// scrolled is how many frames a second the page shows while it goes by, 3,600 pixels a second, and the longest wait for one.
const scrolled = `new Promise((done) => {
	const begin = performance.now();
	let last = begin, frames = 0, worst = 0;
	const go = (now) => {
		worst = Math.max(worst, now - last);
		last = now;
		frames++;
		scrollBy(0, 60);
		if (now - begin < 4000) requestAnimationFrame(go);
		else done((frames / 4).toFixed(0) + " worst_ms=" + worst.toFixed(0));
	};
	requestAnimationFrame(go);
})`

// TestBenchTakes measures the page with 2,000 takes, 500 of them films. The newest fifth, which is what it
// scrolls through, is made by jobs and so has posters.
func TestBenchTakes(t *testing.T) {
	all := 2000
	switch os.Getenv("COMFYUME_BENCH") {
	case "":
		t.Skip("a measurement, not a test: `make bench` runs it")
	case "short":
		all = 40
	}
	a := start(t, usual)
	ann := a.Client("user001")
	film, photos := frames(t), make([][]byte, 4)
	for i := range photos {
		photos[i] = photo(t, i)
	}
	for i := range all {
		tail := binary.BigEndian.AppendUint32([]byte("\x00\x00\x00\x0cfree"), uint32(i)) // makes it another file
		name, content := fmt.Sprintf("picture %d.png", i), photos[i%4]
		if i%4 == 0 {
			name, content = fmt.Sprintf("film %d.mp4", i), film
		}
		if content = append(bytes.Clone(content), tail...); i < all-all/5 {
			keepResult(t, ann, fmt.Sprint("scene ", i/100), name, content)
		} else {
			render(t, ann, name, content)
		}
	}
	before := peakMB(t, a, true)
	for visit := range 1 + all/1000 { // each with an empty cache; the first while Chromium is still starting
		t.Run(fmt.Sprint(visit), func(t *testing.T) {
			p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/", User: "user001", Password: ann.Pass, FrontendLabel: "takes"})
			p.Goto(a.URL + "/user001/workshop/takes")
			first, frames := p.Text(firstScreen), p.Text(scrolled)
			fmt.Printf("takes count=%d names_ms=%s frames_per_second=%s rss_more_mb=%d\n", all, first, frames, peakMB(t, a, false)-before)
		})
	}
}

// peakMB is the most memory that the agent has had since it was last counted anew.
func peakMB(t testing.TB, a *e2e.Agent, anew bool) int {
	t.Helper()
	dir, kb := fmt.Sprintf("/proc/%d/", a.PID()), 0
	if anew {
		if err := os.WriteFile(dir+"clear_refs", []byte("5"), 0o600); err != nil {
			t.Skipf("memory cannot be measured here: %v", err)
		}
	}
	raw, _ := os.ReadFile(dir + "status")
	_, rest, _ := bytes.Cut(raw, []byte("VmHWM:"))
	if _, err := fmt.Sscan(string(rest), &kb); err != nil {
		t.Fatal(err)
	}
	return kb >> 10
}

// photo is a picture as large as models make them, in pixels and in bytes.
func photo(t *testing.T, n int) []byte {
	t.Helper()
	img, grain := image.NewNRGBA(image.Rect(0, 0, 1216, 832)), rand.New(rand.NewPCG(uint64(n), 1))
	for i := range img.Pix {
		img.Pix[i] = uint8(i/(1216*13)+40*n*(i%4+1)) + uint8(grain.Uint32()&7)
		if i%4 == 3 {
			img.Pix[i] = 255
		}
	}
	var out bytes.Buffer
	if err := png.Encode(&out, img); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}
