// Package idempotency answers a repeated request with its first reply, so that a page can resend one whose reply was lost.
//
// Replies are kept in one gateway's memory. A handler that creates something must also recognise a repeat
// from stored data, because that may arrive after a restart or at another gateway.
package idempotency

import (
	"bytes"
	"net/http"
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/roles/gateway/web"
)

// The replies that are kept for each user.
const (
	maxReplies = 100
	maxBytes   = 1 << 20
)

// ID returns a UUID that is the same for each repeat of a request, or "" if it has no Comfyume-Request header.
func ID(c *web.Call) string {
	id := c.Request.Header.Peek("Comfyume-Request")
	if len(id) == 0 {
		return ""
	}
	return uuid.NewSHA1(uuid.NewSHA1(uuid.Nil, c.Body), slices.Concat([]byte(c.User), []byte(c.Path+" "), id)).String()
}

// Cache is safe for concurrent use. The zero value is empty.
type Cache struct {
	running sync.Map // by ID, a channel that is closed when the request has been handled
	users   sync.Map // *history by user
}

type history struct {
	mu      sync.Mutex
	ids     []string // the oldest first
	replies map[string][]byte
	bytes   int
}

// Serve calls handle, unless the same POST request has succeeded. It waits for one that is still being handled.
func (k *Cache) Serve(c *web.Call, handle func(*web.Call)) {
	id := ID(c)
	if id == "" || !c.IsPost() || len(c.Body) == 0 {
		handle(c)
		return
	}
	done := make(chan struct{})
	for {
		first, running := k.running.LoadOrStore(id, done)
		if !running {
			break
		}
		<-first.(chan struct{})
	}
	defer close(done)
	defer k.running.Delete(id)
	value, _ := k.users.LoadOrStore(c.User, &history{replies: map[string][]byte{}})
	h := value.(*history)
	h.mu.Lock()
	reply, repeated := h.replies[id]
	h.mu.Unlock()
	if repeated {
		c.JSON(reply)
		return
	}
	handle(c)
	if c.Response.StatusCode() != http.StatusOK || c.Response.IsBodyStream() {
		return
	}
	if body, err := c.Response.BodyUncompressed(); err == nil {
		h.add(id, bytes.Clone(body))
	}
}

func (h *history) add(id string, reply []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ids, h.replies[id], h.bytes = append(h.ids, id), reply, h.bytes+len(reply)
	for len(h.ids) > maxReplies || h.bytes > maxBytes {
		h.bytes -= len(h.replies[h.ids[0]])
		delete(h.replies, h.ids[0])
		h.ids = h.ids[1:]
	}
}
