// Package sitename says which names the sites of a node answer to. Browsers keep
// sites apart by name, and whoever owns a name leads it where they want: a page
// of evil.example whose name leads to this machine a moment later (DNS
// rebinding) could ask here whatever the person may who looks at it. It promises
// that no such name is answered, and says which one to use. It refuses no
// address in figures: nobody can lead that elsewhere, and behind a router or in a
// container it is another than the one that the connection came in on.
package sitename

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Names are those of one site. The zero value answers to addresses in figures
// and to localhost.
type Names struct {
	Domain  func() string // the web address's, as the settings have it now. Nil: none
	More    []string      // that somebody has added with --web-names
	Machine string        // as the machine calls itself; with .local it counts as well
	Tailnet string        // the node's whole name in the tailnet
	// Covers reports whether the certificate is for a name. Nil: there is none.
	Covers func(name string) bool
}

// Check refuses a request by the names that it gives: its Host, and what a proxy
// says in X-Forwarded-Host. All of them must be the site's own, for a page can
// make up the second one but not the first. A request without one is no
// browser's. open is an address under which the site can be reached, for the
// sentence.
func (n Names) Check(open string, hosts ...string) error {
	for _, given := range hosts {
		for host := range strings.SplitSeq(given, ",") {
			if host = bare(host); host != "" && !n.own(host) {
				return refusal(open, host)
			}
		}
	}
	return nil
}

func (n Names) own(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	machine := strings.ToLower(n.Machine)
	if n.Domain != nil && host == strings.ToLower(n.Domain()) {
		return true
	}
	switch host {
	case "localhost", strings.ToLower(n.Tailnet):
		return true
	case machine, machine + ".local":
		return machine != ""
	}
	if short, _, _ := strings.Cut(strings.ToLower(n.Tailnet), "."); host == short {
		return true
	}
	return slices.ContainsFunc(n.More, func(m string) bool { return strings.EqualFold(m, host) }) || n.Covers != nil && n.Covers(host)
}

// bare is a host in small letters, without its port, its brackets and the dot at
// its end.
func bare(host string) string {
	host = strings.ToLower(strings.TrimSpace(host))
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return strings.TrimSuffix(strings.Trim(host, "[]"), ".")
}

// Valid reports whether a text can be the name of a host.
func Valid(name string) bool { return len(name) < 254 && hostName.MatchString(name) }

var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*$`)

// refusal repeats a name only if it is one: the sentence stands on a page, and
// the setting in it shall work as it stands there.
func refusal(home, host string) error {
	instead := "Use the machine's IP address instead"
	if home != "" {
		instead = "Open " + home
	}
	if !Valid(host) {
		return cluster.Errorf(cluster.Forbidden, "The workshop is not available at this hostname. %s.", instead)
	}
	return cluster.Errorf(cluster.Forbidden, "The workshop is not available at %s. %s, or add --web-names=%s to the agent's settings to allow this hostname.", host, instead, host)
}
