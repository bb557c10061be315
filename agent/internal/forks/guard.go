// Package forks announces a server's takeovers in the backups, and holds a server that another has taken
// over from. A server with no other server never waits. An unreachable target starts no hold, and lifts none.
package forks

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/backup"
)

const (
	holdFile      = "superseded.json" // in the state folder
	targetTimeout = 10 * time.Second
	checkEvery    = time.Minute
	startPoll     = 50 * time.Millisecond
)

var (
	errHeld     = cluster.Errorf(cluster.Forbidden, "This wasn't saved. The workshop is read-only, because another server has newer work. The instructor can fix this on the dashboard.")
	errChecking = cluster.Errorf(cluster.NoLeader, "this server is still starting, or has no leader; try again in a moment")
)

// Targets lists a server's backup targets. backups.Manager implements it.
type Targets interface{ Vaults() []*backup.Vault }

// Guard implements consensus.Guard.
type Guard struct {
	node    *node.Node
	targets Targets
	log     *slog.Logger
	path    string
	started cluster.Lineage
	began   time.Time
	checked chan struct{} // Run closes it after the first check

	hold    atomic.Pointer[marker] // the latest verified takeover
	warning atomic.Pointer[marker] // the latest marker of any other kind

	announced, firstSeen sync.Map // of cluster.Generation, by target
}

// NewGuard guards the log of a server that hasn't started yet. Changes then wait for Run.
func NewGuard(cfg *config.Config, n *node.Node, targets Targets) *Guard {
	g := &Guard{
		node: n, targets: targets, log: cfg.Logger.With("component", "forks"),
		path: filepath.Join(cfg.StateDir, holdFile), started: n.Lineage(), began: time.Now(), checked: make(chan struct{}),
	}
	if raw, err := os.ReadFile(g.path); err == nil {
		g.hold.Store(decodeMarker(raw))
	}
	n.Core.Raft.SetGuard(g)
	return g
}

// Held implements consensus.Guard.
func (g *Guard) Held(ctx context.Context) error {
	if g.node.Lineage() == g.started { // A takeover doesn't wait for the backups.
		select {
		case <-g.checked:
		case <-ctx.Done():
		case <-time.After(targetTimeout + time.Second):
		}
		select {
		case <-g.checked:
		default:
			return errChecking
		}
	}
	if _, held := g.successor(); held {
		return errHeld
	}
	return nil
}

// Latest implements consensus.Guard.
func (g *Guard) Latest() cluster.Generation {
	latest := g.node.Lineage()
	for _, m := range []*marker{g.hold.Load(), g.warning.Load()} {
		if m.follows(latest) {
			latest.Generation = m.Generation
		}
	}
	return latest.Generation
}

// successor returns the marker of a later generation, or nil.
func (g *Guard) successor() (_ *marker, held bool) {
	if m := g.hold.Load(); m.follows(g.node.Lineage()) {
		return m, true
	}
	if m := g.warning.Load(); m.follows(g.node.Lineage()) {
		return m, false
	}
	return nil, false
}

// LogProblems warns, for a day, about a start with an incomplete log. g may be nil.
func (g *Guard) LogProblems() []status.Problem {
	if g == nil || !g.node.Core.Raft.StartedIncomplete() || time.Since(g.began) > 24*time.Hour {
		return nil
	}
	return []status.Problem{condition.LogWasMissing.New(condition.Args{Node: g.node.Self.Name})}
}

// Problems returns the condition of a leader that has been superseded, if any. g may be nil.
func (g *Guard) Problems() []status.Problem {
	if g == nil || !g.node.Core.Raft.Leads() {
		return nil
	}
	m, held := g.successor()
	if m == nil {
		return nil
	}
	args := condition.Args{Node: g.node.Self.Name, Name: cluster.Plain(m.Server, 64)}
	args.Label = g.node.TimeZone().Stamp(time.UnixMilli(m.Made), "2 January, 15:04")
	if !held {
		return []status.Problem{condition.OtherCopy.New(args)}
	}
	var billing []string
	for _, rented := range g.node.Core.Machine.Operations().Renting.Machines {
		if rented.Stage.Billable() {
			billing = append(billing, fmt.Sprintf("%s (%s per hour)", rented.Name, status.Money(rented.Price.Hour, rented.Price.Currency)))
		}
	}
	args.Value = english.WordSeries(append(billing, "any GPUs that "+args.Name+" rented"), "and")
	return []status.Problem{condition.Superseded.New(args)}
}

// Run reads and writes markers until ctx ends.
func (g *Guard) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { g.announceEverywhere(ctx) })
	// The table lists the other servers and has the bucket's keys. A lone voter only loads it by leading.
	for core := g.node.Core; core.Raft.Leader() == "" || core.CaughtUp(ctx) != nil; {
		if !pause(ctx, startPoll) {
			break
		}
	}
	open := sync.OnceFunc(func() { close(g.checked) })
	if len(g.otherKeys()) == 0 {
		open()
	}
	defer time.AfterFunc(targetTimeout, open).Stop() // A folder on a stalled disk ignores deadlines.
	for {
		g.check(ctx)
		open()
		if !pause(ctx, checkEvery) {
			return nil
		}
	}
}

