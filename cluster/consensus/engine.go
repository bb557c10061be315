package consensus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ahelme/comfyume/cluster"
)

// Raft's own bounds. A follower that lags more entries than stay after a
// snapshot gets the snapshot.
const (
	snapshotEvery     = 2 * time.Minute
	snapshotThreshold = 4096
	trailingLogs      = 4096
	keptSnapshots     = 2
	cachedLogs        = 64                    // entries kept in memory for followers that are nearly there
	commitTimeout     = 10 * time.Millisecond // how late an idle follower learns of a commit
	rpcTimeout        = 5 * time.Second
)

// engine is raft while it runs.
type engine struct {
	raft   *raft.Raft
	id     raft.ServerID
	addr   raft.ServerAddress
	store  *guard
	snaps  *raft.FileSnapshotStore
	trans  *transport
	heard  *heard
	notify chan bool     // raft's own: it waits for its reader
	done   chan struct{} // closed by stop
	read   chan struct{} // closed when notify's reader has ended
	busy   chan struct{} // holds a token during apply, and once the engine is stopping

	ctx    context.Context // cancelled as soon as the engine begins to stop
	cancel context.CancelFunc
	saving sync.WaitGroup // saveRunStart, which needs the store and the snapshot that the run started with

	allocatedAt int64 // size of the store's file when space was last allocated for it; Log.mu guards it
}

// serverID names one incarnation of a node. It is the server's address as well:
// what is meant for a log that is gone must not reach the one in its place.
func serverID(node cluster.NodeID, incarnation string) raft.ServerID {
	return raft.ServerID(string(node) + "." + incarnation)
}

// parseServer is the other way round. Of an address without an incarnation all
// is the node.
func parseServer(s string) (cluster.NodeID, string) {
	at := strings.LastIndexByte(s, '.')
	if at < 0 {
		return cluster.NodeID(s), ""
	}
	return cluster.NodeID(s[:at]), s[at+1:]
}

// parts are what raft is made of, open.
type parts struct {
	conf  *raft.Config
	store *guard
	snaps *raft.FileSnapshotStore
	trans *transport
	heard *heard
}

func (p *parts) close() error {
	p.store.release()
	return errors.Join(p.trans.Close(), p.store.Close())
}

// open opens the log's files and the way to the others. The lock is held.
func (l *Log) open() (*parts, error) {
	if err := os.MkdirAll(l.logDir(), 0o700); err != nil {
		return nil, fmt.Errorf("could not create the replicated log folder: %w", err)
	}
	logger := newHclog(l.log)
	if err := l.migrate(l.logDir()); err != nil {
		return nil, err
	}
	files, err := openStore(l.logDir())
	if err != nil {
		return nil, err
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(l.logDir(), keptSnapshots, logger)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("could not open the snapshot folder: %w", err), files.Close())
	}
	if err := files.checkSnapshots(snaps, l.log); err != nil {
		return nil, errors.Join(damaged(l.logDir(), err), files.Close())
	}
	id := serverID(l.cfg.Node, l.who.Load().Incarnation)
	way := Stream(newAlone(string(id)))
	if l.cfg.Stream != nil {
		if way, err = l.cfg.Stream(l.who.Load().Incarnation); err != nil {
			return nil, errors.Join(fmt.Errorf("%w: %w", errTransport, err), files.Close())
		}
	}
	p := &parts{snaps: snaps, heard: newHeard()}
	p.store = newGuard(files, filepath.Join(l.cfg.Dir, ballastFile), l.noteFailedWrite)
	p.trans = &transport{heard: p.heard, preVoteGranted: sync.OnceFunc(l.skipTerms), NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: stream{checkedStream{way, l.checkFollower}}, MaxPool: keptConns, Timeout: rpcTimeout, Logger: logger, MsgpackUseNewTimeFormat: true,
	})}
	p.conf = raft.DefaultConfig()
	p.conf.LocalID, p.conf.Logger = id, logger
	t := l.cfg.Profile.timeout()
	p.conf.HeartbeatTimeout, p.conf.ElectionTimeout, p.conf.LeaderLeaseTimeout = t, t, t/2
	p.conf.CommitTimeout = commitTimeout
	p.conf.SnapshotInterval, p.conf.SnapshotThreshold, p.conf.TrailingLogs = snapshotEvery, snapshotThreshold, trailingLogs
	p.conf.ShutdownOnRemove = false
	p.conf.NoLegacyTelemetry = true
	return p, nil
}

