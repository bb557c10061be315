package copies

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// Changes tells what moved in the table; state.Watcher is one.
type Changes interface {
	Next(ctx context.Context) (cluster.Change, error)
	Close()
}

// MirrorConfig of a Mirror.
type MirrorConfig struct {
	Client *peer.Client
	Local  *blob.Dir
	Others Holders // the other nodes that keep blobs
	// Last is asked for what no other node has, as after the loss of all of them.
	// Nil: there is nobody.
	Last func(ctx context.Context, ref cluster.Ref) (io.ReadCloser, int64, error)
	// Offloaded reads the blobs that may stay in the backup bucket. Nil: there are none.
	Offloaded *Offloaded
	// Losses knows which blobs are marked as lost. Nil: none are.
	Losses Losses
	// CatchUp runs before a lease is checked against the table, and fails if the table may be too old
	// to contain it. Nil: the table is always current.
	CatchUp func(context.Context, jobs.Lease) error
	// Refs lists what rows that moved refer to; all rows when Tables["all"] is set.
	Refs   func(cluster.Change) []cluster.Ref
	Watch  func() Changes
	Logger *slog.Logger
}

// Mirror is the blob store of a node that keeps blobs: everything that the
// table refers to is copied here as soon as another holder has it, and what is
// asked for before that is fetched then. Offloaded blobs are streamed instead.
type Mirror struct {
	cfg    MirrorConfig
	log    *slog.Logger
	flight singleflight.Group

	mu      sync.Mutex
	missing map[cluster.Ref]bool
	here    map[cluster.Ref]bool // seen here since the start: not looked for again
	// inBucket has the blobs that the table refers to, and that are offloaded and not here.
	inBucket map[cluster.Ref]bool
	lastRead map[cluster.Ref]time.Time // since the start
}

var _ blob.Store = (*Mirror)(nil)

// NewMirror returns one.
func NewMirror(cfg MirrorConfig) *Mirror {
	return &Mirror{
		cfg: cfg, log: cfg.Logger.With("component", "mirror"),
		missing: map[cluster.Ref]bool{}, here: map[cluster.Ref]bool{}, inBucket: map[cluster.Ref]bool{}, lastRead: map[cluster.Ref]time.Time{},
	}
}

// Put keeps a blob here; the other holders fetch it once a row names it.
func (m *Mirror) Put(ctx context.Context, r io.Reader, size int64) (blob.Ref, int64, error) {
	return m.cfg.Local.Put(ctx, r, size)
}

// Has reports a blob that is here or offloaded. It must not be called while a table is being read.
func (m *Mirror) Has(ctx context.Context, ref blob.Ref) (int64, bool) {
	if size, here := m.cfg.Local.Has(ctx, ref); here {
		return size, true
	}
	return m.cfg.Offloaded.size(ref)
}

// Open returns a verified blob, fetched from another holder if it is not here
// or damaged. An offloaded one is streamed.
func (m *Mirror) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	return m.open(ctx, ref, m.openLocal)
}

// OpenForBackup is like Open, but doesn't change LastRead, because a backup also reads files that nobody uses.
func (m *Mirror) OpenForBackup(ctx context.Context, ref blob.Ref) (blob.File, error) {
	return m.open(ctx, ref, m.cfg.Local.Open)
}

func (m *Mirror) open(ctx context.Context, ref blob.Ref, openLocal func(context.Context, blob.Ref) (blob.File, error)) (blob.File, error) {
	f, err := openLocal(ctx, ref)
	if !ref.Valid() || !absentOrCorrupt(err) {
		return f, err
	}
	if m.IsLost(ref) {
		return nil, blob.ErrLost
	}
	if _, offloaded := m.cfg.Offloaded.size(ref); offloaded {
		return m.cfg.Offloaded.Open(ctx, ref)
	}
	if ferr := m.fetch(ctx, ref); ferr != nil {
		if cluster.CodeOf(err) == cluster.Internal {
			return nil, err // damaged here, and nobody has another
		}
		return nil, ferr
	}
	return m.cfg.Local.Open(ctx, ref)
}

