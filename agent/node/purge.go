package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/upkeep"
)

const (
	// freeSpaceFor is how long servers keep purging after state.FreeSpace.
	freeSpaceFor = 10 * time.Minute
	// clockMargin allows for differences between the clocks of successive leaders.
	clockMargin = 2 * time.Second
)

// purging connects an upkeep.Purger to this server's tables.
type purging struct {
	core *Core
	dir  string

	mu sync.Mutex
	// results holds what running jobs have recorded. A worker checks that these blobs still exist
	// before it finishes, so they stay even if their owner deletes them meanwhile.
	results map[jobs.ID]map[cluster.Ref]bool
}

// startPurger removes deleted files when the disk is short, or when the instructor asks.
func (c *Core) startPurger(s *Node, stack *life.Stack, dir string) {
	p := &purging{core: c, dir: dir, results: map[jobs.ID]map[cluster.Ref]bool{}}
	purger := upkeep.NewPurger(upkeep.PurgerConfig{
		Local: s.Blobs, Named: c.named, Confirm: p.confirm, Logger: s.cfg.Logger,
		Wanted: func() bool {
			short, err := s.Blobs.Short()
			return err == nil && short || cluster.Now().Sub(time.UnixMilli(c.Machine.Settings().FreedAt)) < freeSpaceFor
		},
		Offloaded: func(ref cluster.Ref) bool { _, ok := c.Machine.Offloaded(ref); return ok },
		Removed:   func(refs []cluster.Ref) { c.Mirror.Named(c.named(), refs...) },
	})
	c.Sweep.Purger = purger
	stack.Run("purge", purger.Run)
	stack.Run("file references", func(ctx context.Context) error {
		w := c.Machine.Watch()
		defer w.Close()
		for change := (cluster.Change{Tables: map[string]uint64{"all": 1}}); ; {
			p.noteResults(change)
			purger.Referenced(c.Machine.Refs(change))
			var err error
			if change, err = w.Next(ctx); err != nil {
				return nil // Next only fails when ctx ends
			}
		}
	})
}

// PurgeProblem returns why this server can't remove deleted files at the moment, or nil.
func (s *Node) PurgeProblem() error {
	if s.Core == nil || s.Core.Sweep == nil {
		return nil
	}
	return s.Core.Sweep.Purger.Problem()
}

// noteResults updates p.results after a change of the tables.
func (p *purging) noteResults(change cluster.Change) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var active []jobs.Job
	p.core.Machine.Jobs(func(t *jobs.Table) {
		active = t.Active()
		maps.DeleteFunc(p.results, func(id jobs.ID, _ map[cluster.Ref]bool) bool {
			j, ok := t.Job(id)
			return !ok || j.State.Ended()
		})
	})
	p.core.Machine.Files(func(t *files.Table) {
		for i := range active {
			id := active[i].ID
			if !change.Users[id.User] && change.Tables["all"] == 0 {
				continue
			}
			if p.results[id] == nil {
				p.results[id] = map[cluster.Ref]bool{}
			}
			t.Results(id.User, func(f *files.File) {
				if f.Prompt == id.Prompt {
					p.results[id][f.Ref] = true
				}
			})
		}
	})
}

// confirm implements upkeep.PurgerConfig.Confirm, with the same safety rules as the sweep.
func (p *purging) confirm(ctx context.Context) (refs upkeep.References, err error) {
	m, asked := p.core.Machine, time.Now()
	if why, err := p.core.AgainstSweeping(p.dir); err != nil || why != "" {
		return refs, cmp.Or(err, errors.New(why))
	}
	if _, err := p.core.NamedNow(ctx); err != nil {
		return refs, err
	}
	_, tableTime := m.Applied()
	// Jobs and restores are read before the references: one that ends in between has added its own.
	if since := earliestAttempt(m); since > 0 {
		refs.JobsSince = asked.Add(time.Duration(since-tableTime)*time.Millisecond - clockMargin)
	}
	if slices.ContainsFunc(m.Course().Restores, func(r course.Restoration) bool { return !r.Done && r.Problem == "" }) {
		return refs, errors.New("a participant is being restored from an archived course")
	}
	if refs.Named, err = p.core.NamedNow(ctx); err != nil {
		return refs, err
	}
	if m.Settings().KeepsRolledBackFiles(cluster.Now()) {
		return refs, errors.New("the workshop was rolled back less than 24 hours ago, and files are being kept so that you can undo that. To remove them anyway, choose Free space now")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, results := range p.results {
		maps.Copy(refs.Named, results)
	}
	return refs, nil
}

// earliestAttempt returns when the earliest attempt of an unfinished job began, in table
// milliseconds, or 0. An attempt that was given up counts, because it may still deliver.
func earliestAttempt(m interface{ Jobs(func(*jobs.Table)) }) (since int64) {
	m.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			began := j.Assigned
			if len(j.Past) > 0 {
				began = cmp.Or(j.Past[0].Started, j.Created)
			}
			if !j.State.Ended() && began > 0 && (since == 0 || began < since) {
				since = began
			}
			return true
		})
	})
	return since
}
