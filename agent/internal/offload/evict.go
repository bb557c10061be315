package offload

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	// MinSize is the size in bytes of the smallest file that is offloaded. A five-second clip can be
	// well under 1 MB.
	MinSize = 256 << 10

	parallelFiles = 4
	roomTimeout   = 30 * time.Second // the longest wait in MakeRoom
)

// MakeRoom is for a write of n bytes that fits has refused. It offloads files and waits until fits
// succeeds, nothing more can be offloaded, or 30 seconds have passed. Offloading continues after
// that, so a later attempt may succeed. It returns the last result of fits.
func (s *Service) MakeRoom(ctx context.Context, n int64, fits func() error) error {
	err := fits()
	if cluster.CodeOf(err) != cluster.NoSpace || !s.cfg.Host.Enabled() {
		return err
	}
	s.mu.Lock()
	s.wanted = max(s.wanted, n)
	done, failing := s.next, s.failing
	s.mu.Unlock()
	if failing {
		return err
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for cluster.CodeOf(err) == cluster.NoSpace {
		select {
		case <-ctx.Done():
			return fits()
		case <-done:
			return fits()
		case <-tick.C:
			err = fits()
		}
	}
	return err
}

// excess returns how many bytes must be freed so that n more fit below a use of the disk in per
// cent. A negative result is the room to spare.
func (s *Service) excess(percent, n int64) (int64, error) {
	over, err := s.cfg.Local.Excess(percent)
	if err != nil || over > 0 {
		return over + n, err
	}
	used, err := s.cfg.Local.Excess(0)
	if err != nil {
		return 0, err
	}
	usage, err := s.cfg.Local.Usage()
	return used + n - usage.Total/100*percent, err
}

// evict does nothing unless the disk is short or room is wanted. It then offloads files until the
// disk is down to blob.RelievedAt and the wanted bytes fit below blob.ShortAt. It reports whether
// it ran out of files first.
func (s *Service) evict(ctx context.Context, wanted int64) (exhausted bool, err error) {
	if short, err := s.cfg.Local.Short(); err != nil || !short && wanted == 0 {
		return false, err
	}
	if err := s.cfg.Machine.Permits(state.KindPutOffloaded); err != nil {
		return false, err
	}
	queue, err := s.candidates()
	if err != nil || len(queue) == 0 {
		return true, err
	}
	if over, err := s.excess(blob.NewUntil, wanted); err != nil || over > totalSize(queue) {
		wanted = 0 // It wouldn't fit anyway, so don't empty the disk for it.
	}
	bucket, err := s.findBucket(ctx)
	if err != nil {
		return false, err
	}
	e := &eviction{Service: s, bucket: bucket, wanted: wanted, queue: queue}
	var workers sync.WaitGroup
	for range parallelFiles {
		workers.Go(func() { e.work(ctx) })
	}
	workers.Wait()
	if e.moved > 0 {
		s.log.Info("moved files to the backup bucket", "files", e.moved, "bytes", e.movedBytes)
	}
	return e.moved == 0, e.failure
}

// eviction is one run through the candidates.
type eviction struct {
	*Service
	bucket Bucket
	wanted int64

	lock       sync.Mutex
	queue      []candidate
	inFlight   int64 // bytes
	moved      int
	movedBytes int64
	failure    error
}

func (e *eviction) work(ctx context.Context) {
	for ctx.Err() == nil && e.cfg.Host.Enabled() {
		c, ok := e.take()
		if !ok {
			return
		}
		e.finish(c, e.drop(ctx, c))
	}
}

// take returns the next file, unless those in flight free enough space.
func (e *eviction) take() (candidate, bool) {
	e.lock.Lock()
	defer e.lock.Unlock()
	if len(e.queue) == 0 {
		return candidate{}, false
	}
	c := e.queue[0]
	need, err := e.excess(blob.ShortAt, e.wanted)
	if err == nil && !c.queued { // A waiting job's input leaves only while the disk is still short.
		var relief int64
		relief, err = e.cfg.Local.Excess(blob.RelievedAt)
		need = max(need, relief)
	}
	if e.failure = cmp.Or(e.failure, err); err != nil || need <= e.inFlight {
		return candidate{}, false
	}
	e.queue, e.inFlight = e.queue[1:], e.inFlight+c.size
	return c, true
}

func (e *eviction) finish(c candidate, err error) {
	e.lock.Lock()
	defer e.lock.Unlock()
	e.inFlight -= c.size
	switch cluster.CodeOf(err) {
	case "":
		e.moved, e.movedBytes = e.moved+1, e.movedBytes+c.size
	case cluster.Internal, cluster.NotFound: // Other files may still work.
		e.failure = err
	default:
		e.failure, e.queue = err, nil
	}
}

// drop offloads one file. The order of its steps makes a crash harmless.
func (e *eviction) drop(ctx context.Context, c candidate) error {
	if _, here := e.cfg.Local.Has(ctx, c.ref); !here { // It has been deleted since.
		return nil
	}
	store, err := e.bucket.Offload(ctx, c.ref)
	if err != nil {
		return err
	}
	if err := e.commit(ctx, &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: c.ref, Size: c.size, Store: store}}}); err != nil {
		return err
	}
	if _, recorded := e.cfg.Machine.Offloaded(c.ref); !recorded { // Another server is bringing files back.
		return nil
	}
	if err := e.cfg.Local.Remove(c.ref); err != nil {
		return err
	}
	e.cfg.Mirror.Lost(c.ref)
	return nil
}

