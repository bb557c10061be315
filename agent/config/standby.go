package config

import (
	"net"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
)

// Standby reports whether this is a server that never votes, with a gateway that participants can't
// reach at the workshop's address. With --domain, a gateway on loopback is behind a proxy instead.
func (c *Config) Standby() bool {
	host, _, _ := net.SplitHostPort(c.GatewayListen) // Validate reports the error.
	private := (host == "localhost" || net.ParseIP(host).IsLoopback()) && c.Domain == "" && !c.ServesTLS()
	return private && c.Vote == consensus.VoteNever && c.Has(cluster.Gateway) && c.Has(cluster.Queue)
}
