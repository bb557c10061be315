package web

import (
	"bytes"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Bounds of what requests and answers hold in memory at a time.
const (
	maxHeldAll = 512 << 20 // of all people together, but for what follows
	smallHeld  = 1 << 20   // of one person, which has room always
	largeHeld  = 64 << 20  // of all, after which the system gets its memory back at once
)

// quiet is how long after that it gets the rest.
const quiet = 20 * time.Second

// Memory counts the bytes that requests and answers hold, for each person. Its
// bounds are kept while the bytes come, not when all are there.
type Memory struct {
	one int64 // may be one person's

	mu   sync.Mutex
	all  int64
	most int64 // of all, since memory was last given back to the system
	of   map[cluster.User]int64
	tidy *time.Timer // gives back what was used beside them, when it is quiet again
}

// NewMemory lets one person hold so many bytes.
func NewMemory(one int64) *Memory {
	m := &Memory{one: one, of: map[cluster.User]int64{}, tidy: time.AfterFunc(quiet, debug.FreeOSMemory)}
	m.tidy.Stop()
	return m
}

// HeldBy returns the number of bytes that a user's requests and responses hold.
func (m *Memory) HeldBy(u cluster.User) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of[u]
}

func (m *Memory) take(u cluster.User, n int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	with := m.of[u] + n
	switch {
	case with > m.one:
		return cluster.Errorf(cluster.Quota, "You have too many large requests in progress. Wait for one to finish and try again.")
	case with > smallHeld && m.all+n > maxHeldAll:
		return cluster.Errorf(cluster.Unavailable, "The server is handling too many large requests. Try again in a minute.")
	}
	m.of[u] = with
	m.all += n
	m.most = max(m.most, m.all)
	return nil
}

func (m *Memory) give(u cluster.User, n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all -= n
	if m.of[u] -= n; m.of[u] <= 0 {
		delete(m.of, u)
	}
	if m.all < smallHeld && m.most > largeHeld {
		m.most = 0
		go debug.FreeOSMemory() // left alone, that takes minutes when it is quiet again
		m.tidy.Reset(quiet)
	}
}

// Held are bytes in memory that count for somebody until they are closed. Without a
// memory they do not: what strangers may send is small.
type Held struct {
	in    *Memory
	user  cluster.User
	buf   bytes.Buffer
	count int64
}

// Write keeps bytes, or refuses them when there are too many.
func (h *Held) Write(p []byte) (int, error) {
	if h.in != nil {
		if err := h.in.take(h.user, int64(len(p))); err != nil {
			return 0, err
		}
		h.count += int64(len(p))
	}
	return h.buf.Write(p)
}

// Close gives the memory back; a second time does nothing.
func (h *Held) Close() error {
	if h.in != nil {
		h.in.give(h.user, h.count)
	}
	h.count = 0
	return nil
}

// Reader reads what is held, and closes it.
func (h *Held) Reader() io.ReadCloser { return section{bytes.NewReader(h.buf.Bytes()), h} }

// section reads one thing and closes another.
type section struct {
	io.Reader
	io.Closer
}

// All is what is held. It is valid until Close.
func (h *Held) All() []byte { return h.buf.Bytes() }

// Size of it, in bytes.
func (h *Held) Size() int { return h.buf.Len() }

// Hold keeps bytes that count for the caller.
func (c *Call) Hold() *Held { return &Held{in: c.Memory, user: c.User} }
