package tailnet

import (
	"context"
	"errors"
	"time"

	"tailscale.com/ipn"

	"github.com/ahelme/comfyume/cluster"
)

// The pause between attempts to sign in again doubles between these limits.
const (
	firstReauthDelay = 5 * time.Second
	maxReauthDelay   = 5 * time.Minute
)

// monitor follows the connection until the network is closed, and signs in again when the
// membership expires.
func (n *node) monitor() {
	ctx, cancel := n.until(context.Background())
	expired, running := make(chan struct{}, 1), make(chan struct{}, 1)
	n.users.Go(func() {
		defer cancel()
		if err := n.watchState(ctx, expired, running); ctx.Err() == nil {
			n.cfg.Logger.Error("could not monitor the tailnet connection", "err", err)
		}
	})
	n.users.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-expired:
				n.reauthorise(ctx, running)
			}
		}
	})
}

// watchState records the connection's state and signals its changes. It returns only on an error.
func (n *node) watchState(ctx context.Context, expired, running chan<- struct{}) (err error) {
	w, err := n.client.WatchIPNBus(ctx, ipn.NotifyInitialState)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	pending := approval{cfg: n.cfg}
	requestApproval := func(url string) {
		pending.ask(url)
		n.problem.Store(new(cluster.MessageOf(pending.waited())))
	}
	for {
		note, err := w.Next()
		if err != nil {
			return err
		}
		if m := note.ErrMessage; m != nil {
			problem := cluster.MessageOf(refused(n.cfg, *m))
			n.cfg.Logger.Error("the tailnet control server reported an error", "err", problem)
			if n.ConnectionProblem() != nil {
				n.problem.Store(&problem)
			}
		}
		if u := note.BrowseToURL; u != nil && *u != "" {
			requestApproval(*u)
		}
		if note.State == nil {
			continue
		}
		switch *note.State {
		case ipn.Running:
			n.problem.Store(nil)
			n.confirmIdentity(ctx)
			signal(running)
		case ipn.NeedsMachineAuth:
			requestApproval(machinesURL)
		case ipn.NeedsLogin:
			n.problem.CompareAndSwap(nil, new("this machine's tailnet key has expired and has not been renewed yet"))
			signal(expired)
		default:
		}
	}
}

// signal sets a one-element channel without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// reauthorise returns when the node is a member again. It acts on the client's current state
// rather than on events, so a lost event or a failed attempt only causes a delay.
func (n *node) reauthorise(ctx context.Context, running <-chan struct{}) {
	restarted := false
	for delay := firstReauthDelay; ; delay = min(2*delay, maxReauthDelay) {
		select {
		case <-running: // Discard a signal from before the state is read.
		default:
		}
		st, err := n.client.StatusWithoutPeers(ctx)
		if err == nil && st.BackendState == ipn.Running.String() {
			return
		}
		if err == nil && st.BackendState == ipn.NeedsLogin.String() {
			err = n.signIn(ctx, restarted, st.AuthURL)
			restarted = true
		}
		if err != nil && ctx.Err() == nil {
			n.cfg.Logger.Error("could not request tailnet reauthorisation; will retry", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-running:
			return
		case <-time.After(delay):
		}
	}
}

// signIn makes one attempt, with a new key if one can be created and otherwise through a person.
func (n *node) signIn(ctx context.Context, isRetry bool, authURL string) error {
	key, mintErr := n.cfg.mint(ctx)
	if !isRetry {
		// Restarting the client discards the spent key of the first sign-in, and registers again.
		// A second, simultaneous request would invalidate the link that this one produces.
		n.cfg.Logger.Warn("this machine's tailnet key has expired; requesting reauthorisation")
		return errors.Join(mintErr, n.client.Start(ctx, ipn.Options{AuthKey: key}))
	}
	if key != "" {
		if err := n.client.Start(ctx, ipn.Options{AuthKey: key}); err != nil {
			return err
		}
	} else if authURL != "" { // Keep the link that a person may be opening.
		return mintErr
	}
	return errors.Join(mintErr, n.client.StartLoginInteractive(ctx))
}