func absentOrCorrupt(err error) bool {
	code := cluster.CodeOf(err)
	return code == cluster.NotFound || code == cluster.Internal
}

// openLocal opens this server's own copy, and records the time for LastRead.
func (m *Mirror) openLocal(ctx context.Context, ref blob.Ref) (blob.File, error) {
	f, err := m.cfg.Local.Open(ctx, ref)
	if err == nil {
		m.noteRead(ref)
	}
	return f, err
}

func (m *Mirror) noteRead(ref cluster.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastRead[ref] = time.Now()
}

// LastRead returns when this server's copy of a blob was last opened, except to back it up or
// replicate it. It is zero if that was before the agent started.
func (m *Mirror) LastRead(ref cluster.Ref) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lastRead[ref]
}

// fetch copies one blob here, once however many ask.
func (m *Mirror) fetch(ctx context.Context, ref cluster.Ref) error {
	_, err, _ := m.flight.Do(string(ref), func() (any, error) {
		ctx := context.WithoutCancel(ctx)
		if m.cfg.Local.BringBack(ref) {
			if f, err := m.cfg.Local.Open(ctx, ref); err == nil {
				return nil, f.Close()
			}
		}
		err := carrier{m.cfg.Client, m.log}.fetch(ctx, m.cfg.Local, m.cfg.Others(), ref, jobs.Lease{})
		if err != nil && m.cfg.Last != nil && m.last(ctx, ref) == nil {
			err = nil
		}
		return nil, err
	})
	return err
}

// last copies one blob from where it was kept.
func (m *Mirror) last(ctx context.Context, ref cluster.Ref) error {
	r, size, err := m.cfg.Last(ctx, ref)
	if err != nil {
		return err
	}
	defer r.Close()
	got, _, err := m.cfg.Local.Put(ctx, r, size)
	if err == nil && got != ref {
		err = cluster.Errorf(cluster.Internal, "the backup copy of file %s is corrupt", ref.Short())
	}
	return err
}

// Missing counts what the table refers to and is not here, apart from lost blobs.
func (m *Mirror) Missing() int { return len(m.Wanted()) }

// Lost notes that files which the table names are not here any more: they are had
// from elsewhere, unless they are offloaded.
func (m *Mirror) Lost(refs ...cluster.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ref := range refs {
		delete(m.lastRead, ref)
		m.noteAbsent(ref)
	}
}

// noteAbsent records a blob that the table refers to and that is not here. The lock is held.
func (m *Mirror) noteAbsent(ref cluster.Ref) {
	delete(m.here, ref)
	if _, offloaded := m.cfg.Offloaded.size(ref); offloaded {
		m.inBucket[ref] = true
		delete(m.missing, ref)
	} else {
		m.missing[ref] = true
		delete(m.inBucket, ref)
	}
}

// noteHere is the opposite of noteAbsent.
func (m *Mirror) noteHere(ref cluster.Ref) {
	m.here[ref] = true
	delete(m.missing, ref)
	delete(m.inBucket, ref)
}

// Named tells what the table names: nothing else is missing. What was discarded is
// not here any more.
func (m *Mirror) Named(named map[cluster.Ref]bool, discarded ...cluster.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ref := range discarded {
		delete(m.here, ref)
	}
	unnamed := func(ref cluster.Ref, _ bool) bool { return !named[ref] }
	maps.DeleteFunc(m.missing, unnamed)
	maps.DeleteFunc(m.here, unnamed)
	maps.DeleteFunc(m.inBucket, unnamed)
	maps.DeleteFunc(m.lastRead, func(ref cluster.Ref, _ time.Time) bool { return !named[ref] })
}

// Here counts what the table names and is here.
func (m *Mirror) Here() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.here)
}

// Holds reports whether the table names a file that is here or offloaded.
func (m *Mirror) Holds(ref cluster.Ref) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.here[ref] || m.inBucket[ref]
}

