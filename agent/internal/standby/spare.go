package standby

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/roles/gateway"
)

const (
	// verbCheck asks a server to fetch the sender's spare address. The reply is the problem, or "".
	verbCheck peer.Verb = "standby/check"

	checkEvery = time.Minute
	// dnsDelay is how long Tailscale may take to publish a new address.
	dnsDelay = 10 * time.Minute
	// maxRetry keeps failed certificate orders within Let's Encrypt's limits.
	maxRetry = 15 * time.Minute
)

// runSpare keeps the spare address open while the instructor allows it.
func (s *Service) runSpare(ctx context.Context, target string) {
	for pause(ctx, time.Second) {
		if !s.node.SpareAllowed() {
			continue
		}
		server := &http.Server{
			Handler: gateway.NewSpareProxy(target, s), ReadHeaderTimeout: 20 * time.Second, IdleTimeout: 2 * time.Minute,
			BaseContext: func(net.Listener) context.Context { return ctx }, ErrorLog: slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
		}
		for retry := time.Duration(0); s.waitWhileAllowed(ctx, retry); {
			if err := s.serveFunnel(ctx, server); err != nil {
				s.setSpare(0, fmt.Sprintf("Tailscale Funnel couldn't be opened: %s. In Tailscale, turn on MagicDNS and HTTPS certificates, and give %s the funnel attribute. Then turn the spare address off and on.", strings.TrimSuffix(err.Error(), "."), cluster.TagCore))
				retry = min(4*retry+2*time.Second, maxRetry)
			} else {
				retry = time.Second
			}
		}
		_ = server.Close() // Its listeners are already closed.
		s.node.SetSpareAddress("")
		s.setSpare(0, "")
	}
}

// waitWhileAllowed reports whether the spare address is still wanted after d. It reads the wall
// clock, which keeps running while a laptop sleeps.
func (s *Service) waitWhileAllowed(ctx context.Context, d time.Duration) bool {
	for end := time.Now().Add(d).Round(0); s.node.SpareAllowed() && pause(ctx, 250*time.Millisecond); {
		if !time.Now().Before(end) {
			return true
		}
	}
	return false
}

// serveFunnel returns nil when the Funnel should be closed or reopened. It can fail silently after
// a change of network, so a failed check reopens it. Open connections survive that.
func (s *Service) serveFunnel(ctx context.Context, server *http.Server) error {
	network, ok := s.node.Network.(tailnet.Funneler)
	if !ok {
		return cluster.Errorf(cluster.Conflict, "this workshop isn't on a tailnet")
	}
	for s.isOffline() { // That is no reason to retry less often.
		if !s.waitWhileAllowed(ctx, time.Second) {
			return nil
		}
	}
	opening, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	funnel, err := network.ListenFunnel(opening)
	if err != nil {
		return err
	}
	limited := listener.New(funnel, listener.Config{Name: "spare address", Logger: s.cfg.Logger, Limits: listener.Limits{All: 2000}})
	open, stopped := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer stopped()
		_ = server.Serve(tls.NewListener(limited, funnel.TLS)) // Any error leads to reopening.
	}()
	defer func() {
		_ = limited.Close() // It only fails once the tailnet has closed.
		<-open.Done()
	}()
	s.node.SetSpareAddress("https://" + funnel.Host)
	reopenAfter := time.Now().Add(dnsDelay)
	for wait := time.Second; s.waitWhileAllowed(ctx, wait) && open.Err() == nil; wait = min(2*wait, checkEvery) {
		server, problem := s.mainServer(), ""
		if server == "" && s.Serving() {
			server = s.node.Self.ID
		}
		if server == "" || s.call(ctx, server, verbCheck, &problem) != nil {
			continue // The last result stays, with its time.
		}
		s.setSpare(time.Now().UnixMilli(), problem)
		if problem == "" {
			reopenAfter = time.Time{}
		} else if time.Now().After(reopenAfter) {
			break
		}
	}
	return nil
}

func (s *Service) isOffline() bool {
	network, ok := s.node.Network.(tailnet.Reconnector)
	return ok && network.ConnectionProblem() != nil
}

func (s *Service) call(ctx context.Context, server cluster.NodeID, verb peer.Verb, out any) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	return s.node.Client.Call(ctx, server, verb, struct{}{}, out)
}

func (s *Service) setSpare(checked int64, problem string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.SpareChecked, s.report.SpareProblem = checked, problem
}

func (s *Service) serveCheck(ctx context.Context, who peer.Who, _ struct{}) (problem string, err error) {
	address := s.node.SpareAddressOf(who.Node)
	if address == "" {
		return "", cluster.Errorf(cluster.NotFound, "that server has no spare address")
	}
	private, err := publicaddress.Target{URL: address, Proxy: http.ProxyFromEnvironment}.CheckHealth(ctx, net.DefaultResolver, publicaddress.PublicDNS())
	switch {
	case private:
		return "", cluster.Errorf(cluster.Conflict, "this server can't reach public DNS, and the tailnet's address doesn't test Funnel")
	case err != nil:
		return fmt.Sprintf("The check from %s failed: %v. A new address can take ten minutes to work.", s.node.Self.Name, err), nil
	}
	return "", nil
}
