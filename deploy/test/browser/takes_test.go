//go:build browser

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"mime/multipart"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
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

// A participant signs in with their card, and sees their takes on Film, grouped by workflow. They compare two takes,
// step through a video, and add a star and a note that survive a reload. They then restore a deleted take, download
// everything as a ZIP, and open a take's workflow in ComfyUI.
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
	p.Click("^Open ComfyUI instead$")
	p.WaitAppReady()
	p.WaitText("My film")
	p.Goto(a.URL + "/user001/workshop/film")
	p.Screen(1280, 800, false)
	waitForTiles(p, 4)
	p.WaitText("Scene 3/Shot 12")
	for _, words := range []string{"OpenEXR", "Corrupt"} {
		p.WaitText(words)
	}
	run(0x405060, 7002)
	waitForTiles(p, 5) // by itself
	look(t, p, "takes-grid")

	clickInView(p, `.tile .picture[title^="Take 2"]`)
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
	escapePlayer(p)
	e2e.Until(t, time.Minute, "the note is kept", func() bool {
		_, _, list, err := ann.Do("GET", "/workshop/takes", nil)
		return err == nil && strings.Contains(string(list), "This one: hold it longer") && strings.Contains(string(list), `"mark":"star"`)
	})
	p.Reload()
	p.ClickOn("[type=search]", 1)
	p.WaitText("5 takes")
	p.Click("^Starred$")
	p.WaitText("1 of 5 takes")
	clickInView(p, ".tile button.picture")
	e2e.Until(t, time.Minute, "the note is there", func() bool {
		return p.Read(`document.querySelector(".player textarea")?.value ?? ""`) == "This one: hold it longer"
	})
	escapePlayer(p)
	p.Click("^Videos$")

	clickInView(p, `.tile .picture[title*="sure"]`)
	p.WaitText("frame 1 of 48")
	for n := 1; n <= 30; n++ {
		p.Type(kb.ArrowRight)
		e2e.Until(t, time.Minute, fmt.Sprint("frame ", n), func() bool { return p.Read(shownFrame) == fmt.Sprint(n) })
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
	e2e.Until(t, time.Minute, "full screen", func() bool { return p.Read(`document.fullscreenElement?.className ?? ""`) == "viewer" })
	p.Type("f")
	e2e.Until(t, time.Minute, "the end of full screen", func() bool { return p.Read(`String(document.fullscreenElement)`) == "null" })
	escapePlayer(p)
	for i, width := range []int64{390, 1280, 390} {
		p.Screen(width, 844, i > 0)
		look(t, p, fmt.Sprintf("takes-%d-dark=%t", width, i > 0))
	}

	p.Screen(1280, 800, false)
	p.Click("^Stills$")
	clickInView(p, `.tile .picture[title^="Take 1"]`)
	escapePlayer(p)
	wait(p, `.picture[title^="Take 1"]:focus`)
	p.Type(kb.Delete)
	p.WaitText("1 take deleted.")
	p.WaitText("3 of 4 takes")
	p.Click("^Undo$")
	p.WaitText("4 of 5 takes")
	saved := filepath.Join(p.SaveDownloads(), "user001 takes.zip")
	chooseFilmAction(p, "Download all")
	var home string
	e2e.Until(t, time.Minute, "the browser has saved the ZIP", func() bool {
		raw, err := os.ReadFile(saved)
		home = string(raw)
		return err == nil && strings.Contains(home, "PK\x05\x06") // the end of its directory
	})
	for _, part := range []string{"Takes/Scene 3/Shot 12/002 ", "Contact sheet.html", "This one: hold it longer"} {
		if !strings.Contains(home, part) {
			t.Errorf("the ZIP to take home has no %q; it begins with %.100q", part, home)
		}
	}
	clickInView(p, `.tile .picture[title^="Take 1"]`)
	p.Click("^Open in ComfyUI$")
	p.WaitAppReady()
	e2e.Until(t, time.Minute, "its workflow is open", func() bool { return p.ActiveWorkflow().Path == "workflows/Scene 3/Shot 12 take 1.json" })

	q := browser.Open(t, browser.Options{URL: a.URL + "/user002/workshop/film", User: "user002", Password: a.Client("user002").Pass, FrontendLabel: "no takes"})
	q.WaitText("What is your first shot?")
	look(t, q, "takes-none")
}

