package local

import (
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/ahelme/comfyume/agent/sitename"
)

// guard refuses what a page of another site asks, as a real ComfyUI does, and what comes
// under a name that somebody else can lead here.
type guard struct{ names sitename.Names }

func newGuard() guard {
	machine, _ := os.Hostname() // without one, addresses in figures do
	// What programs in containers call this machine is nobody's to register.
	return guard{sitename.Names{Machine: machine, More: []string{"host.docker.internal", "host.containers.internal"}}}
}

func (g guard) lets(r *http.Request) bool {
	if g.names.Check("", r.Host) != nil || r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		return false
	}
	from := r.Header.Get("Origin")
	if from == "" {
		return true
	}
	origin, err := url.Parse(from)
	if err != nil || origin.Host == "" {
		return false
	}
	here := url.URL{Host: r.Host}
	if origin.Port() == "" || here.Port() == "" { // some programs leave it out
		return strings.EqualFold(origin.Hostname(), here.Hostname())
	}
	return strings.EqualFold(origin.Host, r.Host)
}
