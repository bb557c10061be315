package node

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Archived counts, for each username, the archived courses that had such a participant. A GPU-only
// node takes it from the view it fetched last. The result must not be changed. It must not be
// called while a table is being read.
func (s *Node) Archived() map[cluster.User]int {
	times := map[cluster.User]int{}
	switch {
	case s.Core != nil:
		current := s.Core.Machine.Course()
		for _, archive := range current.Archives {
			if archive.At > current.Since {
				continue // The workshop was rolled back to before this archive, so its people are current again.
			}
			for _, p := range archive.People {
				times[p.User]++
			}
		}
	case s.GPUOnly != nil:
		s.GPUOnly.Mu.Lock()
		defer s.GPUOnly.Mu.Unlock()
		return s.GPUOnly.archived
	}
	return times
}

// RefreshStaleView fetches a GPU-only node's view if it has missed several updates, as it has just
// after starting or reconnecting. If no server answers, it keeps the old one.
func (s *Node) RefreshStaleView(ctx context.Context) {
	if s.GPUOnly == nil {
		return
	}
	// Only the wall clock advances while a machine is suspended.
	if _, _, at := s.GPUOnly.Last(); time.Since(at.Round(0)) > staleAfter {
		s.GPUOnly.look(ctx, s.otherCores(), ViewRequest{Brief: true})
	}
}
