package notify

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
)

func TestProbeSendsNoRequestToAWebhook(t *testing.T) {
	n := &Notifier{cfg: &config.Config{}}
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("received %s %s", r.Method, r.URL) })
	working, untrusted := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer working.Close()
	defer untrusted.Close()
	if _, err := n.probeForm(t.Context(), connections.Values{"method": "webhook", "webhook": working.URL}); err != nil {
		t.Error(err)
	}
	result, err := n.probeForm(t.Context(), connections.Values{"method": "ntfy", "topic": untrusted.URL + "/topic"})
	if err == nil || strings.Contains(err.Error(), "x509") || !strings.Contains(result.Detail, "x509") {
		t.Errorf("with an untrusted certificate: %+v, %v", result, err)
	}
}

func TestProbeSignsInButSendsNoEmail(t *testing.T) {
	n := &Notifier{cfg: &config.Config{}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	form := connections.Values{"method": "email", "server": listener.Addr().String(), "password": "secret", "from": "a@example.org", "to": "b@example.org"}
	for _, refuse := range []string{"", "AUTH"} {
		var seen mailSession
		var serving sync.WaitGroup
		serving.Go(func() {
			if conn, err := listener.Accept(); err == nil {
				mailServer{mechanisms: "PLAIN", refuse: refuse, reason: "535 5.7.8 Authentication credentials invalid"}.serve(conn, nil, &seen)
			}
		})
		result, err := n.probeForm(t.Context(), form)
		serving.Wait()
		if ok := refuse == ""; (err == nil) != ok || result.Rejected == ok || (seen.login != "") != ok || seen.recipients != nil {
			t.Errorf("refusing %q: %+v, %v; the server saw %+v", refuse, result, err, seen)
		}
	}
}
