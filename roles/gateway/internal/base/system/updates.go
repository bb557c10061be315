package system

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster"
)

// Updates lists the users whose open pages need refreshing because of a change outside the tables,
// such as a new notice. Services write to it and the sockets read it, so neither depends on the other.
type Updates struct {
	ready chan struct{}

	mu    sync.Mutex
	users map[cluster.User]bool
}

// NewUpdates returns an empty list.
func NewUpdates() *Updates {
	return &Updates{ready: make(chan struct{}, 1), users: map[cluster.User]bool{}}
}

// Notify adds a user. It never blocks.
func (u *Updates) Notify(user cluster.User) {
	u.mu.Lock()
	u.users[user] = true
	u.mu.Unlock()
	select {
	case u.ready <- struct{}{}:
	default:
	}
}

// Next waits for a notification or the end of ctx, then empties the list and returns it.
func (u *Updates) Next(ctx context.Context) []cluster.User {
	select {
	case <-u.ready:
	case <-ctx.Done():
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	users := slices.Sorted(maps.Keys(u.users))
	clear(u.users)
	return users
}