// start starts raft. The lock is held.
func (l *Log) start() error {
	if l.shut {
		return errStopping
	}
	if l.engine.Load() != nil {
		return nil
	}
	p, err := l.open()
	if err != nil {
		return err
	}
	e := &engine{
		busy: make(chan struct{}, 1),
		id:   p.conf.LocalID, addr: raft.ServerAddress(p.conf.LocalID), store: p.store, snaps: p.snaps, trans: p.trans, heard: p.heard,
		notify: make(chan bool), done: make(chan struct{}), read: make(chan struct{}),
	}
	voter, err := l.storedVoter(p)
	if err = errors.Join(err, l.preload(p, voter)); err != nil {
		l.log.Warn("could not load the workshop data before finding the leader", "err", err)
	}
	var run cluster.Run
	if voter == e.id {
		if run, err = l.beginRun(p); err != nil {
			l.log.Warn("could not record this start in the replicated log's folder", "err", err)
		}
	}
	p.conf.NotifyCh = e.notify
	// A machine that has applied more than the newest snapshot holds goes on from
	// where it is: its readers never see the past again.
	p.conf.NoSnapshotRestoreOnStart = l.ahead(p.snaps)
	cache, err := raft.NewLogCache(cachedLogs, p.store)
	if err != nil {
		return errors.Join(err, p.close())
	}
	if e.raft, err = raft.NewRaft(p.conf, &fsm{m: l.cfg.Machine}, cache, p.store, p.snaps, p.trans); err != nil {
		return errors.Join(fmt.Errorf("could not start replication: %w", err), p.close())
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	if run.FirstTerm > 0 {
		e.saving.Go(func() {
			if err := l.saveRunStart(e, run); err != nil {
				l.log.Warn("could not save the workshop data's fingerprints", "err", err)
			}
		})
	}
	go e.readNotify(l.news)
	l.engine.Store(e)
	l.why.Store(nil)
	e.leadAlone(rpcTimeout)
	return nil
}

func (l *Log) ahead(snaps *raft.FileSnapshotStore) bool {
	applied, _ := l.cfg.Machine.Applied()
	list, err := snaps.List()
	return err == nil && len(list) > 0 && applied >= list[0].Index
}

// news puts a token into leading. It never waits.
func (l *Log) news(leads bool) {
	select {
	case l.leading <- leads:
	default:
	}
}

// readNotify takes what raft tells of its leadership; raft waits for that.
func (e *engine) readNotify(tell func(bool)) {
	defer close(e.read)
	for {
		select {
		case leads := <-e.notify:
			tell(leads)
		case <-e.done:
			return
		}
	}
}

// hasState reports whether anything was ever written.
func (e *engine) hasState() bool {
	has, err := raft.HasExistingState(e.store, e.store, e.snaps)
	return has || err != nil
}

func (e *engine) bootstrap() error {
	self := raft.Configuration{Servers: []raft.Server{{ID: e.id, Address: e.addr}}}
	if err := e.raft.BootstrapCluster(self).Error(); err != nil && !errors.Is(err, raft.ErrCantBootstrap) { // Form may be retried.
		return fmt.Errorf("could not create the workshop: %w", err)
	}
	e.leadAlone(rpcTimeout)
	return nil
}

func (e *engine) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(e.id), Addr: []byte(e.addr)}
}

// leadAlone makes the only voter stand for election at once: there is nobody
// whose heartbeat could be missing.
func (e *engine) leadAlone(within time.Duration) {
	if e.soleVoter() != e.id {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), within)
		defer cancel()
		req := &raft.TimeoutNowRequest{RPCHeader: e.header()}
		for e.raft.State() == raft.Follower && ctx.Err() == nil {
			var resp raft.TimeoutNowResponse
			if e.trans.TimeoutNow(e.id, e.addr, req, &resp) == nil {
				return
			}
			select {
			case <-time.After(20 * time.Millisecond):
			case <-e.done:
				return
			}
		}
	}()
}

