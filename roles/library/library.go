// Package library is the model files of one GPU machine. It promises that a file which it fetches has
// its name only when it is verified, that a damaged one is known to the machine's workers from their
// start, and that a model which somebody put there is never deleted unasked. It refuses to decide what to
// fetch, and from where: that is dispatch, at the leader.
package library

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/library/download"
)

// Config of a Library. The fields after Logger are optional.
type Config struct {
	Node   cluster.NodeID
	Dirs   []string // as ComfyUI reads them; they may come and go
	Into   []string // of those: downloads go into the first that takes them
	Own    []string // likewise for people's own models
	Memory string   // the file in which digests are remembered
	Rooms  Rooms
	Hub    Hub
	Leader func(context.Context, Report) (Orders, error)
	Peer   func(ctx context.Context, node cluster.NodeID, sum cluster.Ref, from, to int64) (io.ReadCloser, error) // also of this one
	// Rendering reports whether a job runs here.
	Rendering func() bool
	// Changed hears that there are other files, or others are unfit. stale: ComfyUI may have loaded bytes
	// that are no longer those of their name.
	Changed func(ctx context.Context, stale bool)
	Logger  *slog.Logger

	// Volume is the one of Dirs that is on the shared volume.
	Volume string
	// SignBucket asks the leader for a temporary address of an ordered model in the model bucket.
	SignBucket func(context.Context, catalogue.ID) (string, error)
	// CheckRead reads from a file as ComfyUI's user. With nil, permissions are not checked.
	CheckRead func(path string) error
	// Unavailable reports, without blocking, that the folders are not mounted yet or not responding.
	// Downloads wait meanwhile.
	Unavailable func() bool
	// VolumeBusy reports, without blocking, that a first job's models are being read. Checksums wait meanwhile.
	VolumeBusy func() bool

	// Sign asks the leader for a signed address of an ordered model; see hub.Client.Sign. Relay opens a
	// range of that model through the leader, if no address works. Set both or neither.
	Sign  func(context.Context, catalogue.ID) (string, error)
	Relay func(ctx context.Context, id catalogue.ID, from, to int64) (body io.ReadCloser, whole bool, err error)
}

// Rooms are the folders, below one of ComfyUI's, whose files only their owner is offered.
type Rooms interface {
	Saved(cluster.User) string
	Whose(listed string) (u cluster.User, name string, ok bool)
}

// ownerArchived reports whether a file's owner was archived with their course. The method is
// optional, so that implementations of the released Rooms interface still compile.
func ownerArchived(rooms Rooms, listed string) bool {
	r, ok := rooms.(interface{ Archived(listed string) bool })
	return ok && r.Archived(listed)
}

// Hub is the way to links; see hub.Client.
type Hub interface {
	Look(context.Context, hub.Link) (catalogue.Facts, error)
	Range(ctx context.Context, l hub.Link, size, from, to int64) (body io.ReadCloser, whole bool, err error)
}

// Library is safe for concurrent use.
type Library struct {
	cfg   Config
	limit *rate.Limiter
	news  chan struct{} // one token: report now

	scanNow         chan struct{} // one token: rescan has changed
	rescan, scanned atomic.Int64  // see Orders.Rescan and Report.Scanned

	looking sync.Mutex // held while the folders are read or changed; before mu

	mu      sync.Mutex
	files   map[string]*file // by path
	away    map[string]*file // remembered, and in a folder that is not there now
	fetches map[catalogue.ID]*fetch
	volume  catalogue.Volume
	dirty   bool // files has what Memory has not
	changed bool // Changed is due, and
	stale   bool // with what
}

// New looks at the beginning of every file that it does not remember. If the folders are
// unavailable, it finishes that in the background.
func New(cfg Config) *Library {
	if cfg.Unavailable == nil {
		cfg.Unavailable = func() bool { return false }
	}
	l := &Library{cfg: cfg, limit: download.NewLimit(), news: make(chan struct{}, 1), scanNow: make(chan struct{}, 1), fetches: map[catalogue.ID]*fetch{}}
	l.rescan.Store(-1)
	l.scanned.Store(-1)
	l.recall()
	scanned := make(chan struct{})
	go func() {
		defer close(scanned)
		l.scan()
	}()
	for {
		select {
		case <-scanned:
			l.changed, l.stale = false, false
			return l
		case <-time.After(Beat):
			if cfg.Unavailable() {
				return l
			}
		}
	}
}

// lookEvery is how soon a file that somebody has put there is seen, or a share that was mounted.
const lookEvery = 3 * time.Second

