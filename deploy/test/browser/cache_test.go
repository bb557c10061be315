//go:build browser

package browser_test

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// fetchSource reports how the browser answers a request: "cache", "network" or an error status.
func fetchSource(p *browser.Page, address string) string {
	return p.Text(fmt.Sprintf(`(async () => {
		const url = new URL(%q, location).href;
		const timing = new Promise((done) => new PerformanceObserver((list) => list.getEntriesByName(url).forEach(done)).observe({ type: "resource" }));
		const answer = await fetch(url);
		await answer.blob();
		if (!answer.ok) return String(answer.status);
		return (await timing).transferSize ? "network" : "cache";
	})()`, address))
}

// reloadRequests names what came from the network: every file, and the lists that the page was drawn from. The prompt
// bar's form and inputs are requested when it is drawn, and updates follow.
const reloadRequests = `((all) => {
	const drawn = all.find((r) => /\/(new\?|uploads$)/.test(r.name)).startTime;
	return all.filter((r) => r.transferSize && !r.name.endsWith(".svg") && r.initiatorType !== "video" && (r.initiatorType !== "fetch" || r.startTime < drawn))
		.map((r) => new URL(r.name).pathname.split("/").pop()).sort().join();
})(performance.getEntriesByType("resource"))`

// Posters are cached, but whoever uses the browser next cannot get them even with their exact address.
func TestCachedPostersStayPrivate(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(0xff0000, 64, 48, 24, "shot")}, nil)
	allEnded(t, ann)

	p := browser.Open(t, browser.Options{URL: a.URL + "/login", FrontendLabel: "cache"})
	signIn := func(user string) {
		t.Helper()
		p.Goto(a.URL + "/login?next=" + url.QueryEscape("/"+user+"/workshop/film"))
		p.Text(fmt.Sprintf(`((fields) => (fields.name.value = %q, fields.password.value = %q, ""))(document.querySelector("form").elements)`, user, a.Client(user).Pass))
		p.Submit()
	}
	expect := func(when, want string, addresses ...string) {
		t.Helper()
		for _, address := range addresses {
			if got := fetchSource(p, address); got != want {
				t.Errorf("%s: %s gives %s, want %s", when, address, got, want)
			}
		}
	}
	var prefixed, root string
	cacheAnnsPoster := func() {
		t.Helper()
		signIn("user001")
		e2e.Until(t, time.Minute, "the poster", func() bool {
			prefixed = p.Read(`document.querySelector('.tile img[src*="poster="]')?.src ?? ""`)
			return prefixed != ""
		})
		root = strings.Replace(prefixed, "/user001/", "/", 1)
		expect("first use", "network", root)
		expect("second use", "cache", prefixed, root)
	}

	cacheAnnsPoster()
	p.Reload()
	wait(p, `.tile img[src*="poster="]`)
	waitForBar(p)
	if got, want := p.Text(reloadRequests), "class,dailies,failures,film,films,queue,render,takes,templates"; got != want {
		t.Errorf("a reload requests %s, want %s: each list once and no files but the newest video", got, want)
	}
	// The player's poster comes from the cache, so it appears while the video is still loading.
	var poster string
	e2e.Until(t, time.Minute, "the player", func() bool {
		poster = p.Read(`(() => {
			document.querySelector(".tile button.picture")?.click();
			const video = document.querySelector(".stage video");
			if (!video) return "";
			return video.checkVisibility() && video.readyState === video.HAVE_NOTHING && video.poster || "none";
		})()`)
		return poster != ""
	})
	if poster != prefixed {
		t.Errorf("while the video loads, the player's poster is %s, want %s", poster, prefixed)
	}
	signIn("user002") // without signing out, and without opening ComfyUI
	p.WaitText("What is your first shot?")
	expect("another user", "403", prefixed)
	expect("another user", "404", root)

	var look struct{ URL string }
	ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 60}, nil)
	instructor := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	instructor.JSON(t, "POST", "/api/look", map[string]string{"user": "user001"}, &look)
	viewed := strings.TrimSuffix(look.URL, "/") + strings.TrimPrefix(root, a.URL)
	status := fmt.Sprintf(`new Promise((done) => Object.assign(new Image(), { onload: () => done("shown"), onerror: () => done("refused"), src: %q }))`, viewed)
	p.Goto(look.URL + "workshop/film")
	if got := p.Text(status); got != "shown" {
		t.Errorf("in the read-only view, the poster is %s", got)
	}
	ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 0}, nil)
	p.Goto(viewed)
	p.WaitText("Your access has ended")

	cacheAnnsPoster()
	p.Goto(a.URL + "/logout")
	p.Submit()
	p.WaitText("You're signed out")
	for _, address := range []string{prefixed, root} {
		p.Goto(address)
		p.WaitText("Password")
	}
}

// The Film page downloads the newest video before anybody opens it, and the player uses that download.
func TestNewestVideoLoadsBeforeItIsOpened(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	for _, rgb := range []int{0xff0000, 0x0000ff} {
		ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(rgb, 64, 48, 24, "shot")}, nil)
	}
	allEnded(t, ann)
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/film", User: "user001", Password: ann.Pass, FrontendLabel: "prefetch"})
	e2e.Until(t, time.Minute, "both takes have a poster", func() bool {
		return p.Read(`String(document.querySelectorAll('.tile img[src*="poster="]').length)`) == "2"
	})
	p.Reload() // forgets the first frames that may have stood in for late posters
	const downloads = `[...new Set(performance.getEntriesByType("resource").filter((r) => r.initiatorType === "video" && r.name.includes("play=1")).map((r) => r.name))].join(" ")`
	var early string
	e2e.Until(t, time.Minute, "a video has loaded", func() bool {
		early = p.Read(downloads)
		return early != ""
	})
	p.Text(`document.querySelector(".tile button.picture").click(), ""`) // no pointer, which would start a download itself
	e2e.Until(t, time.Minute, "the video plays", func() bool {
		return p.Read(`String(document.querySelector(".stage video")?.readyState >= 2)`) == "true"
	})
	if played := p.Text(`document.querySelector(".stage video").src`); early != played {
		t.Errorf("the page downloaded %s, want only %s", early, played)
	}
}

// A <video> element and a download use one address, and one entry of the browser's cache, for different bytes.
func TestDownloadAfterPlaybackIsTheOriginal(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	original, err := os.ReadFile("../../../roles/gateway/internal/media/faststart/testdata/index-last.mp4")
	if err != nil {
		t.Fatal(err)
	}
	keepResult(t, ann, "", "clip.mp4", original)
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/film", User: "user001", Password: ann.Pass, FrontendLabel: "playback"})
	waitForTiles(p, 1)
	for range 2 {
		got := p.Text(`(async () => {
			const src = "../view?filename=clip.mp4", video = Object.assign(document.createElement("video"), { src, muted: true, preload: "auto" });
			await new Promise((done, fail) => Object.assign(video, { onloadeddata: done, onerror: () => fail(video.error.message) }));
			const digest = await crypto.subtle.digest("SHA-256", await (await fetch(src)).arrayBuffer());
			return [...new Uint8Array(digest)].map((b) => b.toString(16).padStart(2, "0")).join("");
		})()`)
		if want := fmt.Sprintf("%x", sha256.Sum256(original)); got != want {
			t.Errorf("the download has digest %s, want %s", got, want)
		}
		p.Reload()
	}
}
