package gateway_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/gateway"
)

func overSpareAddress(t testing.TB) bool { return strings.Contains(t.Name(), "OnTheSpareAddress") }

// takenOver is a standby that serves the class, unless handedBack is set.
type takenOver struct{ handedBack *atomic.Bool }

func (s takenOver) Serving() bool      { return s.handedBack == nil || !s.handedBack.Load() }
func (takenOver) UsualAddress() string { return "https://class.example" }

func startSpareProxy(t testing.TB, target string, standby takenOver) (addr string) {
	server := httptest.NewUnstartedServer(gateway.NewSpareProxy(target, standby))
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.Listener.Addr().String()
}

func TestIsolationOnTheSpareAddress(t *testing.T) {
	if race.Enabled || os.Getenv("COMFYUME_TEST_SLOW") == "" {
		t.Skip("slowly repeats other tests; the http2 stage of `make test-all` runs it, as does COMFYUME_TEST_SLOW=1")
	}
	runEach(t, isolationTests()...)
}

func TestSpareProxyReplacesForwardedHeadersAndEndsStreamsAfterAHandBack(t *testing.T) {
	t.Parallel()
	behind := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Seen", strings.Join([]string{r.Host, r.RequestURI, r.Header.Get("X-Forwarded-For"), r.Header.Get("X-Forwarded-Proto"), r.Header.Get("X-Forwarded-Host")}, " "))
		if err := http.NewResponseController(w).Flush(); err != nil {
			t.Error(err)
		}
		<-r.Context().Done()
	}))
	t.Cleanup(behind.Close)
	standby := takenOver{new(atomic.Bool)}
	addr := startSpareProxy(t, behind.Listener.Addr().String(), standby)
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+"/a%2Fb?c=d;e", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header = http.Header{"X-Forwarded-For": {"192.0.2.1"}, "X-Forwarded-Proto": {"http"}, "X-Forwarded-Host": {"other.example"}}
	resp, err := newHTTP2Transport(t).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if got, want := resp.Header.Get("Seen"), addr+" /a%2Fb?c=d;e 127.0.0.1 https "+addr; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	standby.handedBack.Store(true)
	if _, err := io.ReadAll(resp.Body); err == nil || ctx.Err() != nil {
		t.Errorf("the stream was not cut: %v", err)
	}
}
