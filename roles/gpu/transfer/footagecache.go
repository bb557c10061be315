package transfer

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
)

const (
	footageIdle       = time.Hour // unused footage is removed after this long
	footageSweepEvery = time.Minute
	evictTimeout      = 10 * time.Second // for removing the copies of one file
)

// FootageStore is the machine's own blob store. *blob.Dir implements it.
type FootageStore interface {
	Has(context.Context, blob.Ref) (int64, bool)
	Remove(blob.Ref) error
	// Room returns an error unless the disk has space for n more bytes.
	Room(n int64) error
}

// FootageCacheConfig configures a FootageCache.
type FootageCacheConfig struct {
	Store FootageStore // required
	// RemoveBlobs also evicts blobs that were downloaded for a job. It must be false on a
	// machine that stores the workshop's files.
	RemoveBlobs bool
	// Journal is a folder that records those downloads, so that they are still evicted after a
	// crash. With "" they are not.
	Journal string
	Logger  *slog.Logger // required
}

// FootageCache tracks the copies of large inputs on one machine. A copy stays for the next job
// until it has been unused for an hour, its space is needed, or the agent stops. Footage that a
// job is using is never removed. It is safe for concurrent use.
type FootageCache struct {
	cfg     FootageCacheConfig
	journal downloadJournal

	mu         sync.Mutex // held during eviction, so no job acquires a file that is being removed
	entries    map[blob.Ref]*footageEntry
	generation int
}

type footageEntry struct {
	ref        blob.Ref
	users      int
	lastUsed   time.Time
	downloaded bool // the blob was not on this machine before a job needed it
	generation int  // changes on eviction, which invalidates records of earlier uploads
	copies     map[string]func(context.Context) error
}

// NewFootageCache returns a cache that holds the downloads an earlier run of the agent left behind.
func NewFootageCache(cfg FootageCacheConfig) *FootageCache {
	c := &FootageCache{cfg: cfg, entries: map[blob.Ref]*footageEntry{}}
	if !cfg.RemoveBlobs {
		// The machine now stores the workshop's files, so an earlier download may become the only copy.
		c.logJournalError(downloadJournal(cfg.Journal).clear())
		return c
	}
	c.journal = downloadJournal(cfg.Journal)
	refs, err := c.journal.list()
	c.logJournalError(err)
	for _, ref := range refs {
		e := c.entry(ref)
		e.downloaded, e.lastUsed = true, time.Now()
	}
	return c
}

// logJournalError only logs, because a job can run without the journal.
func (c *FootageCache) logJournalError(err error) {
	if err != nil {
		c.cfg.Logger.Warn("could not update the footage cache index", "err", err)
	}
}

// entry returns a file's entry, which it creates if necessary.
func (c *FootageCache) entry(ref blob.Ref) *footageEntry {
	if c.entries[ref] == nil {
		c.generation++
		c.entries[ref] = &footageEntry{ref: ref, generation: c.generation, copies: map[string]func(context.Context) error{}}
	}
	return c.entries[ref]
}

// Run evicts idle footage until ctx ends, and then all footage that is not in use.
func (c *FootageCache) Run(ctx context.Context) error {
	tick := time.NewTicker(footageSweepEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.evictWhile(ctx, func(e *footageEntry) bool { return time.Since(e.lastUsed) >= footageIdle })
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
			c.EvictUnused(last)
			cancel()
			return nil
		}
	}
}

// acquire protects a file from eviction until release is called, and returns its generation.
func (c *FootageCache) acquire(ctx context.Context, ref blob.Ref) (generation int, release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entry(ref)
	if _, present := c.cfg.Store.Has(ctx, ref); !present {
		e.downloaded = true
		c.logJournalError(c.journal.add(ref))
	}
	e.users++
	return e.generation, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.users--
		e.lastUsed = time.Now()
	}
}

// addCopy records how to remove one copy of an acquired file.
func (c *FootageCache) addCopy(ref blob.Ref, location string, remove func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[ref].copies[location] = remove
}

// EvictUnused evicts all footage that no job is using.
func (c *FootageCache) EvictUnused(ctx context.Context) {
	c.evictWhile(ctx, func(*footageEntry) bool { return true })
}

// makeRoom evicts unused footage until n more bytes fit, or none is left.
func (c *FootageCache) makeRoom(ctx context.Context, n int64) {
	c.evictWhile(ctx, func(*footageEntry) bool { return c.cfg.Store.Room(n) != nil })
}

// evictWhile evicts unused files, least recently used first, while the condition holds.
func (c *FootageCache) evictWhile(ctx context.Context, condition func(*footageEntry) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	byAge := func(a, b *footageEntry) int { return a.lastUsed.Compare(b.lastUsed) }
	for _, e := range slices.SortedFunc(maps.Values(c.entries), byAge) {
		if e.users > 0 {
			continue
		}
		if !condition(e) {
			return
		}
		c.evict(ctx, e)
	}
}

// evict removes a file's copies. Copies that cannot be removed now are retried by a later sweep.
func (c *FootageCache) evict(ctx context.Context, e *footageEntry) {
	ctx, cancel := context.WithTimeout(ctx, evictTimeout)
	defer cancel()
	c.generation++
	e.generation = c.generation
	for location, remove := range e.copies {
		if err := remove(ctx); err != nil {
			c.cfg.Logger.Debug("could not remove footage from ComfyUI", "ref", e.ref.Short(), "err", err)
			continue
		}
		delete(e.copies, location)
	}
	if c.cfg.RemoveBlobs && e.downloaded {
		if err := c.cfg.Store.Remove(e.ref); err != nil {
			c.cfg.Logger.Warn("could not remove cached footage; will retry", "ref", e.ref.Short(), "err", err)
			return
		}
		c.logJournalError(c.journal.remove(e.ref))
	}
	if len(e.copies) == 0 {
		delete(c.entries, e.ref)
	}
}
