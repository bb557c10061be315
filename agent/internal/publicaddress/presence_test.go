package publicaddress_test

import (
	"crypto/ed25519"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/publicaddress"
)

func TestPresence(t *testing.T) {
	member := publicaddress.Member{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	for name, c := range map[string]struct {
		verdict       string
		probe, health int // 0 closes the port
		want          publicaddress.Presence
	}{
		"serving":                  {"accepted", 200, 200, publicaddress.Serving},
		"a gateway with no leader": {"accepted", 200, 503, publicaddress.Unknown},
		"a fresh installation":     {"refused", 404, 200, publicaddress.Unknown},
		"a Wi-Fi sign-in page":     {"", 200, 200, publicaddress.Unknown},
		"only the proxy":           {"", 502, 502, publicaddress.Absent},
		"a closed port":            {"", 0, 0, publicaddress.Absent},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/healthz" {
				w.WriteHeader(c.health)
				return
			}
			w.Header().Set("Comfyume-Probe", c.verdict)
			w.WriteHeader(c.probe)
		}))
		t.Cleanup(server.Close)
		if c.probe == 0 {
			server.Close()
		}
		if got, detail := member.Check(t.Context(), server.URL); got != c.want {
			t.Errorf("%s: got %d (%s), want %d", name, got, detail, c.want)
		}
	}
}
