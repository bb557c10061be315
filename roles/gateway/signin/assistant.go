package signin

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// Staff reports whether someone signs in to the dashboard instead of a workspace.
func (id Identity) Staff() bool { return id.Instructor || id.Assistant }

// Actor is the name shown in the activity log, messages and comments.
func (id Identity) Actor() string {
	if id.Assistant {
		return id.title + " (assistant)"
	}
	return string(id.User)
}

// assistant finds the assistant with exactly this username.
func (s *SignIn) assistant(u cluster.User) (a people.Assistant, ok bool) {
	if s.cfg.People != nil {
		s.cfg.People(func(t *people.Table) { a, ok = t.Assistant(u) })
	}
	return a, ok && a.Name == u
}

// staffName is the username to sign a pass for that was requested on the dashboard. An assistant's passes
// are never signed for the instructor, so they end with the assistant's account and no older build accepts them.
func (s *SignIn) staffName(by Identity) cluster.User {
	if by.Assistant {
		return by.User
	}
	return s.cfg.Instructor
}
