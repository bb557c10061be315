package sandbox

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// Wary reports whether the user's program can be told from others at a port: it has
// a user of its own, and the system says whose program listens.
func (u *User) Wary() bool { return u != nil && u.own && u.tells() }

// Holds is an error unless the user's program is the one that listens at a port of
// this machine. A neighbour's could do so while it is away, to be given what was
// meant for it.
func (u *User) Holds(port int) error {
	if !u.Wary() {
		return nil
	}
	all := listeners(port)
	switch {
	case len(all) == 0:
		return fmt.Errorf("port %d: %w", port, syscall.ECONNREFUSED)
	case slices.ContainsFunc(all, func(id uint32) bool { return id != u.uid }):
		return fmt.Errorf("port %d is in use by a program that the agent did not start", port)
	}
	return nil
}

// Evict ends all programs that hold the port and have their homes in dir, where the
// user's own is. It says whether there were any.
func (u *User) Evict(port int, dir string) (done bool) {
	if !u.Wary() {
		return false
	}
	homes, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	for _, holder := range listeners(port) {
		if !reserved(holder) || holder == u.uid {
			continue
		}
		for _, h := range homes {
			if owner, err := ownerOf(filepath.Join(dir, h.Name())); err == nil && owner == holder {
				end(func() []int { return strays(nil, holder) })
				done = true
				break
			}
		}
	}
	return done
}