// candidate is a local file that may be offloaded.
type candidate struct {
	ref      cluster.Ref
	size     int64
	lastUsed time.Time
	queued   bool // an unfinished job needs it
}

func totalSize(all []candidate) (sum int64) {
	for _, c := range all {
		sum += c.size
	}
	return sum
}

// candidates lists the least recently used file first, and the inputs of unfinished jobs last.
func (s *Service) candidates() (out []candidate, err error) {
	stored, err := s.cfg.Local.List()
	if err != nil {
		return nil, err
	}
	media, queued := movable(s.cfg.Machine)
	for _, k := range stored {
		if media[k.Ref] && k.Size >= MinSize {
			lastUsed := k.Changed
			if read := s.cfg.Mirror.LastRead(k.Ref); read.After(lastUsed) {
				lastUsed = read
			}
			out = append(out, candidate{k.Ref, k.Size, lastUsed, queued[k.Ref]})
		}
	}
	slices.SortFunc(out, func(a, b candidate) int {
		switch {
		case a.queued == b.queued:
			return cmp.Or(a.lastUsed.Compare(b.lastUsed), cmp.Compare(a.ref, b.ref))
		case a.queued:
			return 1
		}
		return -1
	})
	return out, nil
}

// movable returns the blobs that may be offloaded: uploads, results, their proxies, job inputs,
// handout files and participants' own models. Posters, documents and job history always stay, and
// so do previews and deleted takes, which soon expire. queued has the inputs of unfinished jobs.
func movable(m *state.Machine) (media, queued map[cluster.Ref]bool) {
	media, queued = map[cluster.Ref]bool{}, map[cluster.Ref]bool{}
	m.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			for _, in := range j.Inputs {
				media[in.Ref] = true
				queued[in.Ref] = queued[in.Ref] || !j.State.Ended()
			}
			return true
		})
	})
	m.Classroom(func(t *classroom.Table) {
		for _, h := range t.Snapshot().Handouts {
			for _, in := range h.Inputs {
				media[in.Ref] = true
			}
		}
	})
	for _, ref := range m.Catalogue().Refs() {
		media[ref] = true
	}
	var snapshot files.Snapshot
	m.Files(func(t *files.Table) { snapshot = t.Snapshot() })
	var staying []cluster.Ref
	for _, home := range snapshot.Homes {
		for _, d := range home.Docs {
			staying = append(staying, d.Ref)
		}
		for _, f := range home.Files {
			staying = append(staying, f.Proxies.Poster)
			if f.Place.Area != files.Temp {
				media[f.Ref], media[f.Proxies.Proxy] = true, true
			}
		}
	}
	for _, ref := range staying {
		delete(media, ref)
	}
	return media, queued
}