// firstScreen resolves to when the first tiles were drawn, in milliseconds since 1970, and then to how long after the
// navigation that was and how long until every tile in the window had its picture.
const firstScreen = `new Promise((done) => {
	let drawn = 0;
	const look = () => {
		const stills = [...document.querySelectorAll(".tile .still")].filter((still) => still.getBoundingClientRect().top < innerHeight);
		if (stills.length) drawn ||= performance.now();
		if (drawn && stills.every((still) => still.querySelector("img, .plain"))) done([performance.timeOrigin + drawn, drawn, performance.now()].map(Math.round).join(" "));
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

// TestBenchTakes measures the Film page with 1,000 takes in 100 shots: the round trips until its first tiles are drawn
// over a classroom's link, and the frame rate while it scrolls. It uses HTTP/2, as a class does.
func TestBenchTakes(t *testing.T) {
	shots := 100
	switch os.Getenv("COMFYUME_BENCH") {
	case "":
		t.Skip("a measurement, not a test: `make bench` runs it")
	case "short":
		shots = 4
	}
	browser.Require(t)
	certificate := e2e.TrustedCertificate(t)
	a := e2e.Start(t, e2e.Options{TLS: true, Args: []string{"--tls-cert", certificate.CertFile, "--tls-key", certificate.KeyFile}})
	ann := a.Client("user001")
	for shot := range shots {
		renderBenchShot(t, ann, shot)
	}
	takes, before := len(listTakes(t, ann)), peakMB(t, a, true)
	link := slowlink.New(slowlink.Classroom)
	t.Cleanup(link.Close)
	distant, err := link.Listen(strings.TrimPrefix(a.URL, "https://"))
	if err != nil {
		t.Fatal(err)
	}
	const page = "/user001/workshop/film"
	recorder := &browser.Recorder{}
	p := browser.Open(t, browser.Options{
		URL: a.URL + "/user001/workshop/", User: "user001", Password: ann.Pass, FrontendLabel: "takes", Recorder: recorder,
		Browser: browser.NewDiskBrowser(t, certificate.Certificate),
	})
	p.Screen(1440, 900, false)
	for _, visit := range []struct{ link, cache, origin string }{
		{"classroom", "empty", "https://" + distant}, {"classroom", "warm", "https://" + distant}, {"local", "empty", a.URL}, {"local", "warm", a.URL},
	} {
		p.Goto("about:blank")
		began := time.Now()
		p.StartLoading(visit.origin + page)
		p.When(`location.protocol === "https:"`)
		var drawnAt, drawn, pictures int64
		if _, err := fmt.Sscan(p.Text(firstScreen), &drawnAt, &drawn, &pictures); err != nil {
			t.Fatal(err)
		}
		chain := recorder.Between(began, time.Now()).CriticalChain(time.UnixMilli(drawnAt))
		t.Log(chain.Table(began))
		figures := fmt.Sprint("round_trips=", len(chain))
		if visit.link == "local" {
			figures = "frames_per_second=" + p.Text(scrolled)
		}
		fmt.Printf("takes count=%d shots=%d link=%s cache=%s names_ms=%d pictures_ms=%d %s rss_more_mb=%d\n",
			takes, shots, visit.link, visit.cache, drawn, pictures, figures, peakMB(t, a, false)-before)
	}
}

// renderBenchShot makes a shot of ten takes, a video and nine stills, and waits for them.
func renderBenchShot(t *testing.T, c *e2e.Client, shot int) {
	t.Helper()
	title, stills := fmt.Sprint("Shot ", shot+1), e2e.Graph{}
	for i := range 9 {
		image := fmt.Sprint("image", i)
		stills[image] = e2e.Node{Class: "SketchImage", Inputs: map[string]any{"prompt": title, "width": 384, "height": 216, "seed": i}}
		stills[fmt.Sprint(i)] = e2e.Node{Class: "SaveImage", Inputs: map[string]any{"images": e2e.Link(image, 0), "filename_prefix": "still"}}
	}
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": title}}, "workshop": map[string]any{"name": title}}
	for _, graph := range []e2e.Graph{stills, e2e.Video(0x020305*shot, 64, 8, 24, "clip")} {
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "extra_data": extra}, nil)
	}
	allEnded(t, c)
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