// stopEngine stops raft and closes its files; why answers proposals from then
// on. The lock is held.
func (l *Log) stopEngine(why *cluster.Error) error {
	l.why.Store(why)
	e := l.engine.Swap(nil)
	if e == nil {
		return nil
	}
	e.cancel()
	select {
	case e.busy <- struct{}{}:
	case <-time.After(250 * time.Millisecond):
	}
	f := e.raft.Shutdown()
	e.store.release()
	// Closing the transport frees calls that hang on a dead peer.
	err := e.trans.Close()
	err = errors.Join(err, f.Error())
	close(e.done)
	<-e.read
	e.saving.Wait()
	l.news(false)
	return errors.Join(err, e.store.Close())
}

// apply commits an entry. If Raft shuts down between committing and applying one, it never answers, which would
// block every later proposal. So stopEngine waits briefly for this, and this doesn't outlast the engine.
func (e *engine) apply(data []byte) (raft.ApplyFuture, error) {
	select {
	case e.busy <- struct{}{}:
		defer func() { <-e.busy }()
	case <-e.done:
		return nil, raft.ErrRaftShutdown
	}
	f, answered := e.raft.Apply(data, applyTimeout), make(chan error, 1)
	go func() { answered <- f.Error() }()
	select {
	case err := <-answered:
		return f, err
	case <-e.done:
	}
	select {
	case err := <-answered:
		return f, err
	case <-time.After(time.Second):
		return nil, raft.ErrLeadershipLost // The outcome is unknown.
	}
}

// handOver gives leadership to another voter, if there is one. The lock is held.
func (l *Log) handOver(within time.Duration) {
	e := l.engine.Load()
	if e == nil || e.raft.State() != raft.Leader {
		return
	}
	others := 0
	for _, s := range e.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && s.ID != e.id {
			others++
		}
	}
	if others == 0 {
		return
	}
	done := make(chan error, 1)
	go func() { done <- e.raft.LeadershipTransfer().Error() }()
	select {
	case err := <-done:
		if err != nil {
			l.log.Warn("leadership transfer failed", "err", err)
		}
	case <-time.After(within):
		l.log.Warn("leadership transfer timed out", "waited", within)
	}
}

// noteFailedWrite asks watchOver to look at the disk now. It never waits.
func (l *Log) noteFailedWrite(err error) {
	select {
	case l.failed <- err:
	default:
	}
}

// lookEvery is how often the disk and the machine are looked at.
const lookEvery = time.Second

// watchOver stops raft when a write fails or the machine has halted, and
// starts it again when the disk can be written to.
func (l *Log) watchOver(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		var failed error
		select {
		case <-ctx.Done():
			return
		case failed = <-l.failed:
		case <-tick.C:
		}
		l.noteLeader()
		l.look(failed)
	}
}

func (l *Log) look(failed error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	free, err := l.cfg.Free(l.cfg.Dir)
	if err != nil {
		l.log.Warn("could not check disk space for the replicated log", "err", err)
		free = l.cfg.Reserve
	}
	running := l.engine.Load() != nil
	why, last := l.why.Load(), l.failure.Load()
	switch {
	case running && l.cfg.Machine.Halted() != nil:
		halted := l.cfg.Machine.Halted()
		l.log.Error("replication stopped: this server can no longer apply changes", "err", halted)
		l.halt(cluster.Errorf(cluster.Unavailable, "%v", halted))
	case running && failed != nil && !isFull(failed):
		l.log.Error("could not write to the replicated log: transferring leadership and stopping replication", "err", failed)
		l.halt(l.noteFailure(failed))
	case running && failed != nil:
		l.log.Error("the disk is full and the reserve is used up: transferring leadership and stopping replication; workshop data is still readable on this server", "free_bytes", free)
		l.halt(l.noteFailure(failed))
	case !running && why != nil && why.Code == cluster.NoSpace && free >= ballastStep,
		!running && last != nil && last.why == why && time.Since(last.at) >= diskRetry:
		l.log.Info("trying to resume replication", "free_bytes", free)
		if err := l.resume(); err != nil {
			l.log.Error("could not resume replication", "err", err)
		}
	}
	if l.engine.Load() != nil {
		l.manageReserve(free)
	}
}

// halt hands over and stops. The lock is held.
func (l *Log) halt(why *cluster.Error) {
	l.why.Store(why)
	l.handOver(2 * time.Second)
	if err := l.stopEngine(why); err != nil {
		l.log.Warn("could not stop replication cleanly", "err", err)
	}
}
