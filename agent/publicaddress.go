package agent

import (
	"context"
	"net"
	"net/url"
	"time"

	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/internal/standby"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// addressProber tests the address that a server puts in links and setup scripts.
type addressProber struct {
	agent   *clusterStage
	standby *standby.Service
}

// Probe implements publicaddress.Prober.
func (p addressProber) Probe(ctx context.Context) []publicaddress.Result {
	a, address := p.agent, ""
	switch {
	case a.cfg.Standby(): // Its own checks send no large upload over the classroom's connection.
		if problem := p.standby.Report().SpareProblem; problem != "" && a.node.TakenOver() {
			return []publicaddress.Result{{Kind: condition.AddressUnconfirmed, Detail: "the spare address failed its last check"}}
		}
		return nil
	case !a.cfg.Has(cluster.Gateway):
		for _, report := range a.node.Reports.List() {
			if isPublicAddress(report.Door) && time.Since(report.At) < reports.Fresh {
				address = report.Door
			}
		}
	case a.options.Domain() == "":
	case a.roles.gateway.Load() == nil:
		return []publicaddress.Result{{Kind: condition.AddressUnconfirmed, Detail: "the gateway is still starting"}}
	default:
		address = a.roles.endpoint.Load().webAddress()
	}
	if !isPublicAddress(address) {
		return nil
	}
	token, err := signin.NewProbeToken(a.node.Core.Signing, time.Now())
	if err != nil {
		return []publicaddress.Result{{Kind: condition.AddressUnconfirmed, Detail: err.Error()}}
	}
	return publicaddress.Target{URL: address, Token: token}.Probe(ctx)
}

func isPublicAddress(address string) bool {
	u, err := url.Parse(address)
	return err == nil && u.Scheme == "https" && u.Hostname() != "localhost" && net.ParseIP(u.Hostname()) == nil
}
