package live

import (
	"context"
	"time"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
)

// requestReadTimeout bounds the wait for a job's history that is stored on another machine.
const requestReadTimeout = 2 * time.Second

// withoutKeys returns a frame's data as this socket may see it. Nodes repeat their inputs in errors, text outputs and
// progress text. It may block, so only the socket's writer calls it.
func (s *sock) withoutKeys(f frame) []byte {
	if s.filter == nil || f.lane != noLane { // lanes carry only numbers and images
		return f.data
	}
	switch f.kind {
	case websocket.TextMessage:
		m, err := events.ParseMessage(f.data)
		if err == nil && m.Type == events.TypeExecuting { // frequent, and it only names a node
			return f.data
		}
		if id, named := m.PromptID(); named {
			f.prompt = id
		}
		return s.filter.Document(f.data, s.request(f.prompt)...)
	case websocket.BinaryMessage:
		if parsed, err := events.ParseFrame(f.data); err == nil && parsed.Event == events.EventText {
			return events.NewText(parsed.Node, s.filter.Text(string(parsed.Payload), s.request(f.prompt)...)).Raw
		}
	}
	return f.data
}

// request returns the prompt and workflow of one of the user's jobs, or nil.
func (s *sock) request(prompt string) [][]byte {
	j, ok := s.h.row(jobs.Event{Job: jobs.ID{User: s.user, Prompt: prompt}})
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestReadTimeout)
	defer cancel()
	return redact.Request(ctx, s.h.cfg.Jobs, &j)
}
