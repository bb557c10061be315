package upkeep

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
)

// References describes which blobs the tables need.
type References struct {
	Named map[cluster.Ref]bool
	// JobsSince is when the earliest attempt of any unfinished job began, by this machine's clock.
	// It is zero if there is none.
	JobsSince time.Time
}

// PurgerConfig configures a Purger.
type PurgerConfig struct {
	Local *blob.Dir
	// Wanted reports whether space should be freed now.
	Wanted func() bool
	// Named returns the blobs that this server's tables refer to. The tables may be out of date.
	Named func() map[cluster.Ref]bool
	// Confirm returns the references at an index that the leader confirmed after the call began.
	// It fails if nothing may be deleted now.
	Confirm func(ctx context.Context) (References, error)
	// Offloaded reports whether the tables may have referred to a blob that wasn't stored here.
	Offloaded func(cluster.Ref) bool
	// Removed is called with the blobs that were removed.
	Removed func(refs []cluster.Ref)
	Now     func() time.Time // nil = time.Now
	Logger  *slog.Logger
}

// Purger removes deleted files without Sweep's two days of waiting. It writes nothing to the disk.
//
// A blob that no row refers to is either deleted or about to be committed. The Purger removes it
// once it has been unreferenced for longer than a request takes to commit, and only if
//
//   - it was stored once and then referenced, so its only writer has committed; or
//   - it is older than every unfinished job's attempts, and any other writer is done: a row referred
//     to it after it was last stored, the agent has restarted since, or an hour has passed.
type Purger struct {
	cfg     PurgerConfig
	log     *slog.Logger
	started time.Time
	listed  time.Time // when the store was last listed; only Purge uses it

	mu      sync.Mutex
	blobs   map[cluster.Ref]*tracked
	problem error
}

// tracked is a blob's history in the tables since the agent started.
type tracked struct {
	referenced time.Time // when a row was last seen to refer to it; zero = never
	unused     time.Time // since when no row has; zero = in use
}

const (
	purgeEvery     = 5 * time.Second
	settleFor      = 25 * time.Second // longer than a gateway request waits for its commit
	abandonedAfter = time.Hour
	relistEvery    = 10 * time.Minute
)

// NewPurger returns a Purger. Call it before anything stores blobs.
func NewPurger(cfg PurgerConfig) *Purger {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Purger{cfg: cfg, log: cfg.Logger.With("component", "purge"), started: cfg.Now(), blobs: map[cluster.Ref]*tracked{}}
}

// Referenced records that rows refer to blobs now. Call it after every change of the tables.
func (p *Purger) Referenced(refs []cluster.Ref) {
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ref := range refs {
		p.blobs[ref] = &tracked{referenced: now}
	}
}

// Run purges whenever space is wanted, until ctx ends.
func (p *Purger) Run(ctx context.Context) error {
	tick := time.NewTicker(purgeEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		err := p.Purge(ctx)
		if err != nil && ctx.Err() == nil && p.Problem() == nil {
			p.log.Warn("could not remove deleted files", "err", err)
		}
		p.mu.Lock()
		p.problem = err
		p.mu.Unlock()
	}
}

// Problem returns why Run's last attempt to remove files failed, or nil.
func (p *Purger) Problem() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.problem
}

// Purge removes the blobs that are safe to remove, if space is wanted.
func (p *Purger) Purge(ctx context.Context) error {
	now, wanted := p.cfg.Now(), p.cfg.Wanted()
	if relist := now.Sub(p.listed) >= relistEvery; relist {
		if err := p.trackStored(); err != nil {
			return err
		}
		p.listed = now
	} else if !wanted {
		return nil
	}
	due := p.candidates(now)
	if !wanted {
		return nil
	}
	trash, err := p.cfg.Local.Trash()
	if err != nil || len(due)+len(trash) == 0 {
		return err
	}
	refs, err := p.cfg.Confirm(ctx)
	if err != nil {
		return err
	}
	var removed []cluster.Ref
	var bytes int64
	for _, c := range due {
		jobMayCommit := !c.committed && !refs.JobsSince.IsZero() && !c.Changed.Before(refs.JobsSince)
		// Tables that refer to nothing may be new ones, which can't judge older files.
		if refs.Named[c.Ref] || jobMayCommit || len(refs.Named) == 0 && !c.referenced {
			continue
		}
		done, derr := p.remove(c.Kept)
		if err = errors.Join(err, derr); done {
			removed, bytes = append(removed, c.Ref), bytes+c.Size
		}
	}
	emptied, terr := p.cfg.Local.Purge(now.Add(-settleFor), func(ref cluster.Ref) bool { return refs.Named[ref] || len(refs.Named) == 0 })
	if len(removed)+emptied > 0 {
		p.cfg.Removed(removed)
		p.log.Info("removed deleted files to free space", "files", len(removed), "bytes", bytes, "from_trash", emptied)
	}
	return errors.Join(err, terr)
}

// remove deletes a blob, unless it has been referenced or stored again since it became a candidate.
func (p *Purger) remove(k blob.Kept) (bool, error) {
	p.mu.Lock()
	t := p.blobs[k.Ref]
	unused := !t.unused.IsZero()
	p.mu.Unlock()
	if !unused {
		return false, nil
	}
	done, err := p.cfg.Local.Delete(k)
	if done {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.blobs[k.Ref] == t {
			delete(p.blobs, k.Ref)
		}
	}
	return done, err
}

// trackStored starts tracking the stored blobs that no row has referred to since the agent started.
func (p *Purger) trackStored() error {
	all, err := p.cfg.Local.List()
	if err != nil {
		return fmt.Errorf("could not list stored files: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range all {
		if p.blobs[k.Ref] == nil {
			p.blobs[k.Ref] = &tracked{}
		}
	}
	return nil
}

// candidate is an unreferenced blob that nothing but a job could still commit.
type candidate struct {
	blob.Kept
	referenced bool // a row has referred to it since the agent started
	committed  bool // no job can be about to commit it either
}

// candidates updates which blobs are unused, and returns those that have been for long enough.
func (p *Purger) candidates(now time.Time) (out []candidate) {
	named := p.cfg.Named()
	p.mu.Lock()
	defer p.mu.Unlock()
	for ref, t := range p.blobs {
		switch {
		case named[ref]:
			t.referenced, t.unused = now, time.Time{}
			continue
		case t.unused.IsZero():
			t.unused = now
			continue
		case now.Sub(t.unused) < settleFor:
			continue
		}
		k, here := p.cfg.Local.Stat(ref)
		if !here {
			delete(p.blobs, ref)
			continue
		}
		c := candidate{Kept: k, referenced: !t.referenced.IsZero()}
		c.committed = c.referenced && k.Changed.Before(t.unused) && p.cfg.Local.StoredOnce(ref) && !p.cfg.Offloaded(ref)
		age := now.Sub(k.Changed)
		writersDone := t.referenced.After(k.Changed) || k.Changed.Before(p.started) || age >= abandonedAfter
		if age >= settleFor && (c.committed || writersDone) {
			out = append(out, c)
		}
	}
	return out
}
