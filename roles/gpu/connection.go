package gpu

import (
	"context"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/wire"
)

// dialTimeout bounds one try: a ComfyUI that loads a model can take long to answer.
const dialTimeout = 30 * time.Second

// clientID is the connection's own name. ComfyUI tells of a prompt to the newest
// socket that has the name under which the prompt was sent, and to no other: one
// that can be known lets anybody take the events away.
func (w *Worker) clientID() string { return w.connection().ID }

// dial opens a connection in place of the old one, under a new name. In the
// middle of a job it takes the name of the one before, for what is still to come.
// same says that the same ComfyUI is known to be at the other end.
func (w *Worker) dial(ctx context.Context, id string, same bool) error {
	old := w.connection()
	w.probed = w.probed && same
	w.hangUp()
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	l, err := wire.Open(ctx, w.client, id)
	if err != nil {
		w.probed = false
		return err
	}
	if w.cfg.Process != nil {
		w.run = w.cfg.Process.Generation()
	}
	if same {
		l.Uploaded = old.Uploaded
	}
	w.mu.Lock()
	w.link = l
	if w.inbox != nil {
		l.Listen(w.inbox)
	}
	w.mu.Unlock()
	l.Start()
	w.note(func(s *Status) { s.Connected = true })
	w.log.Info("connected to ComfyUI", "url", w.client.URL())
	return nil
}

// partWithin is how long ComfyUI may take to say goodbye.
const partWithin = time.Second

// rejoin makes a connection anew that stands and brings nothing. ComfyUI has to
// be done with the old one first: at its end it forgets whoever has the name.
func (w *Worker) rejoin(ctx context.Context) error {
	l := w.connection()
	if l.Dead() {
		return client.ErrSocketClosed
	}
	l.Part()
	ctx, cancel := context.WithTimeout(ctx, partWithin+rejoinWithin)
	defer cancel()
	select {
	case <-l.Lost:
	case <-time.After(partWithin):
	}
	return w.dial(ctx, l.ID, true)
}

// rejoinWithin bounds it: ComfyUI has answered a moment ago.
const rejoinWithin = 5 * time.Second

// replaced reports whether the process that was connected last is known to have
// ended.
func (w *Worker) replaced() bool {
	return w.cfg.Process != nil && w.run != 0 && w.cfg.Process.Generation() != w.run
}

// hangUp ends the connection, if there is one.
func (w *Worker) hangUp() {
	w.mu.Lock()
	l := w.link
	w.link = nil
	w.mu.Unlock()
	if l == nil {
		return
	}
	if err := l.HangUp(); err != nil {
		w.log.Debug("could not close the socket", "err", err)
	}
	w.note(func(s *Status) { s.Connected = false })
}

// listen opens the way for a job's events, on this connection and on the next.
func (w *Worker) listen(b *wire.Inbox) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.inbox = b
	if l := w.link; l != nil {
		l.Listen(b)
	}
}

// deafen closes it.
func (w *Worker) deafen(b *wire.Inbox) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inbox == b {
		w.inbox = nil
	}
	if l := w.link; l != nil {
		l.Deafen(b)
	}
}

// systemStats asks how ComfyUI is and notes it.
func (w *Worker) systemStats(ctx context.Context) (comfy.SystemStats, error) {
	stats, err := w.client.SystemStats(ctx)
	if err != nil {
		return stats, fmt.Errorf("could not get ComfyUI's status: %w", err)
	}
	w.note(func(s *Status) {
		s.Version, s.Frontend = stats.System.ComfyUIVersion, stats.System.RequiredFrontendVersion
		if len(stats.Devices) > 0 {
			d := stats.Devices[0]
			s.Device, s.VRAMTotal, s.VRAMFree = d.Name, d.VRAMTotal, d.VRAMFree
		}
	})
	return stats, nil
}
