package hub_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

func TestStorageThatKeepsRefusingIsAskedLessOften(t *testing.T) {
	s := services(t)
	s.Storage = func(_, signature int64) int {
		if signature <= 4 {
			return http.StatusForbidden
		}
		return 0
	}
	synctest.Test(t, func(t *testing.T) {
		c, link := hub.New(nil), hub.Link{URL: s.URL + "/api/download/models/7", Near: true}.Via(hub.NewRoute())
		for i, wait := range []time.Duration{time.Minute, 2 * time.Minute, 4 * time.Minute} {
			for range 3 {
				if _, err := readRange(t, c, link, 7); !errors.Is(err, hub.Later(wait)) || s.Downloads.Load() != int64(2+i) {
					t.Fatalf("%#v after %d downloads; want a wait of %s", err, s.Downloads.Load(), wait)
				}
			}
			time.Sleep(wait)
		}
		if got, err := readRange(t, c, link, 7); got != "file 70" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestStorageThatIsDownKeepsItsAddress(t *testing.T) {
	s := services(t)
	s.Storage = func(int64, int64) int { return http.StatusBadGateway }
	c, link := hub.New(nil), hub.Link{URL: s.URL + "/api/download/models/7", Near: true}.Via(hub.NewRoute())
	for range 3 {
		if _, err := readRange(t, c, link, 7); !errors.Is(err, catalogue.NoAnswer) || s.Downloads.Load() != 1 {
			t.Fatalf("%v after %d downloads", err, s.Downloads.Load())
		}
	}
}

// readEachByte reads a file in ranges of one byte, all at once.
func readEachByte(t *testing.T, link, want string) {
	c, l := hub.New(nil), hub.Link{URL: link, Near: true}.Via(hub.NewRoute())
	var all sync.WaitGroup
	for i := range int64(len(want)) {
		all.Go(func() {
			body, whole, err := c.Range(t.Context(), l, int64(len(want)), i, i+1)
			if err != nil {
				t.Errorf("byte %d: %v", i, err)
				return
			}
			got, err := io.ReadAll(body)
			if err = errors.Join(err, body.Close()); err != nil || whole || string(got) != want[i:i+1] {
				t.Errorf("byte %d is %q, %v", i, got, err)
			}
		})
	}
	all.Wait()
}

func TestAddressSignedForOneRangeIsReplacedByOneForAll(t *testing.T) {
	s := services(t)
	s.SignsRanges = true
	if readEachByte(t, s.URL+"/org/one/resolve/refs/pr/3/grain%20v2.safetensors", "proposed"); s.Downloads.Load() != 2 {
		t.Errorf("the link was followed %d times", s.Downloads.Load())
	}
}

func TestAddressesThatWorkOnceAreRenewedForEachRange(t *testing.T) {
	s := services(t)
	var used sync.Map
	s.Storage = func(_, signature int64) int {
		if _, again := used.LoadOrStore(signature, true); again {
			return http.StatusForbidden
		}
		return 0
	}
	readEachByte(t, s.URL+"/api/download/models/7", "file 70")
}

func TestLinkThatStopsRedirectingStillServesRanges(t *testing.T) {
	var asked atomic.Int64
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch nth := asked.Add(1); {
		case nth == 1:
			http.Redirect(w, r, "/storage", http.StatusFound)
		case nth > 2 && r.URL.Path == "/storage":
			w.WriteHeader(http.StatusGone)
		default:
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader("abc"))
		}
	})
	readEachByte(t, at+"/a.gguf", "abc")
}

func TestRefusalOfTheHubBehindARedirectIsGated(t *testing.T) {
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/org/old/resolve/main/a.gguf" {
			http.Redirect(w, r, "/org/renamed/resolve/main/a.gguf", http.StatusTemporaryRedirect)
			return
		}
		w.WriteHeader(http.StatusForbidden)
	})
	if _, err := readRange(t, hub.New(nil), hub.Link{URL: at + "/org/old/resolve/main/a.gguf", Near: true}, 7); !errors.Is(err, catalogue.Gated) {
		t.Error(err)
	}
}

func TestRememberedAddressIsGuardedToo(t *testing.T) {
	inside := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a private address was reached") })
	at := serve(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, inside, http.StatusFound) })
	c, link := hub.New(nil), hub.Link{URL: at, Near: true}.Via(hub.NewRoute())
	for range 2 {
		if _, err := readRange(t, c, link, 7); !errors.Is(err, catalogue.Inward) {
			t.Error(err)
		}
	}
}

func TestStatedWaitsAreHonoured(t *testing.T) {
	for _, c := range []struct {
		status int
		header http.Header
		wait   time.Duration
		holds  bool // other files wait too
	}{
		{429, http.Header{"Ratelimit": {`"resolvers";r=0;t=280`}}, 280 * time.Second, true},
		{429, http.Header{"Ratelimit": {`"day";r=10;t=3000, "burst";r=0;t=5`}}, 5 * time.Second, true},
		{429, http.Header{"Ratelimit": {`"api";r=0;t=99999999999999999999`}}, time.Hour, true},
		{429, http.Header{"Retry-After": {"90"}, "Ratelimit": {`"api";r=0;t=5`}}, 90 * time.Second, true},
		{503, http.Header{"Retry-After": {"Sat, 01 Jan 2000 00:02:00 GMT"}}, 121 * time.Second, true},
		{429, http.Header{"Retry-After": {"-1"}}, time.Minute, false},
		{403, http.Header{"X-Error-Code": {"EgressLimitReached"}}, time.Hour, false},
	} {
		var asked atomic.Int64
		at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			asked.Add(1)
			for key, values := range c.header {
				w.Header()[key] = values
			}
			w.Header().Set("Connection", "close") // an idle connection would stop virtual time
			w.WriteHeader(c.status)
		})
		synctest.Test(t, func(t *testing.T) {
			client := hub.New(nil)
			requests := func(file string) int64 {
				before := asked.Load()
				_, _ = readRange(t, client, hub.Link{URL: at + file, Near: true}, 7)
				return asked.Load() - before
			}
			if _, err := readRange(t, client, hub.Link{URL: at + "/a", Near: true}, 7); !errors.Is(err, hub.Later(c.wait)) {
				t.Errorf("%v: %#v; want a wait of %s", c.header, err, c.wait)
			}
			time.Sleep(c.wait - time.Second)
			early := requests("/b")
			time.Sleep(time.Second)
			if late := requests("/b"); (early == 0) != c.holds || late != 1 {
				t.Errorf("%v: %d requests during the wait, %d after it", c.header, early, late)
			}
		})
	}
}