// MissingRefs are some of what Missing counts, at most n, each by its beginning.
func (m *Mirror) MissingRefs(n int) (out []string) {
	for _, ref := range m.Wanted() {
		out = append(out, string(ref[:refBegin]))
	}
	slices.Sort(out)
	return out[:min(n, len(out))]
}

// refBegin is enough of a name to tell one file from another.
const refBegin = 16

// lookAgain is how often what is missing is tried to be had.
const lookAgain = 2 * time.Second

// Run copies until ctx ends.
func (m *Mirror) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wake := make(chan struct{}, 1)
	w := m.cfg.Watch()
	defer w.Close()
	all := cluster.Change{Tables: map[string]uint64{"all": 1}}
	m.want(ctx, all)
	wg.Go(func() { m.copy(ctx, wake) })
	for {
		ch, err := w.Next(ctx)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		if m.want(ctx, ch) {
			select {
			case wake <- struct{}{}:
			default:
			}
		}
	}
}

// want notes what is not here of what moved.
func (m *Mirror) want(ctx context.Context, ch cluster.Change) bool {
	if ch.Tables["offloaded"] > 0 && m.recordsChanged() {
		ch = cluster.Change{Tables: map[string]uint64{"all": 1}}
	}
	refs := m.cfg.Refs(ch)
	m.mu.Lock()
	defer m.mu.Unlock()
	if ch.Tables["all"] > 0 {
		clear(m.missing)
		clear(m.inBucket)
	}
	for _, ref := range refs {
		if m.here[ref] || !ref.Valid() {
			continue
		}
		if _, here := m.cfg.Local.Has(ctx, ref); here {
			m.noteHere(ref)
		} else {
			m.noteAbsent(ref)
		}
	}
	return len(m.missing) > 0
}

// recordsChanged reports whether a blob that is not here has become offloaded, or ceased to be.
func (m *Mirror) recordsChanged() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for ref := range m.missing {
		if _, offloaded := m.cfg.Offloaded.size(ref); offloaded {
			return true
		}
	}
	for ref := range m.inBucket {
		if _, offloaded := m.cfg.Offloaded.size(ref); !offloaded {
			return true
		}
	}
	return false
}

// backAtOnce is how many files are brought back from backups at the same time: with a
// bucket most of the time goes into waiting.
const backAtOnce = 6

// atOnce is how many files are copied at the same time. From another node it is one
// after the other: a link carries one transfer faster than two.
func (m *Mirror) atOnce() int {
	if m.cfg.Last != nil && len(m.cfg.Others()) == 0 {
		return backAtOnce
	}
	return 1
}

func (m *Mirror) copyOne(ctx context.Context, ref cluster.Ref) {
	if _, here := m.cfg.Local.Has(ctx, ref); !here {
		if _, offloaded := m.cfg.Offloaded.size(ref); offloaded {
			return // want moves it to inBucket
		}
		if err := m.fetch(ctx, ref); err != nil {
			m.log.Debug("could not replicate a file to this machine; will retry", "ref", ref.Short(), "err", err)
			return
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, here := m.cfg.Local.Has(ctx, ref); here { // It may already have been offloaded again.
		m.noteHere(ref)
	}
}

// copy fetches what is missing.
func (m *Mirror) copy(ctx context.Context, wake <-chan struct{}) {
	tick := time.NewTicker(lookAgain)
	defer tick.Stop()
	var searched time.Time // for lost blobs
	for ctx.Err() == nil {
		refs := m.Wanted()
		if time.Since(searched) >= searchLostEvery {
			refs, searched = m.absent(), time.Now()
		}
		var group errgroup.Group
		group.SetLimit(m.atOnce())
		for _, ref := range refs {
			if ctx.Err() != nil {
				break
			}
			group.Go(func() error { m.copyOne(ctx, ref); return nil })
		}
		_ = group.Wait() // none of them fails
		select {
		case <-ctx.Done():
		case <-wake:
		case <-tick.C:
		}
	}
}
