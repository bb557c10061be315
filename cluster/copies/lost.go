package copies

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster"
)

// Losses reports which blobs are marked as lost, without blocking. state.Machine implements it.
type Losses interface {
	IsLost(ref cluster.Ref) bool
}

// searchLostEvery is how often a mirror looks for lost blobs, because a backup may have been reconnected.
const searchLostEvery = time.Minute

// IsLost implements blob.IsLost.
func (m *Mirror) IsLost(ref cluster.Ref) bool { return m.cfg.Losses != nil && m.cfg.Losses.IsLost(ref) }

// Wanted returns the blobs that Missing counts.
func (m *Mirror) Wanted() []cluster.Ref { return slices.DeleteFunc(m.absent(), m.IsLost) }

func (m *Mirror) absent() []cluster.Ref {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.missing))
}

// Unavailable implements blob.Unavailable. It copies nothing. CheckReachable covers offloaded blobs.
func (m *Mirror) Unavailable(ctx context.Context, refs []cluster.Ref) map[cluster.Ref]bool {
	unavailable := map[cluster.Ref]bool{}
	var elsewhere []cluster.Ref
	for _, ref := range refs {
		switch _, has := m.Has(ctx, ref); {
		case has, !ref.Valid():
		case m.IsLost(ref):
			unavailable[ref] = true
		case !m.cfg.Local.BringBack(ref):
			elsewhere = append(elsewhere, ref)
		}
	}
	if len(elsewhere) == 0 {
		return unavailable
	}
	for _, node := range m.cfg.Others() {
		elsewhere = Lacking(ctx, m.cfg.Client, node, elsewhere)
	}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(questionsAtOnce)
	for _, ref := range elsewhere {
		group.Go(func() error {
			found, err := m.inBackups(ctx, ref)
			if !found {
				mu.Lock()
				defer mu.Unlock()
				unavailable[ref] = true
			}
			return err
		})
	}
	_ = group.Wait() // An unreachable backup target leaves the rest unavailable.
	return unavailable
}

func (m *Mirror) inBackups(ctx context.Context, ref cluster.Ref) (bool, error) {
	if m.cfg.Last == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	r, _, err := m.cfg.Last(ctx, ref)
	if err != nil {
		return false, ctx.Err() // Only a timeout is worth sparing the other blobs.
	}
	return true, r.Close()
}
