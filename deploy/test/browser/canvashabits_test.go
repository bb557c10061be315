//go:build browser

package browser_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

const (
	queueSettings = "app.extensionManager.queueSettings"
	loadVideoNode = `{"version":0.4,"links":[],"nodes":[{"id":1,"type":"LoadVideo","pos":[100,150],"size":[300,200],"mode":0,"widgets_values":[]}]}`
)

// dropFile gives a loader a file of zeros.
func dropFile(p *browser.Page, node, name, kind string, size int) {
	p.Text(fmt.Sprintf(`(app.rootGraph ?? app.graph).getNodeById(%s).pasteFiles([new File([new Uint8Array(%d)], %q, { type: %q })]), ""`, node, size, name, kind))
}

func uploadedSize(c *e2e.Client, name string) int {
	_, _, body, _ := c.Do("GET", "/view?type=input&filename="+name, nil)
	return len(body)
}

func TestCanvasOnASharedDistantGPU(t *testing.T) {
	t.Parallel()
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			a := start(t, version)
			instruct(t, a, "queue", "quota", "user001", "--disk=50MB")
			link := slowlink.New(slowlink.Config{Up: 8e6})
			t.Cleanup(link.Close)
			address, err := link.Listen(strings.TrimPrefix(a.URL, "http://"))
			requireOK(t, err)
			c := a.Client("user001")
			p := browser.Open(t, browser.Options{URL: "http://" + address + "/user001/", User: c.User, Password: c.Pass, FrontendLabel: version, ReducedMotion: true})
			p.WaitAppReady()
			p.CloseDialogs()
			becomes(t, p, `String([...document.querySelectorAll('[aria-label="Login"]')].some((b) => b.checkVisibility()))`, "false")
			checkSlowUpload(t, p, c)
			checkAutoQueue(t, p, a, version)
			checkRunWithoutStorage(t, p, a)
		})
	}
}

func checkRunWithoutStorage(t *testing.T, p *browser.Page, a *e2e.Agent) {
	instruct(t, a, "queue", "quota", "user001", "--disk=1B")
	refusal := p.Text(`app.graphToPrompt().then((job) => app.api.queuePrompt(0, job)).then(() => "queued", (error) => error.response.error.details)`)
	if !strings.Contains(refusal, "no longer need in My files, or ask") {
		t.Errorf("Run is refused with %q", refusal)
	}
	inboxShows(t, p, "Not enough storage.", "Open My files")
}

// checkSlowUpload shortens the page's long timers while an upload starts.
func checkSlowUpload(t *testing.T, p *browser.Page, c *e2e.Client) {
	const size = 2_000_000
	p.LoadGraph(loadVideoNode)
	p.Text(`{
		const original = window.setTimeout;
		window.setTimeout = (run, delay, ...more) => original(run, delay >= 60000 ? 300 : delay, ...more);
		original(() => (window.setTimeout = original), 200);
		(app.rootGraph ?? app.graph).getNodeById(1).pasteFiles([new File([new Uint8Array(` + fmt.Sprint(size) + `)], "rushes.mp4", { type: "video/mp4" })]);
	} ""`)
	e2e.Until(t, 2*time.Minute, "the clip has arrived", func() bool { return uploadedSize(c, "rushes.mp4") == size })
	p.When(`!(app.rootGraph ?? app.graph).getNodeById(1).isUploading`)
	// A template's sample is uploaded with a signal that times out. Cancelling must still work.
	outcomes := p.Text(`Promise.all([AbortSignal.timeout(300), ((c) => (setTimeout(() => c.abort(), 300), c.signal))(new AbortController())].map((signal) => {
		const body = new FormData();
		body.set("image", new File([new Uint8Array(1e6)], "sample.mp4"));
		return app.api.fetchApi("/upload/image", { method: "POST", body, signal }).then(({ status }) => status, ({ name }) => name);
	})).then(String)`)
	if outcomes != "200,AbortError" {
		t.Errorf("an upload that timed out and one that was cancelled ended with %s", outcomes)
	}
	dropFile(p, "1", "feature.mp4", "video/mp4", 60_000_000)
	inboxShows(t, p, "feature.mp4 wasn't uploaded", "Not enough storage", "no longer need in My files", "Open My files")
	keep(p, "upload-refused")
	p.Click("^OK$")
}

