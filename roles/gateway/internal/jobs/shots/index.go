package shots

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// readTimeout bounds the wait for workflows that are stored on another machine.
const readTimeout = 2 * time.Second

// maxOpened is how many official templates are remembered for each user.
const maxOpened = 8

// maxOutlineBytes bounds the outlines of one user: about a thousand real workflows. Of further ones only the id is kept.
const maxOutlineBytes = 4 << 20

// Config of an Index.
type Config struct {
	// CourseBegan changes when usernames may have passed to other people. Nil: they never do.
	CourseBegan func() int64

	Takes   func(func(*takes.Table, *files.Table))
	Jobs    func(func(*jobs.Table)) // nil: jobs are not considered
	Sources func(cluster.User) []userdata.Source
	// Planned returns the shots that a user added to their film. It may be nil.
	Planned func(context.Context, cluster.User) []Planned
	// Titles returns a function that gives the name to show for a workflow. Nil: names are shown unchanged.
	Titles func() func(name string) string
}

// Index caches what each user's workflows contain. It is safe for concurrent use.
type Index struct {
	cfg  Config
	seed maphash.Seed

	mu       sync.Mutex
	outlines map[cluster.User]map[revision]outline // a user's map is replaced, never changed
	opened   map[cluster.User][]*workflow          // likewise
	course   int64                                 // the CourseBegan that opened belongs to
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
	for as, title := range r.titles {
		key := l.Lookup(as.key, as.model).Key
		l.renamed[key] = max(l.renamed[key], l.filter.Text(title))
	}
	l.began, l.planned = r.began, map[string]string{}
	if x.cfg.Planned != nil {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		for _, p := range x.cfg.Planned(ctx, u) {
			l.AddPlanned(p)
		}
	}
	if x.cfg.Titles != nil {
		l.title = x.cfg.Titles()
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
	current, size := map[revision]outline{}, 0
	for _, s := range x.cfg.Sources(u) {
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
	if x.cfg.CourseBegan == nil {
		return
	}
	began := x.cfg.CourseBegan()
	x.mu.Lock()
	defer x.mu.Unlock()
	if began != x.course {
		x.course = began
		clear(x.opened)
	}
}
