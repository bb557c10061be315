package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// serverOfflineAfter is how long a server waits for the control server before it starts without it.
const serverOfflineAfter = 5 * time.Second

// Join joins the network that the settings name. On a tailnet without a
// key it waits until a person has opened the link that login is given.
func Join(ctx context.Context, cfg *config.Config, login func(url string)) (tailnet.Network, error) {
	switch {
	case cfg.Joined != nil:
		return cfg.Joined, nil
	case cfg.Dev:
		return tailnet.Loopback(tailnet.LoopbackConfig{Dir: cfg.StateDir, Name: cfg.Hostname, Tag: cfg.Tag()})
	case cfg.Network == config.NetLoopback:
		if err := os.MkdirAll(cfg.LoopbackDir, 0o700); err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "cannot create the loopback discovery folder: %v; choose another with --loopback-dir", err)
		}
		return tailnet.Loopback(tailnet.LoopbackConfig{Dir: cfg.StateDir, Name: cfg.Hostname, Tag: cfg.Tag(), Registry: cfg.LoopbackDir})
	}
	name := cfg.Hostname
	if name == "" {
		host, err := os.Hostname()
		if err != nil {
			return nil, fmt.Errorf("could not get the hostname: %w", err)
		}
		name = "comfyume-" + host
	}
	return tailnet.Tailnet(ctx, tailnetConfig(cfg, name, login))
}

func tailnetConfig(cfg *config.Config, name string, login func(url string)) tailnet.Config {
	var offlineAfter time.Duration
	if cfg.Core() {
		offlineAfter = serverOfflineAfter
	}
	return tailnet.Config{
		Dir: filepath.Join(cfg.StateDir, "tailnet"), Hostname: name, AuthKey: string(cfg.AuthKey), ClientSecret: string(cfg.ClientSecret),
		Tags: []string{cfg.Tag()}, Ephemeral: ephemeral(cfg), ControlURL: cfg.ControlURL, APIURL: cfg.TailnetAPI, Logger: cfg.Logger, Approve: login,
		OfflineAfter: offlineAfter, Port: uint16(cfg.TailnetPort), //nolint:gosec // Config.Validate checks the range
	}
}

// ephemeral reports whether the machine keeps its tailnet identity only in memory and logs out at
// shutdown. That suits a serverless container, and a GPU-only machine that creates a key at every
// start. Others need a saved identity to restart unattended: an auth key may be single-use, and a
// sign-in link needs a person.
func ephemeral(cfg *config.Config) bool {
	createsKeys := cfg.AuthKey == "" && cfg.ClientSecret != ""
	return !cfg.Core() && (cfg.ProbeListen != "" || createsKeys)
}

// Reach is the network as the packages of the swarm may use it: by node, with
// everybody known.
type Reach struct {
	Net  tailnet.Network
	Log  *slog.Logger
	peer atomic.Pointer[[]tailnet.Peer] // as last listed
}

// WhoIs names the node or person behind an address.
func (r *Reach) WhoIs(ctx context.Context, remote string) (peer.Who, error) {
	id, err := r.Net.WhoIs(ctx, remote)
	if err != nil {
		return peer.Who{}, err
	}
	return peer.Who{Node: id.Node, Name: id.Name, Login: id.Login, Core: slices.Contains(id.Tags, cluster.TagCore), GPU: slices.Contains(id.Tags, cluster.TagGPU)}, nil
}

// known is a machine as the network listed it last.
func (r *Reach) known(id cluster.NodeID) peer.Who {
	if last := r.peer.Load(); last != nil {
		for _, p := range *last {
			if p.ID == id {
				return peer.Who{Node: id, Name: p.Name, Core: slices.Contains(p.Tags, cluster.TagCore), GPU: slices.Contains(p.Tags, cluster.TagGPU)}
			}
		}
	}
	return peer.Who{Node: id}
}

// Relayed reports whether traffic to a machine went through a relay when the peers were last listed.
func (r *Reach) Relayed(id cluster.NodeID) bool {
	last := r.peer.Load()
	return last != nil && slices.ContainsFunc(*last, func(p tailnet.Peer) bool { return p.ID == id && p.Relay != "" })
}

// Peers lists the other machines of the workshop.
func (r *Reach) Peers(ctx context.Context) ([]tailnet.Peer, error) {
	all, err := r.Net.Peers(ctx)
	if err != nil {
		return nil, fmt.Errorf("machine discovery failed: %w", err)
	}
	all = slices.DeleteFunc(all, func(p tailnet.Peer) bool {
		return !slices.Contains(p.Tags, cluster.TagCore) && !slices.Contains(p.Tags, cluster.TagGPU)
	})
	r.peer.Store(&all)
	return slices.Clone(all), nil // who asks may sort theirs
}

// dial reaches a port of a node, wherever it is now.
func (r *Reach) dial(ctx context.Context, node cluster.NodeID, port uint16) (net.Conn, error) {
	if node == r.Net.Self().ID {
		return r.Net.Dial(ctx, netip.AddrPortFrom(r.Net.Self().Addr, port).String())
	}
	at := func(all []tailnet.Peer) int {
		return slices.IndexFunc(all, func(p tailnet.Peer) bool { return p.ID == node })
	}
	var known []tailnet.Peer
	if last := r.peer.Load(); last != nil {
		known = *last
	}
	i := at(known)
	if i < 0 || !known[i].Online {
		all, err := r.Peers(ctx)
		if err != nil {
			return nil, err
		}
		if known, i = all, at(all); i < 0 {
			return nil, cluster.Errorf(cluster.NotFound, "there is no machine %s on the network", node)
		}
	}
	return r.Net.Dial(ctx, netip.AddrPortFrom(known[i].Addr, port).String())
}

// addrs are the addresses of those who may gossip.
func (r *Reach) addrs(ctx context.Context) ([]netip.Addr, error) {
	all, err := r.Peers(ctx)
	if err != nil {
		return nil, err
	}
	var out []netip.Addr
	for _, p := range all {
		if p.Online && r.known(p.ID).Believed(peer.OfOthers) {
			out = append(out, p.Addr)
		}
	}
	return out, nil
}
