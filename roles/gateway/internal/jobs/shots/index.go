package shots

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// readTimeout bounds the wait for workflows that are stored on another machine.
const readTimeout = 2 * time.Second

// maxOpened is how many official templates are remembered for each user.
const maxOpened = 8

// maxOutlineBytes bounds the outlines of one user: about a thousand real workflows. Of further ones only the id is kept.
const maxOutlineBytes = 4 << 20

// Tables is the part of system.Tables that holds takes. An Index also uses its Jobs and Course methods, if it has them.
type Tables interface {
	Takes(func(*takes.Table, *files.Table))
}

// Workflows is a userdata.Store.
type Workflows interface {
	Sources(cluster.User) []userdata.Source
}

// Films is a film.Store.
type Films interface {
	Planned(context.Context, cluster.User) (planned []Planned, openedFilm string)
}

// Catalog is a catalog.Catalog, which knows the title to show for a template's name.
type Catalog interface {
	Titles() func(name string) string
}

// Config of an Index. Films and Catalog may be nil.
type Config struct {
	Tables    Tables
	Workflows Workflows
	Films     Films
	Catalog   Catalog
}

// Index caches what each user's workflows contain. It is safe for concurrent use.
type Index struct {
	cfg  Config
	seed maphash.Seed

	mu       sync.Mutex
	outlines map[cluster.User]map[revision]outline // a user's map is replaced, never changed
	opened   map[cluster.User][]*workflow          // likewise
	course   int64                                 // when the course that opened belongs to began
}

// revision identifies the content of a workflow.
type revision struct {
	name                    string
	created, modified, size int64
}

// New returns an empty Index.
func New(cfg Config) *Index {
	return &Index{cfg: cfg, seed: maphash.MakeSeed(), outlines: map[cluster.User]map[revision]outline{}, opened: map[cluster.User][]*workflow{}}
}

// Of returns a user's shots as they are now, without API keys in their titles for a viewer.
// It must not be called while a table is being read.
func (x *Index) Of(ctx context.Context, u cluster.User) *List {
	x.forgetLastCourse()
	workflows, r := x.workflows(redact.Unfiltered(ctx), u), x.recordsOf(u)
	l := newList(x.seed, workflows, r.used)
	l.stored, l.renamed, l.filter = r.stored, map[string]string{}, redact.For(ctx)
	l.binned = r.binned
	for as, title := range r.titles {
		key := l.Lookup(as.key, as.model).Key
		l.renamed[key] = max(l.renamed[key], l.filter.Text(title))
	}
	l.began, l.planned, l.films = r.began, map[string]string{}, map[string]string{}
	if x.cfg.Films != nil {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		planned, opened := x.cfg.Films.Planned(ctx, u)
		l.openedFilm, l.Film = opened, opened
		for _, p := range planned {
			l.AddPlanned(p)
		}
	}
	if x.cfg.Catalog != nil {
		l.title = x.cfg.Catalog.Titles()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	l.opened = x.opened[u]
	return l
}

// workflows leaves out those that cannot be read now; they are tried again by the next call.
func (x *Index) workflows(ctx context.Context, u cluster.User) []*workflow {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	x.mu.Lock()
	cached := x.outlines[u]
	x.mu.Unlock()

	var out []*workflow
	current, size := make(map[revision]outline, len(cached)), 0
	for _, s := range x.cfg.Workflows.Sources(u) {
		rev := revision{s.Name, s.Created, s.Modified, s.Size}
		o, ok := cached[rev]
		if !ok {
			var err error
			if o, err = readOutline(ctx, x.seed, s); err != nil {
				continue
			}
			if s.FileID != nil {
				o.formerID = s.FileID()
			}
		}
		if size += o.size(); size > maxOutlineBytes {
			o.features, o.texts = nil, nil
		}
		current[rev] = o
		out = append(out, &workflow{Source: s, outline: o})
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.outlines[u] = current
	return out
}

// Opened notes that a user downloaded an official template at a time in milliseconds since 1970. This names its jobs
// when the page sends no hint. The note is kept in this gateway's memory only.
func (x *Index) Opened(u cluster.User, name string, content []byte, at int64) {
	w := &workflow{Source: userdata.Source{Name: name, Modified: at}, outline: outlineOf(x.seed, content)}
	if w.id == "" {
		return
	}
	w.key = nameKey(w.id, name)
	x.forgetLastCourse()
	x.mu.Lock()
	defer x.mu.Unlock()
	earlier := x.opened[u]
	x.opened[u] = append(slices.Clone(earlier[max(0, len(earlier)-maxOpened+1):]), w)
}

// forgetLastCourse keeps a new participant's shots from being named after an earlier one's workflows.
func (x *Index) forgetLastCourse() {
	tables, ok := x.cfg.Tables.(system.Tables)
	if !ok {
		return
	}
	began := tables.Course().Since
	x.mu.Lock()
	defer x.mu.Unlock()
	if began != x.course {
		x.course = began
		clear(x.opened)
	}
}
