package media

import (
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sources"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// expireEvery is how often old files are looked for, unless they are kept for less. Every gateway does so:
// a second one finds nothing left.
const expireEvery = 10 * time.Minute

// Expire removes previews and other temporary files when they are old, until ctx
// ends. History goes on naming them, as a ComfyUI's does after a restart.
func (m *Store) Expire(ctx context.Context) {
	every := expireEvery
	if m.cfg.KeepTemp != nil {
		every = min(every, max(time.Minute, m.cfg.KeepTemp()))
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	defer m.photos.evict(0)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			m.ExpireTemp(ctx)
			m.ExpireOutputs(ctx)
			m.photos.evict(maxPhotoBytes)
		}
	}
}

// KeepSources makes a job's temporary inputs outlast their expiry.
func (m *Store) KeepSources(ctx context.Context, job *jobs.Submit) error {
	var puts []*files.PutInput
	m.cfg.Files(func(t *files.Table) { puts = sources.Keep(t, job) })
	for _, put := range puts {
		if _, err := web.Commit(ctx, m.cfg.Propose, put); err != nil {
			return err
		}
	}
	return nil
}

// ExpireTemp removes temporary files that are old now.
func (m *Store) ExpireTemp(ctx context.Context) {
	before := m.cfg.Now().Add(-m.cfg.KeepTemp()).UnixMilli()
	var users []cluster.User
	m.cfg.Files(func(t *files.Table) { users = t.Expired(before) })
	for _, u := range users {
		if _, err := web.Commit(ctx, m.cfg.Propose, &files.Expire{User: u, Before: before}); err != nil {
			if ctx.Err() == nil {
				m.cfg.Logger.Warn("could not delete expired temporary files", "user", u, "err", err)
			}
			return
		}
	}
}

// ExpireOutputs removes results that are older than they are kept, if that was said. Starred ones stay.
func (m *Store) ExpireOutputs(ctx context.Context) {
	keep := m.cfg.KeepOutputs()
	if keep <= 0 {
		return
	}
	var old map[cluster.User][]files.Picked
	m.cfg.Files(func(t *files.Table) { old = t.Old(files.Output, m.cfg.Now().Add(-keep).UnixMilli()) })
	for u, all := range old {
		if m.cfg.Starred != nil {
			all = slices.DeleteFunc(all, func(f files.Picked) bool { return m.cfg.Starred(u, f.Place) })
		}
		if len(all) == 0 {
			continue
		}
		for part := range slices.Chunk(all, files.MaxRemoved) {
			if _, err := web.Commit(ctx, m.cfg.Propose, &files.Remove{User: u, Files: part}); err != nil {
				if ctx.Err() == nil {
					m.cfg.Logger.Warn("could not delete expired results", "user", u, "err", err)
				}
				return
			}
		}
		m.cfg.Logger.Info("deleted expired results", "user", u, "files", len(all))
	}
}
