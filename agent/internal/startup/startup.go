// Package startup holds requests that reach a node between its start and the moment it can answer
// them correctly. A restarted node listens before it has replayed its log; without the wait it
// would report existing users and jobs as unknown.
//
// The wait is bounded, and requests that diagnose or repair a node never wait, so a node without
// a leader can still be inspected and recovered.
package startup

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

const (
	// electionTimeout is how long after its start a node without a leader holds requests.
	electionTimeout = 10 * time.Second
	// maxWait bounds one request's wait. It is below the command line's default timeout of 30 s.
	maxWait = 20 * time.Second
	// pollInterval is how often a waiting request checks whether a leader is known.
	pollInterval = 100 * time.Millisecond
)

// Log is the replicated log. Start-up only makes progress while it knows a leader.
type Log interface{ Leader() cluster.NodeID }

// Gate is closed while a node starts. Once open, it stays open.
type Gate struct {
	created time.Time
	log     Log
	opened  chan struct{}
	once    sync.Once
}

// NewGate returns a closed gate. log is nil on a GPU-only machine.
func NewGate(log Log) *Gate {
	return &Gate{created: time.Now(), log: log, opened: make(chan struct{})}
}

// Open releases all current and future waiters.
func (g *Gate) Open() { g.once.Do(func() { close(g.opened) }) }

// IsOpen reports whether Open has been called.
func (g *Gate) IsOpen() bool {
	select {
	case <-g.opened:
		return true
	default:
		return false
	}
}

// Wait returns when the gate opens, ctx ends, or waiting is unlikely to help. Callers proceed in
// every case, and answer with what the node knows by then.
func (g *Gate) Wait(ctx context.Context) {
	began := time.Now()
	for !g.IsOpen() && time.Since(began) < maxWait && (time.Since(g.created) < electionTimeout || g.log != nil && g.log.Leader() != "") {
		select {
		case <-g.opened:
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return
		}
	}
}

// WaitForRoute is Wait for a request to the node's own site. Pages, health checks, and the routes
// that diagnose or repair a node return immediately.
func (g *Gate) WaitForRoute(ctx context.Context, path string) {
	route, isAPI := strings.CutPrefix(path, "/api/")
	if !isAPI {
		return
	}
	switch group, _, _ := strings.Cut(route, "/"); group {
	case "status", "events", "log", "config", "doctor", "worker", "raft", "takeover", "node", "backup":
	default:
		g.Wait(ctx)
	}
}
