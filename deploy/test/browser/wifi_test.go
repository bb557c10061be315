//go:build browser

package browser_test

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// wifi is an unreliable link between a browser and an agent.
type wifi struct {
	URL  string
	link *slowlink.Link

	mu    sync.Mutex
	down  bool
	conns []net.Conn
	next  map[string]bool         // endings of routes whose next reply is lost
	loses func(route string) bool // optional; decides for the other POST requests
	posts []string                // the routes that reached the agent
	lost  int

	leaderless atomic.Bool  // POST requests get status 503
	stalled    atomic.Value // the name of a video that never arrives
}

func newWiFi(t *testing.T, a *e2e.Agent, config slowlink.Config) *wifi {
	w := &wifi{next: map[string]bool{}}
	target, err := url.Parse(a.URL)
	requireOK(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if query := r.URL.Query(); query.Has("play") && query.Get("filename") == w.stalled.Load() {
			<-r.Context().Done()
			return
		}
		if r.Method == http.MethodPost && w.leaderless.Load() {
			http.Error(out, `{"error": {"message": "There is no leader."}}`, http.StatusServiceUnavailable)
			return
		}
		if r.Method != http.MethodPost || !w.losesReply(r.URL.Path) {
			forward.ServeHTTP(out, r)
			return
		}
		forward.ServeHTTP(httptest.NewRecorder(), r)
		out.Header().Set("Content-Length", "2") // The body never comes. Without any reply, Chromium might resend by itself.
	}))
	t.Cleanup(server.Close)
	link := slowlink.New(config)
	t.Cleanup(link.Close)
	address, err := link.ListenFor(func() (net.Conn, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.down {
			return nil, net.ErrClosed
		}
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		if err == nil {
			w.conns = append(w.conns, conn)
		}
		return conn, err
	})
	requireOK(t, err)
	w.URL, w.link = "http://"+address, link
	return w
}

func (w *wifi) losesReply(path string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, route, _ := strings.Cut(path, "/workshop/")
	w.posts = append(w.posts, route)
	lose := w.loses != nil && w.loses(route)
	for ending := range w.next {
		if strings.HasSuffix(path, ending) {
			delete(w.next, ending)
			lose = true
		}
	}
	if lose {
		w.lost++
	}
	return lose
}

func (w *wifi) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *wifi) loseNextReply(routes ...string) {
	for _, route := range routes {
		w.locked(func() { w.next["/"+route] = true })
	}
}

// sent counts the POST requests to a route that reached the agent.
func (w *wifi) sent(route string) (n int) {
	w.locked(func() { n = strings.Count(" "+strings.Join(w.posts, "  ")+" ", " "+route+" ") })
	return n
}

const offlineNotice = `/Connection lost|isn't responding/.test(document.querySelector("#inbox").textContent)`

// disconnect closes all connections, and waits for the page's notice.
func (w *wifi) disconnect(p *browser.Page) {
	w.locked(func() {
		for _, conn := range w.conns {
			_ = conn.Close() // It may be closed already.
		}
		w.down, w.conns = true, nil
	})
	p.When(offlineNotice)
}

func (w *wifi) connect() { w.locked(func() { w.down = false }) }

// dropout does something while the link is down, and waits until the page has recovered.
func (w *wifi) dropout(p *browser.Page, during func()) {
	w.disconnect(p)
	during()
	w.connect()
	waitUntilSaved(p)
}

const asksBeforeLeaving = `!dispatchEvent(new Event("beforeunload", { cancelable: true }))`

func waitUntilSaved(p *browser.Page) { p.When("!" + asksBeforeLeaving + " && !" + offlineNotice) }