// otherKeys returns the other servers' keys. They include this one's if it was restored from a standby's backup.
func (g *Guard) otherKeys() []ed25519.PublicKey {
	keys := g.node.Core.Keys()
	if own := slices.IndexFunc(keys, func(key ed25519.PublicKey) bool { return key.Equal(g.node.Key.Public()) }); own >= 0 {
		return slices.Delete(keys, own, own+1)
	}
	return keys
}

// check reads all targets at once, so that a slow one can't hide another's marker.
func (g *Guard) check(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex
	for _, v := range g.targets.Vaults() {
		wg.Go(func() {
			markers, err := v.GenerationsAfter(ctx, g.node.Lineage().Generation)
			if err != nil {
				g.log.Debug("could not check the backups for a takeover; will retry", "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil { // An unread marker could be a restore.
				g.checkHistory(v.Place(), markers)
			}
			for _, raw := range markers {
				g.consider(raw)
			}
		})
	}
	wg.Wait()
}

// checkHistory looks for signs that this server's disk was rolled back: a fork that inherited entries which
// it lacks, or a later generation that it started itself. A replacement or a running clone has the same key,
// so that needs a marker from before this start, which the target had when it was first read, and no restore.
func (g *Guard) checkHistory(target string, markers [][]byte) {
	var latest *marker
	var inherited []consensus.Position
	lineage, restored := g.node.Lineage(), false
	for _, raw := range markers {
		if m := decodeMarker(raw); m.follows(lineage) {
			inherited, restored = append(inherited, consensus.ForkPosition(m.Workshop, m.Fork)), restored || m.Restore
			if m.replaces(latest) {
				latest = m
			}
		}
	}
	var led, newest cluster.Generation
	if latest != nil {
		newest = latest.Generation
	}
	first, _ := g.firstSeen.LoadOrStore(target, newest)
	own, _ := g.node.Key.Public().(ed25519.PublicKey)
	if latest != nil && first == newest && !restored && latest.Made < g.began.UnixMilli() && latest.isTakeoverBy([]ed25519.PublicKey{own}) && !latest.isTakeoverBy(g.otherKeys()) {
		led = latest.Generation
	}
	g.node.Core.Raft.CheckHistory(led, inherited...)
}

func (g *Guard) consider(raw []byte) {
	switch m := decodeMarker(raw); {
	case !m.follows(g.node.Lineage()):
	case !m.isTakeoverBy(g.otherKeys()):
		if m.Generation.Number <= maxGeneration && m.replaces(g.warning.Load()) {
			g.warning.Store(m)
		}
	case m.replaces(g.hold.Load()):
		g.hold.Store(m)
		g.log.Warn("another server has taken over; this one is read-only until they meet", "server", m.Server, "generation", m.Generation)
		if err := folder.Write(g.path, raw); err != nil {
			g.log.Warn("could not record the takeover on this server", "err", err)
		}
	}
}

// HasStaleCopy reports whether the latest later generation was started by an old copy of this server's disk.
func (g *Guard) HasStaleCopy() bool {
	m, held := g.successor()
	own, _ := g.node.Key.Public().(ed25519.PublicKey)
	return m != nil && !held && m.isTakeoverBy([]ed25519.PublicKey{own})
}

// announceEverywhere doesn't wait for a backup to be due.
func (g *Guard) announceEverywhere(ctx context.Context) {
	for pause(ctx, time.Second) {
		if len(g.node.Core.Raft.Forks()) == 0 {
			continue
		}
		for _, v := range g.targets.Vaults() {
			if err := g.Announce(ctx, v); err != nil {
				g.log.Debug("could not record the takeover in the backups; will retry", "err", err)
				pause(ctx, targetTimeout)
			}
		}
	}
}

// Announce writes the marker of the current generation to a target, once, if this server started it.
func (g *Guard) Announce(ctx context.Context, v *backup.Vault) error {
	own, lineage := g.node.Core.Raft.Forks(), g.node.Lineage()
	written, _ := g.announced.Load(v.Place())
	if len(own) == 0 || own[len(own)-1].Generation != lineage.Generation || written == lineage.Generation {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	raw, err := encodeMarker(lineage.Cluster, g.node.Self.Name, own[len(own)-1], g.node.Key)
	if err == nil {
		err = v.PutGeneration(ctx, lineage.Generation, raw)
	}
	if err == nil {
		g.announced.Store(v.Place(), lineage.Generation)
	}
	return err
}

// pause reports whether ctx outlasted d.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
