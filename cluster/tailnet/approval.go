package tailnet

import (
	"context"
	"errors"
	"strings"

	"tailscale.com/ipn"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// machinesURL is where a person approves machines of a tailnet that wants it.
const machinesURL = "https://login.tailscale.com/admin/machines"

// approval is what a person must do, said once for each URL.
type approval struct {
	cfg Config
	url string
}

func (a *approval) ask(url string) {
	if url == a.url {
		return
	}
	a.url = url
	if a.cfg.Approve != nil {
		a.cfg.Approve(url)
		return
	}
	a.cfg.Logger.Warn("this machine needs approval to join the tailnet", "url", url)
}

// waited says for what a node waited in vain.
func (a *approval) waited() error {
	if a.url != "" {
		return cluster.Errorf(cluster.Unavailable, "This machine is waiting for approval to join the tailnet. Approve it at %s, or start the agent with an auth key.", a.url)
	}
	return cluster.Errorf(cluster.Unavailable, "The tailnet control server %s did not respond. Check this machine's internet connection and try again.", a.cfg.ControlURL)
}

// refused puts what the control server says into a sentence with the cure.
func refused(cfg Config, said string) error {
	if strings.Contains(said, "requested tags") {
		return cluster.Errorf(cluster.Forbidden, "The tailnet rejected this machine's tag (%s). Give the tag an owner in the tailnet policy file, or use a key created for that tag.", said)
	}
	if cfg.AuthKey != "" && strings.Contains(said, "key") {
		said = strings.ReplaceAll(said, cfg.AuthKey, "the key")
		return cluster.Errorf(cluster.Unauthorized, "The tailnet rejected this machine's auth key (%s); %s.", said, cure.InviteNode.Say())
	}
	return cluster.Errorf(cluster.Unauthorized, "The tailnet rejected this machine (%s). Reauthorise it in the Tailscale admin console, or start the agent with a new auth key.", said)
}

// follow watches for the day on which the node must be let in again.
func (n *node) follow() {
	n.users.Go(func() {
		ctx, cancel := n.until(context.Background())
		defer cancel()
		w, err := n.client.WatchIPNBus(ctx, ipn.NotifyInitialState)
		if err != nil {
			if ctx.Err() == nil {
				n.cfg.Logger.Error("could not monitor the tailnet connection", "err", err)
			}
			return
		}
		defer func() { _ = w.Close() }()
		door, asked := approval{cfg: n.cfg}, false
		for {
			note, err := w.Next()
			if err != nil {
				return // closed
			}
			if m := note.ErrMessage; m != nil {
				n.cfg.Logger.Error("the tailnet control server reported an error", "err", *m)
			}
			if u := note.BrowseToURL; u != nil && *u != "" {
				door.ask(*u)
			}
			if note.State == nil {
				continue
			}
			if *note.State == ipn.Running {
				asked = false
			}
			if *note.State == ipn.NeedsLogin && !asked {
				asked = true
				n.cfg.Logger.Warn("this machine's tailnet key has expired; requesting reauthorisation")
				if err := n.askAgain(ctx); err != nil && ctx.Err() == nil {
					n.cfg.Logger.Error("could not request tailnet reauthorisation", "err", err)
				}
			}
		}
	})
}

// askAgain asks with a fresh key, or for a person. The library would go on
// with the key of the first time, which is used up.
func (n *node) askAgain(ctx context.Context) error {
	key, noKey := n.cfg.mint(ctx) // without one a person is asked
	if err := n.client.Start(ctx, ipn.Options{AuthKey: key}); err != nil {
		return errors.Join(noKey, err)
	}
	return errors.Join(noKey, n.client.StartLoginInteractive(ctx))
}
