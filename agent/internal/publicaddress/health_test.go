package publicaddress

import (
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"
)

// startDNS answers every question on loopback, with a code and any IPv4 address.
func startDNS(t *testing.T, code int, address string) string {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, request *dns.Msg) {
		reply := new(dns.Msg).SetRcode(request, code)
		reply.RecursionAvailable = true
		if q := request.Question[0]; q.Qtype == dns.TypeA && address != "" {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(address)}}
		}
		_ = w.WriteMsg(reply) // The lookup then fails.
	})}
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.ActivateAndServe() }) // Closing conn ends it.
	t.Cleanup(func() { _ = conn.Close(); wg.Wait() })
	return conn.LocalAddr().String()
}

func TestSpareAddressIsResolvedPublicly(t *testing.T) {
	funnel := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer funnel.Close()
	target := Target{URL: strings.Replace(funnel.URL, "127.0.0.1", "example.com", 1), Roots: x509.NewCertPool()}
	target.Roots.AddCert(funnel.Certificate())
	magic, published := startDNS(t, dns.RcodeSuccess, "100.64.0.9"), startDNS(t, dns.RcodeSuccess, "127.0.0.1")
	unpublished, broken := startDNS(t, dns.RcodeNameError, ""), startDNS(t, dns.RcodeServerFailure, "")
	for name, c := range map[string]struct {
		local          string
		public         []string
		private, works bool
	}{
		"without MagicDNS": {published, []string{broken}, false, true},
		"published":        {magic, []string{broken, published}, false, true},
		"not published":    {magic, []string{unpublished}, false, false},
		"no public DNS":    {magic, []string{broken}, true, false},
	} {
		if private, err := target.CheckHealth(t.Context(), resolverAt(c.local), c.public); private != c.private || (err == nil) != c.works {
			t.Errorf("%s: got private %t, %v", name, private, err)
		}
	}
}
