package shots

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// readTimeout bounds the wait for workflows that are stored on another machine.
const readTimeout = 2 * time.Second

// Config of an Index.
type Config struct {
	Takes   func(func(*takes.Table, *files.Table))
	Jobs    func(func(*jobs.Table)) // nil: open jobs are not considered
	Sources func(cluster.User) []userdata.Source
}

// Index caches what each user's workflows contain. It is safe for concurrent use.
type Index struct {
	cfg  Config
	seed maphash.Seed

	mu       sync.Mutex
	outlines map[cluster.User]map[revision]outline // a user's map is replaced, never changed
}

// revision identifies the content of a workflow.
type revision struct {
	name                    string
	created, modified, size int64
}

// New returns an empty Index.
func New(cfg Config) *Index {
	return &Index{cfg: cfg, seed: maphash.MakeSeed(), outlines: map[cluster.User]map[revision]outline{}}
}

// Of returns a user's shots as they are now. It must not be called while a table is being read.
func (x *Index) Of(ctx context.Context, u cluster.User) *List {
	return newList(x.seed, x.workflows(ctx, u), x.keysInUse(u))
}

// workflows leaves out those that cannot be read now; they are tried again by the next call.
func (x *Index) workflows(ctx context.Context, u cluster.User) []*workflow {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	x.mu.Lock()
	cached := x.outlines[u]
	x.mu.Unlock()

	var out []*workflow
	current := map[revision]outline{}
	for _, s := range x.cfg.Sources(u) {
		rev := revision{s.Name, s.Created, s.Modified, s.Size}
		o, ok := cached[rev]
		if !ok {
			raw, err := s.Read(ctx)
			if err != nil {
				continue
			}
			o = outlineOf(x.seed, raw)
			if s.FileID != nil {
				o.formerID = s.FileID()
			}
		}
		current[rev] = o
		out = append(out, &workflow{Source: s, outline: o})
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.outlines[u] = current
	return out
}

// keysInUse returns the keys of a user's takes and open jobs.
func (x *Index) keysInUse(u cluster.User) map[string]bool {
	used := map[string]bool{}
	if x.cfg.Jobs != nil {
		x.cfg.Jobs(func(t *jobs.Table) {
			for _, j := range t.Open(u) {
				used[j.WorkflowID] = true
			}
		})
	}
	x.cfg.Takes(func(t *takes.Table, ft *files.Table) {
		ft.Results(u, func(f *files.File) {
			row, _ := t.Take(u, f.Place.Path())
			used[row.Shot] = true
		})
	})
	return used
}
