//go:build real

package browser_test

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// pause is the time between two actions: the page finishes loading, and its connections stay open but fall back to slow start.
const pause = 3 * time.Second

// laptop is a signed-in browser with an empty cache, alone on the classroom's link.
type laptop struct {
	*browser.Page
	b         *testing.B
	site      *site
	user      string
	origin    string // the site's address across the link
	home      string // where signing in leads
	link      *slowlink.Link
	recorder  browser.Recorder
	measuring atomic.Bool
}

// across returns a new link to the site, and the site's origin at the classroom's end.
func (s *site) across(b *testing.B, config slowlink.Config) (*slowlink.Link, string) {
	if *classroomPackets {
		return s.acrossPackets(b, config)
	}
	link := slowlink.New(config)
	b.Cleanup(link.Close)
	addr, err := link.Listen(strings.TrimPrefix(s.origin, "https://"))
	check(b, err)
	return link, "https://" + addr
}

// acrossPackets is across with the kernel's TCP. The returned link adds no delay of its own, and only counts.
func (s *site) acrossPackets(b *testing.B, config slowlink.Config) (*slowlink.Link, string) {
	packets, err := slowlink.NewPacketLink(config)
	check(b, err)
	b.Cleanup(func() { check(b, packets.Close()) })
	counter := slowlink.New(slowlink.Config{})
	b.Cleanup(counter.Close)
	server := netip.MustParseAddrPort(strings.TrimPrefix(s.origin, "https://"))
	addr, err := counter.ListenFor(func() (net.Conn, error) { return packets.Dial(server.Port()) })
	check(b, err)
	return counter, "https://" + addr
}

func (c *classroom) newLaptop(b *testing.B, s *site, user string) *laptop {
	l := &laptop{b: b, site: s, user: user}
	if *classroomLockstep {
		l.link, l.origin = s.across(b, slowlink.Config{Lockstep: true})
		stepWhenIdle(b, l.link, &l.measuring)
	} else {
		l.link, l.origin = s.across(b, cmp.Or(c.link, slowlink.Classroom))
	}
	l.Page = browser.Open(b, browser.Options{
		URL: "about:blank", FrontendLabel: "classroom " + s.name, Recorder: &l.recorder,
		Browser: browser.NewDiskBrowser(b, c.certificate.Certificate),
	})
	l.Screen(1440, 900, false)
	l.DisableAnimations()
	if s != c.peer {
		var cookies []*http.Cookie
		cookies, l.home = s.signIn(b, user)
		l.SetCookies(l.origin, cookies)
	}
	return l
}

// visit measures loading a page until it is ready.
func (l *laptop) visit(name, path, ready string) load {
	return l.measure(name, func() { l.StartLoading(l.origin + path) }, ready)
}

// visitTwice measures a page with an empty cache, and again with what the first visit left in the cache.
func (l *laptop) visitTwice(name, path, ready string) (cold, warm load) {
	cold = l.visit(name+"-cold", path, ready)
	l.WaitQuiet()
	time.Sleep(pause)
	if l.user == adminUser { // only a reload keeps the dashboard signed in
		warm = l.measure(name+"-warm", func() { l.Text(`window.replaced = true, location.reload(), ""`) }, "!window.replaced && "+ready)
	} else {
		l.Goto("about:blank")
		warm = l.visit(name+"-warm", path, ready)
	}
	keep(l.Page, "classroom-"+name+"-"+l.site.name)

	offered := cold.requests[0].Header.Get("Accept-Encoding")
	if !strings.Contains(offered, "br") || !strings.Contains(offered, "zstd") {
		l.b.Fatalf("this Chromium offers only %q, unlike a participant's browser", offered)
	}
	if !slices.ContainsFunc(warm.requests, func(e browser.Exchange) bool { return e.Cached || e.Source() == "revalidated" }) {
		l.b.Fatal("the second visit did not use the browser's cache")
	}
	return cold, warm
}

// measure times an action until a JavaScript condition is true.
func (l *laptop) measure(name string, action func(), ready string) load {
	l.measuring.Store(true)
	defer l.measuring.Store(false)
	l.link.Reset()
	began := time.Now()
	action()
	return l.record(name, began, l.When(ready))
}

// record returns the load between two times, and saves its waterfall.
func (l *laptop) record(name string, began, ended time.Time) load {
	result := load{took: ended.Sub(began), roundTrips: l.link.RoundTripsAt(ended), bytes: l.link.Stats().Down, requests: l.recorder.Between(began, ended)}
	if dir := *classroomWaterfalls; dir != "" {
		chain := result.requests.CriticalChain(ended)
		text := fmt.Sprintf("%s\n\nCritical chain (%d requests; times in ms):\n%s\nAll requests:\n%s",
			loads{result}.figures(""), len(chain), chain.Table(began), result.requests.Table(began))
		check(l.b, os.MkdirAll(dir, 0o750))
		check(l.b, os.WriteFile(filepath.Join(dir, name+"-"+l.site.name+".txt"), []byte(text), 0o600))
	}
	return result
}
