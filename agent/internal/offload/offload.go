// Package offload moves older files from a server's disk to the backup bucket when the disk is
// short, and brings them back when the setting is turned off.
//
// A server deletes its copy only after the bucket's copy has been read back and verified, and its
// own state.PutOffloaded has been committed. It deletes a record only while it holds a verified
// copy. A crash between any two steps therefore leaves an extra copy, never a missing one.
//
//	offload.go    the service's loop and status    evict.go    choosing and dropping files
//	bucket.go     reaching a bucket, also through another server
//	bringback.go  undoing it all                   gate.go     holding jobs whose inputs are unreachable
//
// copies.Offloaded reads the files.
package offload

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/state"
)

// Mirror is the part of copies.Mirror that the service uses.
type Mirror interface {
	Open(context.Context, cluster.Ref) (blob.File, error)
	LastRead(cluster.Ref) time.Time
	Lost(...cluster.Ref)
}

// Config configures a Service.
type Config struct {
	Machine *state.Machine
	Propose cluster.Proposer
	Local   *blob.Dir
	Mirror  Mirror
	Host    Host
	Logger  *slog.Logger
}

// Host is the server that a Service runs on. Its answers can change at any time.
type Host interface {
	Enabled() bool    // whether the setting is on for this server
	Bucket() Bucket   // its own, or nil
	Others() []Server // the other storage servers that are online
}

// Service offloads the files of one storage server.
type Service struct {
	cfg  Config
	log  *slog.Logger
	wake chan struct{}

	mu      sync.Mutex
	wanted  int64         // bytes that MakeRoom has asked for since the last pass began
	next    chan struct{} // closed when the next pass to begin has ended
	status  Status
	failing bool // the last pass could not reach the bucket or commit
}

// Status describes the files in use that this server streams instead of storing.
type Status struct {
	Files   int
	Bytes   int64
	Problem string // why files can't be moved at the moment
}

// New returns a Service. It does nothing until Run is called.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, log: cfg.Logger.With("component", "offload"), wake: make(chan struct{}, 1), next: make(chan struct{})}
}

// Status returns the state as of a few seconds ago.
func (s *Service) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

const (
	checkInterval = 250 * time.Millisecond // between measurements of the disk, while the setting is on
	idleInterval  = 2 * time.Second        // between passes otherwise, and between counts
	retryInterval = 5 * time.Second        // after a pass that failed
	commitTimeout = 30 * time.Second
)

// Run moves files until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var counting sync.WaitGroup
	defer counting.Wait()
	counting.Go(func() { s.maintainRecords(ctx) })
	for {
		timer := time.NewTimer(s.pass(ctx))
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-s.wake:
			timer.Stop()
		case <-timer.C:
		}
	}
}

// pass moves files in the direction that the setting asks for, and returns the time until the next pass.
func (s *Service) pass(ctx context.Context) time.Duration {
	s.mu.Lock()
	wanted, done := s.wanted, s.next
	s.wanted, s.next = 0, make(chan struct{})
	s.mu.Unlock()
	defer close(done)

	var err error
	pause := idleInterval
	if s.cfg.Host.Enabled() {
		pause = checkInterval
		var exhausted bool
		if exhausted, err = s.evict(ctx, wanted); exhausted {
			pause = idleInterval // Listing the candidates reads every table.
		}
	} else {
		err = s.bringBack(ctx)
	}
	problem := ""
	if err != nil && ctx.Err() == nil {
		problem, pause = cluster.MessageOf(err), retryInterval
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if problem != "" && problem != s.status.Problem {
		s.log.Warn("could not move files between the disk and the backup bucket; will retry", "err", err)
	}
	s.status.Problem, s.failing = problem, err != nil
	return pause
}

// maintainRecords keeps the counts current, and sweeps the records of deleted files.
func (s *Service) maintainRecords(ctx context.Context) {
	tick := time.NewTicker(idleInterval)
	defer tick.Stop()
	var seen [2]int64
	var checked time.Time
	for {
		index, _ := s.cfg.Machine.Applied()
		left, _ := s.cfg.Local.Left() // It only signals that the disk has changed.
		if now := [2]int64{int64(index), left}; now != seen || time.Since(checked) > time.Hour {
			seen, checked = now, time.Now()
			s.count(ctx)
			if s.cfg.Machine.OffloadSweepDue(checked) && s.commit(ctx, &state.SweepOffloaded{}) != nil {
				checked = time.Time{} // Try again on the next tick.
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (s *Service) count(ctx context.Context) {
	files, bytes := 0, int64(0)
	for _, f := range s.cfg.Machine.OffloadedInUse() {
		if _, here := s.cfg.Local.Has(ctx, f.Ref); !here {
			files, bytes = files+1, bytes+f.Size
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Files, s.status.Bytes = files, bytes
}

// commit returns once this server has applied the command, so that its readers see the change.
func (s *Service) commit(ctx context.Context, cmd cluster.Command) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	out, err := s.cfg.Propose.Propose(ctx, cmd)
	if err != nil {
		return err
	}
	return s.cfg.Machine.Await(ctx, out.Index)
}
