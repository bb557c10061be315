package agent

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/autocert"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// endpoint is the gateway's public port.
type endpoint struct {
	*networkStage
	listener    net.Listener
	certificate *certificate.File // nil for plain HTTP
	autocert    *autocert.Manager // nil without automatic certificates
}

// openEndpoint listens where browsers come in: over TLS if there is a certificate.
func (a *clusterStage) openEndpoint() error {
	cert, manager, err := a.startCertificate()
	if err != nil {
		return err
	}
	connections := listener.ForGateway()
	connections.BBR = !a.cfg.DisableBBR
	var ln net.Listener
	if a.cfg.GatewayListener != nil {
		ln = listener.New(a.cfg.GatewayListener, connections)
	} else if ln, err = listener.Open(a.cfg.Logger, "gateway-listen", a.cfg.GatewayListen, connections); err != nil {
		return err
	}
	if manager != nil {
		ln = manager.Listen(ln)
	} else if cert != nil {
		ln = cert.Listen(ln)
	}
	a.stack.Push("gateway listener", func(context.Context) error { return closed(ln.Close()) })
	e := &endpoint{networkStage: a.networkStage, listener: ln, certificate: cert, autocert: manager}
	a.roles.endpoint.Store(e)
	if cert != nil {
		return e.openRedirect()
	}
	if ap, err := netip.ParseAddrPort(ln.Addr().String()); err == nil && !ap.Addr().IsLoopback() {
		a.log.Warn("the gateway is reachable from other machines over plain HTTP, so passwords can be intercepted; set --tls-cert and --tls-key, or put a TLS proxy in front of it", "door", ap)
	}
	return nil
}

// startCertificate keeps the gateway's certificate up to date, if it has one.
func (a *clusterStage) startCertificate() (cert *certificate.File, _ *autocert.Manager, err error) {
	cfg := certificate.Config{Cert: a.cfg.TLSCert, Key: a.cfg.TLSKey, DisableHTTP2: a.cfg.DisableHTTP2, Host: a.options.Domain, TimeZone: a.options.TimeZone, Logger: a.cfg.Logger}
	if a.cfg.AutoCertificate() {
		return a.startAutoCertificate(cfg)
	}
	if a.cfg.TLSCert != "" {
		if cert, err = certificate.Load(cfg); err == nil {
			a.stack.Run("certificate", cert.Run)
		}
	}
	return cert, nil, err
}

// checkHosts refuses names that are not the gateway's own.
func (a *endpoint) checkHosts(hosts ...string) error {
	names, home := a.names, ""
	if a.certificate != nil {
		names.Covers = a.certificate.Covers
	}
	if a.options.Domain() != "" || a.certificate != nil && a.certificate.Host() != "" {
		home = a.webAddress() + "/"
	}
	return names.Check(home, hosts...)
}

// openRedirect sends those who come over plain HTTP to the gateway.
func (a *endpoint) openRedirect() error {
	addr := a.cfg.RedirectListen
	if addr == config.RedirectOff || addr == "" && a.gatewayPort() != "443" {
		return nil
	}
	given := addr != ""
	if !given {
		addr = config.DefaultRedirect
	}
	r := &redirect{
		listen: func() (*listener.Listener, error) {
			return listener.Open(a.cfg.Logger, "redirect-listen", addr, listener.Usual())
		},
		renewing: func() bool { return strings.HasSuffix(addr, ":80") && certificate.Renewing(certificate.RenewalMarker) },
		handler:  http.HandlerFunc(a.sendOn), poll: redirectPoll, log: a.log,
	}
	ln, err := r.listen()
	switch {
	case err == nil, r.renewing():
	case given:
		return err
	default:
		a.log.Warn("the HTTP to HTTPS redirect is unavailable; visitors may need to type https:// before the workshop's address", "err", err)
		return nil
	}
	a.stack.Run("redirect", func(ctx context.Context) error { return r.run(ctx, ln) })
	return nil
}

// sendOn names the same place at the gateway. The host is one that the certificate
// is for, whatever the request says.
func (a *endpoint) sendOn(w http.ResponseWriter, r *http.Request) {
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	if !a.certificate.Covers(host) {
		host = a.certificate.Host()
	}
	if host == "" {
		http.Error(w, "Open this workshop with the https:// address printed on your card.", http.StatusMisdirectedRequest)
		return
	}
	where := r.RequestURI
	if !strings.HasPrefix(where, "/") {
		where = "/"
	}
	w.Header().Set("Location", "https://"+withPort(host, a.gatewayPort())+where)
	w.WriteHeader(http.StatusPermanentRedirect)
}

func (a *endpoint) gatewayPort() string {
	_, port, err := net.SplitHostPort(a.listener.Addr().String())
	if err != nil {
		return ""
	}
	return port
}

