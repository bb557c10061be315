package consensus

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Guard knows of later generations that this server hasn't met.
type Guard interface {
	// Held returns why this server must not change the workshop, or nil. It may wait at start-up.
	Held(ctx context.Context) error
	// Latest returns the latest generation that it knows of, or the zero value.
	Latest() cluster.Generation
}

// holdClassifier is implemented by a Machine that has commands which a held server needs.
type holdClassifier interface {
	AllowedWhileHeld(cmd []byte) bool
}

// SetGuard must be called before Run.
func (l *Log) SetGuard(g Guard) { l.guard = g }

// Held is Guard.Held, or nil without a guard.
func (l *Log) Held(ctx context.Context) error {
	if l.guard == nil {
		return nil
	}
	return l.guard.Held(ctx)
}

// IsHeld reports whether Held would fail or wait.
func (l *Log) IsHeld() bool {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return l.Held(ctx) != nil
}

// checkHold refuses changes on a held leader.
func (l *Log) checkHold(ctx context.Context, cmds [][]byte) error {
	machine, ok := l.cfg.Machine.(holdClassifier)
	if ok && l.IsHeld() && l.Leads() && slices.ContainsFunc(cmds, func(cmd []byte) bool { return !machine.AllowedWhileHeld(cmd) }) {
		return l.Held(ctx)
	}
	return nil
}