// Run works until ctx ends.
func (l *Library) Run(ctx context.Context) error {
	var aside sync.WaitGroup
	defer aside.Wait()
	aside.Go(func() {
		for rest := lookEvery; pause(ctx, rest, l.scanNow); {
			began, asked := time.Now(), l.rescan.Load()
			l.scan()
			if l.scanned.Swap(asked) != asked {
				signal(l.news)
			}
			rest = lookEvery + 10*time.Since(began) // a slow share is there for ComfyUI
		}
	})
	aside.Go(func() { l.digests(ctx) })
	var told catalogue.Holding
	lapse := time.AfterFunc(OrdersHold, l.halt)
	defer lapse.Stop()
	for more := true; more; more = pause(ctx, Beat, l.news) {
		scanned := l.scanned.Load() // first, so that the holding is at least as new
		now, fetches, reported := l.report()
		r := Report{Fetches: fetches, Paused: l.cfg.Unavailable(), Scanned: scanned, Volume: now.Volume, ReadsBucket: l.cfg.SignBucket != nil}
		if !now.Equal(told) {
			r.Holding = &now
		}
		soon, cancel := context.WithTimeout(ctx, 5*time.Second)
		orders, err := l.cfg.Leader(soon, r)
		cancel()
		if err != nil {
			l.cfg.Logger.Debug("could not report this machine's models to the leader", "err", err)
		}
		if told = (catalogue.Holding{}); err == nil && !orders.Again {
			told = now
			lapse.Reset(OrdersHold)
			if r.Paused { // A leader of an earlier release sends orders regardless.
				orders.Remove = nil
				for i := range orders.Fetch {
					orders.Fetch[i].From = ""
				}
			}
			l.judge(orders, now)
			if orders.Rescan != 0 && l.rescan.Swap(orders.Rescan) != orders.Rescan {
				signal(l.scanNow)
			}
			l.remove(orders.Remove, reported)
			l.follow(ctx, &aside, orders)
		}
		l.settle(ctx)
	}
	return nil
}

func pause(ctx context.Context, d time.Duration, or <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	case <-or:
	}
	return ctx.Err() == nil
}

// signal leaves a token, unless one is waiting.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (l *Library) report() (h catalogue.Holding, all []Progress, files map[string]*file) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.Node, h.Volume = l.cfg.Node, l.volume
	for _, f := range l.files {
		c := f.Copy
		if f.denied && c.Trouble == "" {
			c.Trouble = catalogue.NoPermission
		}
		h.Copies = append(h.Copies, c)
	}
	for id, f := range l.fetches {
		if all = append(all, f.progress()); f.trouble != "" {
			h.Failed = append(h.Failed, catalogue.Copy{ID: id, Trouble: f.trouble})
		}
	}
	slices.SortFunc(h.Copies, byName)
	slices.SortFunc(h.Failed, byName)
	h.Copies, h.Failed = h.Copies[:min(len(h.Copies), catalogue.MaxCopies)], h.Failed[:min(len(h.Failed), catalogue.MaxFailed)]
	return h, all, maps.Clone(l.files)
}

// judge takes in what the catalogue says of the files.
func (l *Library) judge(o Orders, reported catalogue.Holding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.files {
		if wrong := slices.Contains(o.Wrong, f.Copy); wrong != f.Wrong {
			f.Wrong, l.dirty, l.changed = wrong, true, true
		}
		for _, v := range o.Verify {
			if v.ID == f.ID {
				f.verify = v.Verified
			}
		}
		// The leader can't judge a file that didn't fit in the report.
		if c, listed := reported.Copy(f.ID); c.SameFile(f.Copy) || f.Protected && !listed && len(reported.Copies) == catalogue.MaxCopies {
			l.followChecks(f, o)
		}
	}
}

// Unfit names, as jobs do, the files that no job may load here.
func (l *Library) Unfit() (out []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sound := map[string]bool{}
	for _, f := range l.files {
		sound[f.InJobs()] = sound[f.InJobs()] || f.usable()
	}
	for _, f := range l.files {
		// Jobs name no folder: half a download in downloads/ must not count for the checkpoint.
		if !f.usable() && (!sound[f.InJobs()] || slices.Contains(workflow.ModelKinds(), f.Folder)) {
			out = append(out, f.InJobs())
		}
	}
	return out
}

// settle passes on what has changed: to the disk, and to the workers.
func (l *Library) settle(ctx context.Context) {
	l.remember()
	l.mu.Lock()
	changed, stale := l.changed, l.stale
	l.changed, l.stale = false, false
	l.mu.Unlock()
	if changed {
		l.cfg.Changed(ctx, stale)
	}
}