func checkAutoQueue(t *testing.T, p *browser.Page, a *e2e.Agent, version string) {
	c, running, idle := a.Client("user001"), "instant-running", "instant-idle"
	if version == "1.37.11" {
		running, idle = "instant", "disabled"
	}
	runInstant := func(graph string) {
		p.LoadGraph(graph)
		p.WaitSettled()
		p.Text(fmt.Sprintf(`%s.mode = %q`, queueSettings, strings.Replace(running, "running", "idle", 1)))
		p.QueueByButton()
	}
	open := func() []openJob {
		var list struct{ Jobs []openJob }
		c.JSON(t, "GET", "/workshop/queue", nil, &list)
		return list.Jobs
	}
	stops := func(reason string) {
		t.Helper()
		inboxShows(t, p, "Automatic queueing stopped", reason)
		becomes(t, p, queueSettings+".mode", idle)
		e2e.Until(t, 2*time.Minute, "the queue is empty", func() bool { return len(open()) == 0 })
	}

	runInstant(slowGraph(0.1, 1, 3, "fixed"))
	stops("only repeating")
	keep(p, "auto-queue-repeat-"+version)
	var history map[string]any
	c.JSON(t, "GET", "/history", nil, &history)
	if text := p.Text(`document.querySelector("#inbox").textContent`); len(history) != 2 || strings.Contains(text, "random seed") {
		t.Errorf("a fixed seed ran %d jobs, and the inbox says %q", len(history), text)
	}

	runInstant(slowGraph(0.1, 1, 4, "randomize"))
	p.WaitFrame("execution_success", 5)
	p.Text(`{ const { now } = Date; Date.now = () => now() + 6 * 60000; } ""`)
	stops("wasn't used for 5 minutes")
	keep(p, "auto-queue-idle-"+version)

	// A classmate has the GPU, so the job is cancelled while it waits, which sends no event.
	a.Client("user002").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0xffffff, 16, 600, 1000)}, nil)
	p.Click("^Start again$")
	e2e.Until(t, 2*time.Minute, "a job is waiting", func() bool { return len(open()) == 1 })
	becomes(t, p, queueSettings+".mode", running)
	p.Text(`{ const { now } = Date; Date.now = () => now() + 60000; } ""`)
	instruct(t, a, "job", "cancel", open()[0].ID)
	stops("was cancelled")

	// What a program in the page queues still runs, however long the page has been idle.
	p.Text(`{ const { now } = Date; Date.now = () => now() + 6 * 60000; app.queuePrompt(0, 3); } ""`)
	e2e.Until(t, 2*time.Minute, "the batch is waiting", func() bool { return len(open()) == 3 })
}

// openThrough opens the canvas through a proxy, which forwards each request that the filter accepts.
func openThrough(t *testing.T, version string, filter func(*http.Request) bool) *browser.Page {
	a := start(t, version)
	target, err := url.Parse(a.URL)
	requireOK(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if filter(r) {
			forward.ServeHTTP(w, r)
		} else {
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	t.Cleanup(proxy.Close)
	c := a.Client("user001")
	return browser.Open(t, browser.Options{URL: proxy.URL + "/user001/", User: c.User, Password: c.Pass, FrontendLabel: version, ReducedMotion: true})
}

// pasteImage gives the Load Image node an image of this width.
func pasteImage(p *browser.Page, name string, width int) {
	p.Text(fmt.Sprintf(`new Promise((done) => Object.assign(document.createElement("canvas"), { width: %d }).toBlob((blob) =>
		done(void app.rootGraph.getNodeById(1).pasteFiles([new File([blob], %q, { type: "image/png" })])))).then(() => "")`, width, name))
}

const previewWidth = `String(app.rootGraph.getNodeById(1).imgs?.[0]?.naturalWidth)`

// The frontend tries twice, for eight seconds each. A photo takes longer while a class shares its connection.
func TestASlowPreviewStillAppears(t *testing.T) {
	t.Parallel()
	p := openThrough(t, usual, func(r *http.Request) bool {
		if r.URL.Query().Get("filename") == "photo.png" {
			select {
			case <-time.After(20 * time.Second):
			case <-r.Context().Done():
			}
		}
		return true
	})
	p.WaitAppReady()
	p.CloseDialogs()
	p.LoadGraph(strings.Replace(loadVideoNode, "LoadVideo", "LoadImage", 1))
	pasteImage(p, "photo.png", 24)
	p.When(previewWidth + ` === "24"`)
}

func TestASlowPreviewDoesNotReplaceANewerOne(t *testing.T) {
	t.Parallel()
	var requested atomic.Bool
	release := make(chan struct{})
	p := openThrough(t, usual, func(r *http.Request) bool {
		if r.URL.Query().Get("filename") == "old.png" {
			requested.Store(true)
			select {
			case <-release:
			case <-r.Context().Done():
			}
		}
		return true
	})
	p.WaitAppReady()
	p.CloseDialogs()
	p.LoadGraph(strings.Replace(loadVideoNode, "LoadVideo", "LoadImage", 1))
	pasteImage(p, "old.png", 24)
	e2e.Until(t, 2*time.Minute, "the first preview is loading", requested.Load)
	p.When(`!app.rootGraph.getNodeById(1).isUploading`)
	pasteImage(p, "new.png", 48)
	p.When(previewWidth + ` === "48"`)
	p.Text(`app.canvas.draw(true, true), performance.clearResourceTimings(), ""`)
	close(release)
	p.When(`performance.getEntriesByType("resource").some(({ name }) => name.includes("old.png"))`)
	p.WaitSettled()
	if got := p.Text(`app.canvas.draw(true, true), ` + previewWidth); got != "48" {
		t.Errorf("the preview is %s pixels wide, want the newer image's 48", got)
	}
}

// The frontend polls every second if its first socket fails, and each answer makes it reload the job lists.
func TestPollingEndsOnceTheSocketConnects(t *testing.T) {
	t.Parallel()
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			var polls atomic.Int64
			p := openThrough(t, version, func(r *http.Request) bool {
				if strings.HasSuffix(r.URL.Path, "/api/prompt") {
					polls.Add(1)
				}
				return !strings.HasSuffix(r.URL.Path, "/ws") || polls.Load() > 1
			})
			p.When(`window.app?.api.socket?.readyState === WebSocket.OPEN`)
			p.WaitAppReady()
			before := polls.Load()
			p.WaitSettled()
			if after := polls.Load(); after != before {
				t.Errorf("the page polled %d more times", after-before)
			}
		})
	}
}
