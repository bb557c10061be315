//go:build e2e

package e2e_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// fewDescriptors runs the agent where a process may have n files and connections.
func fewDescriptors(n string) []string {
	return []string{"sh", "-c", "ulimit -n " + n + "; exec \"$@\"", "sh"}
}

// hold opens connections that say no more than word, and keeps them until the test
// is over. It returns how many there were. Without a protocol, they do not start TLS.
func hold(t *testing.T, addr, protocol, word string, n int) (opened int) {
	t.Helper()
	for range n {
		c, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(t.Context(), "tcp", addr)
		if err != nil {
			return opened
		}
		t.Cleanup(func() { _ = c.Close() })
		var w io.Writer = c
		if protocol != "" {
			w = tls.Client(c, &tls.Config{RootCAs: trustedRoots, ServerName: "127.0.0.1", NextProtos: []string{protocol}, CurvePreferences: []tls.CurveID{tls.X25519}})
		}
		_, _ = io.WriteString(w, word)
		opened++
	}
	return opened
}

// TestConnectionsThatSayNothing opens more connections than the agent may have
// descriptors, at its gateway and at its site, silent and half-said ones. People work
// on, new ones come in, and the agent stays.
func TestConnectionsThatSayNothing(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{Wrap: fewDescriptors("600"), Args: newAuthority(t).issue(2, 60), TLS: true})
	newcomers := func() []*http.Client {
		clients := bothProtocols(t, 1)
		return clients[:]
	}
	survivesSilence(t, a, newcomers, []silence{
		{"", ""},
		{"http/1.1", halfHeaders},
		{"http/1.1", halfBody},
		{"h2", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"}, // the preface and empty settings
	})
}

// TestConnectionsThatSayNothingOverPlainHTTP covers a gateway behind a proxy.
func TestConnectionsThatSayNothingOverPlainHTTP(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{Wrap: fewDescriptors("600")})
	newcomers := func() []*http.Client { return []*http.Client{{Transport: &http.Transport{}}} }
	survivesSilence(t, a, newcomers, []silence{{"", ""}, {"", halfHeaders}, {"", halfBody}})
}

// silence is what a connection sends before it stops. See hold.
type silence struct{ protocol, word string }

const (
	halfHeaders = "GET / HTTP/1.1\r\nHost: half"
	halfBody    = "POST /login HTTP/1.1\r\nHost: x\r\nContent-Length: 900\r\n\r\nname="
)

func survivesSilence(t *testing.T, a *e2e.Agent, newcomers func() []*http.Client, silences []silence) {
	t.Helper()
	_, door, _ := strings.Cut(a.URL, "://")
	ann := a.Client("user001")
	ws := ann.Socket(t, "page")
	if _, err := ws.Next(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	for _, silent := range silences {
		if n := hold(t, door, silent.protocol, silent.word, 700); n < 600 {
			t.Fatalf("the door took %d connections", n)
		}
		ann.JSON(t, "GET", "/api/settings", nil, nil)
		for _, fresh := range newcomers() {
			fresh.Timeout = 10 * time.Second
			resp, err := fresh.Get(a.URL + "/healthz")
			if got := statusOf(t, resp, err); got != http.StatusOK {
				t.Errorf("/healthz: %d", got)
			}
		}
	}
	site, err := os.ReadFile(filepath.Join(a.StateDir, "site"))
	if err != nil {
		t.Fatal(err)
	}
	hold(t, strings.TrimSpace(string(site)), "", "", 700)
	if out, err := cli(t, a, "status"); err != nil {
		t.Errorf("status beside 700 silent connections to the site: %v\n%s", err, out)
	}
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(1, 16, "still here"), "client_id": "page"}, nil)
	for {
		m, err := ws.Next(30 * time.Second)
		if err != nil {
			t.Fatalf("the page that was open before all this: %v", err)
		}
		if m.Type == "execution_success" {
			return
		}
	}
}

// TestSignInUnderAFlood: five hundred addresses guess the instructor's password as
// fast as they can. The right password from a new address is accepted twenty times of twenty,
// for a participant as well, without queueing behind the guesses: at most 50 of them, about three
// seconds of hashing, are checked meanwhile. Guesses and sign-ins use both protocols.
func TestSignInUnderAFlood(t *testing.T) {
	const addresses, logins, guessesAhead = 500, 20, 50
	a := e2e.Start(t, e2e.Options{Args: newAuthority(t).issue(2, 60), TLS: true})
	clients := bothProtocols(t, addresses+logins)
	login := func(ctx context.Context, client *http.Client, name, password, from string) (int, error) {
		form := url.Values{"name": {name}, "password": {password}}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.URL+"/login", strings.NewReader(form.Encode()))
		if err != nil {
			return 0, err
		}
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.Header.Set("X-Forwarded-For", from) // as a proxy on this machine says
		resp, err := client.Do(req)
		if err != nil {
			return 0, err
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		return resp.StatusCode, resp.Body.Close()
	}
	flood, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	var looked, refused, haveGuessed atomic.Int64
	for i := range addresses {
		all.Go(func() {
			answered := sync.OnceFunc(func() { haveGuessed.Add(1) })
			for n := 0; flood.Err() == nil; n++ {
				switch code, _ := login(flood, clients[i%2], "admin", fmt.Sprint("guess ", i, n), fmt.Sprintf("10.%d.%d.7", i/200, i%200)); code {
				case http.StatusUnauthorized:
					looked.Add(1)
					answered()
				case http.StatusTooManyRequests:
					refused.Add(1)
					answered()
				}
			}
		})
	}
	// An address's first guess looks the same as the owner's, and goes ahead of it if it arrives later.
	e2e.Until(t, 2*time.Minute, "each address has guessed", func() bool { return haveGuessed.Load() == addresses })
	begin := time.Now()
	var slowest time.Duration
	in := 0
	for i := range logins {
		name, password := "admin", "secret-admin"
		if i%4 == 3 {
			name, password = "user001", a.Client("user001").Pass
		}
		at, before := time.Now(), looked.Load()
		code, err := login(t.Context(), clients[i/4%2], name, password, fmt.Sprint("198.18.78.", i))
		slowest = max(slowest, time.Since(at))
		if ahead := looked.Load() - before; err == nil && code == http.StatusSeeOther && ahead <= guessesAhead {
			in++
		} else {
			t.Errorf("sign-in %d as %s: %d, %v after %d guesses", i, name, code, err, ahead)
		}
	}
	lasted := time.Since(begin)
	stop()
	all.Wait()
	fmt.Printf("signin_flood addresses=%d in=%d/%d slowest_ms=%.0f guesses_looked_at=%d guesses_refused=%d seconds=%.0f\n",
		addresses, in, logins, ms(slowest), looked.Load(), refused.Load(), lasted.Seconds())
}
