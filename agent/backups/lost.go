package backups

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// maxListedLost is how many lost files a message names.
const maxListedLost = 10

// Lacking returns the blobs that none of this server's targets has. It fails unless all of them answer.
func (m *Manager) Lacking(ctx context.Context, refs []cluster.Ref) ([]cluster.Ref, error) {
	s, err := m.session()
	if err != nil {
		return nil, err
	}
	if m.hasUnopenedTarget(s) {
		return nil, cluster.Errorf(cluster.Unavailable, "this server hasn't opened the backup target yet")
	}
	var lacking []cluster.Ref
	for _, ref := range refs {
		if held, err := s.holds(ctx, ref); err != nil {
			return nil, err
		} else if !held {
			lacking = append(lacking, ref)
		}
	}
	return lacking, nil
}

// hasUnopenedTarget reports whether the Connections page has a target that this server should be
// able to search, but can't yet. A folder on another server is that server's to search.
func (m *Manager) hasUnopenedTarget(s *session) bool {
	if _, saved := s.core.Machine.Connection(connectionName); !saved || m.overridden() {
		return false
	}
	target, _, readable := m.storedTarget()
	kit := m.storedKit()
	return !readable || kit.lock != "" && s.setup.spec != target.Spec && (target.Bucket() || kit.server == m.host.ID)
}

// holds counts a corrupt copy only if it is offloaded, because its intact parts can still be streamed.
func (b *Backups) holds(ctx context.Context, ref cluster.Ref) (bool, error) {
	_, offloaded := b.core.Machine.Offloaded(ref)
	for _, p := range b.places {
		if has, err := p.vault.Has(ctx, ref); err != nil || has && (offloaded || !p.vault.Damaged(ref)) {
			return has, err
		}
	}
	return false, nil
}

// MissingOffloaded returns the offloaded blobs that the last backup couldn't read in their own bucket.
func (m *Manager) MissingOffloaded(ctx context.Context) (missing []state.OffloadedFile) {
	s := m.current.Load()
	for _, p := range s.places {
		p.mu.Lock()
		refs := p.missing
		p.mu.Unlock()
		byStore := map[string][]state.OffloadedFile{}
		for _, ref := range refs {
			if f, ok := s.core.Machine.Offloaded(ref); ok {
				byStore[f.Store] = append(byStore[f.Store], f)
			}
		}
		if len(byStore) == 0 {
			continue
		}
		if id, err := p.vault.ID(ctx); err == nil {
			missing = append(missing, byStore[id]...)
		}
	}
	return missing
}

// describeLost names the lost files that the last backup left out.
func (p *backupPlace) describeLost() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		return ""
	}
	return backup.DescribeLost(p.last.Lost, maxListedLost)
}
