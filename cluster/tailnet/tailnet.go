// Package tailnet is the network that the nodes of a workshop share. It
// promises that a listener is reachable by nodes of this workshop only and
// that WhoIs names the node behind a connection. It refuses to know what is
// said over the wire. It alone imports tailscale.com.
//
// tailnettest is the same network in memory, for tests in virtual time;
// controltest is a control server on this machine; networktest is the suite
// that all of them pass.
package tailnet

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/tailnet/netapi"
)

// These types are declared in netapi, which can be imported without linking Tailscale.
type (
	// Peer is [netapi.Peer].
	Peer = netapi.Peer
	// Identity is [netapi.Identity].
	Identity = netapi.Identity
	// Network is [netapi.Network].
	Network = netapi.Network
)

// Expirer is a Network whose membership may end at a time.
type Expirer interface {
	// KeyExpiry is when this node must be let in again; zero is never.
	KeyExpiry(ctx context.Context) (time.Time, error)
}

// Forgetter is a Network that remembers nodes which are gone.
type Forgetter interface {
	// Forget drops a node that is offline from the list of peers. An unknown
	// one gives NotFound, a living one Conflict.
	Forget(id cluster.NodeID) error
}

// unknown is the error for an address that no node of the network has.
func unknown(addr string) error {
	return cluster.Errorf(cluster.NotFound, "no machine in this workshop has the address %s", addr)
}
