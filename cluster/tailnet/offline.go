package tailnet

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"tailscale.com/ipn"

	"github.com/ahelme/comfyume/cluster"
)

// selfFile caches the name, address and tags that the control server last assigned.
const selfFile = "self.json"

// Reconnector is a Network that can be open while it is not connected: after an offline start
// (see Config.OfflineAfter), or while its membership is expired.
type Reconnector interface {
	// ConnectionProblem explains why other machines are unreachable, or returns nil.
	ConnectionProblem() error
	// AwaitConnection returns nil once the node has been connected under the identity that Self
	// reports. ListenPacket and Peers fail until then. If the control server assigns a different
	// identity, it returns an error, and the Network must be closed and opened again.
	AwaitConnection(ctx context.Context) error
}

// loadSelf returns the cached identity, if it belongs to the node whose keys are in state.
func loadSelf(cfg Config, state ipn.StateStore) (self Peer, ok bool) {
	raw, err := os.ReadFile(filepath.Join(cfg.Dir, selfFile))
	if err != nil || json.Unmarshal(raw, &self) != nil {
		return Peer{}, false
	}
	id, member := memberID(state)
	return self, member && self.ID == id && self.Addr.IsValid() && checkTags(cfg, self) == nil
}

// saveSelf caches the identity. A failure only prevents an offline start.
func saveSelf(cfg Config, self Peer) {
	if cfg.Ephemeral {
		return
	}
	raw, err := json.Marshal(self)
	if err == nil {
		err = write(filepath.Join(cfg.Dir, selfFile), append(raw, '\n'), durable)
	}
	if err != nil {
		cfg.Logger.Warn("could not save this machine's tailnet address; the control server must be reachable at the next startup", "err", err)
	}
}

// checkTags fails if the control server did not assign all the requested tags.
func checkTags(cfg Config, self Peer) error {
	for _, tag := range cfg.Tags {
		if !slices.Contains(self.Tags, tag) {
			return cluster.Errorf(cluster.Forbidden, "This machine joined the tailnet without the tag %s, so the other machines will not recognise it. Remove the machine in the Tailscale admin console, then restart the agent with an auth key for that tag.", tag)
		}
	}
	return nil
}

// confirmIdentity ends an offline start by comparing the cached identity with the assigned one.
func (n *node) confirmIdentity(ctx context.Context) {
	select {
	case <-n.confirmed:
		return
	default:
	}
	defer close(n.confirmed)
	assigned, err := n.lookAtSelf(ctx)
	if err != nil {
		n.confirmErr = err
		return
	}
	saveSelf(n.cfg, assigned)
	if assigned.ID != n.self.ID || assigned.Addr != n.self.Addr {
		n.confirmErr = cluster.Errorf(cluster.Conflict, "This machine's tailnet identity changed while it was offline, so the agent must restart.")
		return
	}
	if n.confirmErr = checkTags(n.cfg, assigned); n.confirmErr == nil {
		n.cfg.Logger.Info("connected to the tailnet")
	}
}

// offline returns an error until the identity is confirmed.
func (n *node) offline() error {
	select {
	case <-n.confirmed:
		return n.confirmErr
	default:
		return cluster.Errorf(cluster.Unavailable, "waiting for the tailnet's control server (%s); GPU machines and other servers cannot connect until it responds", n.cfg.ControlURL)
	}
}

func (n *node) ConnectionProblem() error {
	if problem := n.problem.Load(); problem != nil {
		return cluster.Errorf(cluster.Unavailable, "%s", *problem)
	}
	return n.offline()
}

func (n *node) AwaitConnection(ctx context.Context) error {
	select {
	case <-n.confirmed:
		return n.confirmErr
	case <-ctx.Done():
		return fmt.Errorf("stopped waiting for the tailnet: %w", context.Cause(ctx))
	}
}
