package templates

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// Config of a Live.
type Config struct {
	Dir   func() string // the templates folder, "" = none; nil: none
	First func() string // name of the workflow that opens first, "" = the usual one; nil: that
	// Readiness ranks the templates of the current Set by name, for the automatic default. It may be nil.
	Readiness func() map[string]Readiness
	// OmitSketchExamples leaves out the built-in examples that run only on sketch.
	OmitSketchExamples bool

	// What the gateways share. Classroom nil: there is no other one.
	Node      cluster.NodeID
	Classroom func(func(*classroom.Table))
	Blobs     blob.Store
	Propose   cluster.Proposer
	Logger    *slog.Logger
}

// Live is the workshop's workflows as they are now. Readers get a whole Set, which never
// changes.
type Live struct {
	cfg Config
	set atomic.Pointer[Set]

	mu     sync.Mutex
	folder folder
	looked time.Time            // at it, last
	lost   error                // why it cannot be read
	others map[string]*Template // of other gateways
	first  string               // as it was asked for last

	stored    map[string]*Template       // added from the dashboard
	rows      []classroom.StoredTemplate // what stored was parsed from
	listings  []classroom.Listing
	captures  map[string]*classroom.TemplateCapture // by file name
	readiness map[string]Readiness
}

// lookEvery is how often folders and the table are looked at; a look that takes longer than
// silentAfter hangs on a disk that is away.
const (
	lookEvery   = time.Second
	silentAfter = 20 * time.Second
)

// New reads the folder. That it cannot be read keeps nobody from their work: see Problem.
func New(cfg Config) *Live {
	none := func() string { return "" }
	if cfg.Dir == nil {
		cfg.Dir = none
	}
	if cfg.First == nil {
		cfg.First = none
	}
	l := &Live{cfg: cfg}
	l.look(time.Now())
	return l
}

// Now is the Set as it is.
func (l *Live) Now() *Set { return l.set.Load() }

// Run looks again and again until ctx ends.
func (l *Live) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { every(ctx, func() { l.look(time.Now()) }) })
	wg.Go(func() { every(ctx, func() { l.Refresh() }) }) // apart: a disk may hang
	if l.cfg.Classroom != nil {
		s := shared{live: l, refs: map[*Template]cluster.Ref{}}
		wg.Go(func() { every(ctx, func() { s.give(ctx); s.take(ctx) }) }) // apart: it may wait for other machines
	}
}

func every(ctx context.Context, f func()) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			f()
		}
	}
}

// look reads what is new in the folder. One that cannot be read leaves what was there.
func (l *Live) look(now time.Time) {
	dir, first := l.cfg.Dir(), l.cfg.First()
	next, err := l.folder.look(dir, now) // only this changes it; the disk may take its time
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil && l.lost == nil {
		l.cfg.Logger.Warn("cannot read the templates folder", "folder", dir, "err", err)
	}
	if l.lost, l.looked = err, now; err != nil && dir == l.folder.dir {
		next = l.folder
	}
	changed := !maps.Equal(next.good(), l.folder.good())
	if l.folder = next; changed || first != l.first || l.set.Load() == nil {
		l.first = first
		l.publish()
	}
}

// publish makes the next Set. The lock is held.
func (l *Live) publish() {
	all := l.folder.good()
	for name, o := range l.others {
		if t := all[name]; t == nil || !t.ModTime.Truncate(time.Millisecond).After(o.ModTime) {
			all[name] = o
		}
	}
	sources := l.withStored(all)
	if len(all) == 0 {
		all = examples(l.cfg.OmitSketchExamples)
	}
	for file, t := range all {
		all[file] = t.withCapture(file, l.captures[file])
	}
	l.set.Store(newSet(all, sources).arranged(l.cfg.First(), l.listings, l.readiness))
}

// mostNamed bounds the files in a sentence.
const mostNamed = 4

// Problem is what a person should do something about, in a sentence; "" if there is nothing.
// file says that it is with files of the folder, and not with the settings.
func (l *Live) Problem() (what string, file bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, set := time.Now(), l.set.Load()
	wrong := l.folder.wrong(now)
	switch first := strings.TrimSuffix(l.first, ".json"); {
	case now.Sub(l.looked) > silentAfter:
		return fmt.Sprintf("the disk containing the templates folder %s is not responding", l.folder.dir), false
	case len(wrong) > mostNamed:
		return fmt.Sprintf("%s; and %d more", strings.Join(wrong[:mostNamed], "; "), len(wrong)-mostNamed), true
	case len(wrong) > 0:
		return strings.Join(wrong, "; "), true
	case l.lost != nil && len(l.others) == 0:
		return fmt.Sprintf("cannot read the templates folder %s: %v", l.folder.dir, l.lost), false
	case first != "" && set.Opens(first) != nil:
		return cluster.MessageOf(set.Opens(first)), false
	}
	return "", false
}