func withPort(host, port string) string {
	if port == "443" || port == "" {
		return host
	}
	return net.JoinHostPort(host, port)
}

// webAddress is how this node's door is reached, without a slash at the end; ""
// without one. A gateway without a certificate that has a name stands behind a
// proxy that has one.
func (a *endpoint) webAddress() string {
	switch {
	case a == nil:
		return ""
	case a.certificate != nil:
		if host := a.certificate.Host(); host != "" {
			return "https://" + withPort(host, a.gatewayPort())
		}
		return "https://" + reachable(a.listener.Addr())
	case a.options.Domain() != "" && !a.cfg.Dev:
		return "https://" + a.options.Domain()
	}
	return "http://" + reachable(a.listener.Addr())
}

// validUntil is when browsers stop to trust this node's door, 0 without a certificate.
func (a *endpoint) validUntil() int64 {
	if a.certificate == nil {
		return 0
	}
	return a.certificate.Leaf().NotAfter.UnixMilli()
}

// publicAddress is where participants reach this node's gateway now, or "".
func (a *clusterStage) publicAddress() string {
	switch {
	case !a.cfg.Standby():
		return a.roles.endpoint.Load().webAddress()
	case a.node.StandingBy(a.self.ID):
		return ""
	}
	return a.node.SpareAddress()
}

// anyWebAddress is the address for new links and setup scripts.
func (a *clusterStage) anyWebAddress() (string, error) {
	if a.node.TakenOver() {
		if spare := a.node.SpareAddress(); spare != "" {
			return spare, nil
		}
		if a.cfg.Standby() && !slices.ContainsFunc(a.node.Gateways(), a.node.Here) {
			return "", cluster.Errorf(cluster.Conflict, "The standby has no public address. Turn on its spare address under Setup > Machines, or replace the server.")
		}
	}
	if url := a.publicAddress(); url != "" {
		return url, nil
	}
	if name := a.options.Domain(); name != "" && !a.cfg.Standby() {
		return "https://" + name, nil
	}
	if url := a.node.UsualAddress(); url != "" {
		return url, nil
	}
	return "", cluster.Errorf(cluster.Unavailable, "cannot create the link because no gateway is online; start a server with the gateway role, or set the workshop's address with --domain")
}

// renewWithin is how long before its end a certificate should have been renewed.
const renewWithin = 14 * 24 * time.Hour

// checkCertificate asks whether browsers take the certificate; checkRenewal
// whether somebody has to do something about it soon.
func checkCertificate(f *certificate.File) life.Check {
	return life.Check{
		Name: "certificate", Every: 5 * time.Second, Fresh: 30 * time.Second,
		Do: func(context.Context) (string, error) {
			if err := f.Valid(); err != nil {
				return "", err
			}
			return "valid until " + f.Day(f.Leaf().NotAfter), nil
		},
	}
}

func checkRenewal(f *certificate.File) life.Check {
	return life.Check{
		Name: "renewal", Every: 5 * time.Second, Fresh: 30 * time.Second,
		Do: func(context.Context) (string, error) { return "", f.Fresh(renewWithin) },
	}
}

// gatewayMetrics registers what is counted at the gateway.
func gatewayMetrics(reg prometheus.Registerer, cert *certificate.File, sign *signin.SignIn) error {
	var all []prometheus.Collector
	if cert != nil {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "comfyume_gateway_tls_not_after_seconds", Help: "Expiry time of the gateway's TLS certificate, as a Unix timestamp."},
			func() float64 { return float64(cert.Leaf().NotAfter.Unix()) }))
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "comfyume_gateway_tls_valid", Help: "1 if the gateway's TLS certificate is within its validity period and matches the domain."},
			func() float64 { return number(cert.Valid() == nil) }))
	}
	for name, of := range map[string]struct {
		help  string
		count func(signin.Counts) uint64
	}{
		"hashed":  {"Password hashes computed at sign-in.", func(c signin.Counts) uint64 { return c.Hashed }},
		"refused": {"Sign-in attempts with a wrong password.", func(c signin.Counts) uint64 { return c.Refused }},
		"limited": {"Sign-in attempts rejected by the rate limit without a password check.", func(c signin.Counts) uint64 { return c.Limited }},
		"late":    {"Sign-in attempts that timed out waiting for a password check.", func(c signin.Counts) uint64 { return c.Late }},
	} {
		all = append(all, prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "comfyume_signin_" + name + "_total", Help: of.help},
			func() float64 { return float64(of.count(sign.Counts())) }))
	}
	for _, c := range all {
		if err := reg.Register(c); err != nil {
			return err
		}
	}
	return nil
}
