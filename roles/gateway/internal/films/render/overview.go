package render

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	view "github.com/ahelme/comfyume/cluster/status"
)

// List returns the renders and proxies that are waiting or running, the soonest to end first.
func (s *Service) List() (all []view.Render) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.queuedJobs() {
		now := s.statusOf(j)
		all = append(all, view.Render{ID: j.id, User: j.user, Proxy: j.proxy, Length: seconds(j.encoder.Timeline), Percent: int(99 * now.Rendered / now.Frames), SecondsLeft: now.Seconds})
	}
	slices.SortStableFunc(all, func(a, b view.Render) int { return cmp.Compare(a.SecondsLeft, b.SecondsLeft) })
	return all
}

// Stop ends a job for the instructor. It returns its owner, or "" if the job isn't in the queue.
func (s *Service) Stop(id string) cluster.User {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.queuedJobs() {
		if j.id == id {
			s.fail(j, "Your instructor or an assistant stopped this render.")
			return j.user
		}
	}
	return ""
}
