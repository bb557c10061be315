package apiv2

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Bounds of the streams.
const (
	mostStreams = 8 // of one person
	lookEvery   = 250 * time.Millisecond
	sayEvery    = 500 * time.Millisecond // progress, and previews, at most
	beatEvery   = 15 * time.Second
)

// Events is GET /api/v2/jobs/{id}/events: how a job goes, as server-sent events until its end.
// Files come before the end: SDKs do not listen after it.
func (a *API) Events(c *web.Call) {
	j, ok := a.row(c.User, c.Params["id"])
	if !ok {
		refuse(c, fasthttp.StatusNotFound, notFound, "Job not found.", nil)
		return
	}
	if !a.begin(c.User) {
		refuse(c, fasthttp.StatusTooManyRequests, "too_many_streams", "You have too many event streams open. Close one, or poll the job instead.", nil)
		return
	}
	heard := make(chan jobs.Event, 16)
	cancel := a.cfg.Subscribe(func(ev jobs.Event) {
		if ev.Job == j.ID && ev.Droppable {
			select {
			case heard <- ev:
			default:
			}
		}
	})
	s := &stream{api: a, id: j.ID, place: at(c), heard: heard}
	if item, err := a.cfg.Reader.Item(&j); err == nil { // one that has ended has none, and no progress
		graph, _ := rawjson.ObjectSpans(item.Prompt, 0)
		s.nodes = len(graph)
	}
	life, who := c.Life, c.ID // c is used again before the stream ends
	c.SetContentType("text/event-stream")
	c.Response.Header.Set("X-Accel-Buffering", "no")
	c.SetBodyStreamWriter(func(w *bufio.Writer) {
		defer a.end(j.ID.User)
		defer cancel()
		s.w = w
		s.run(life, func() bool { return a.cfg.Holds(who) })
	})
}

func (a *API) begin(u cluster.User) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.streams[u] >= mostStreams {
		return false
	}
	a.streams[u]++
	return true
}

func (a *API) end(u cluster.User) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.streams[u]--; a.streams[u] == 0 {
		delete(a.streams, u)
	}
}

// stream is one that is open.
type stream struct {
	api     *API
	id      jobs.ID
	place   place
	heard   <-chan jobs.Event
	nodes   int // of its workflow
	w       *bufio.Writer
	said    string // the last status
	shown   map[string]time.Time
	written time.Time
}

// run tells until the job or the gateway ends, or nobody listens.
func (s *stream) run(life context.Context, holds func() bool) {
	s.shown = map[string]time.Time{}
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for ended, err := s.look(life); !ended && err == nil; {
		select {
		case <-s.api.closed:
			return
		case ev := <-s.heard:
			err = s.event(ev)
		case <-tick.C:
			if ended, err = s.look(life); err == nil && time.Since(s.written) > beatEvery {
				if !holds() {
					return
				}
				err = s.write(": here\n\n")
			}
		}
	}
}

func (s *stream) write(text string) error {
	s.written = time.Now()
	if _, err := s.w.WriteString(text); err != nil {
		return err
	}
	return s.w.Flush()
}

func (s *stream) say(event string, data any) error {
	return s.write(fmt.Sprintf("event: %s\ndata: %s\n\n", event, rawjson.Encode(data)))
}

// look tells what has changed of the job in the table.
func (s *stream) look(ctx context.Context) (ended bool, err error) {
	j, ok := s.api.row(s.id.User, s.id.Prompt)
	if !ok {
		return true, nil
	}
	now := status(&j)
	if now == s.said {
		return false, nil
	}
	s.said = now
	told, err := s.api.told(ctx, s.place, &j)
	if err != nil {
		return true, err
	}
	for _, o := range told.Outputs {
		if err := s.say("output", o); err != nil {
			return true, err
		}
	}
	err = s.say("status", struct {
		Status   string `json:"status"`
		Position *int   `json:"queue_position,omitempty"`
	}{now, told.Position})
	return j.State.Ended(), err
}

// event tells what a worker says of the job: numbers and pictures, and no word of its own.
func (s *stream) event(ev jobs.Event) error {
	if time.Since(s.shown[ev.Type]) < sayEvery {
		return nil
	}
	if ev.Type == events.TypeProgressState {
		var all events.ProgressStateData
		m, err := events.ParseMessage(ev.Text)
		if err != nil || json.Unmarshal(m.Data, &all) != nil {
			return nil //nolint:nilerr // a worker's odd word is passed over
		}
		s.shown[ev.Type] = time.Now()
		p := sum(all.Nodes, s.nodes)
		if ev.Progress != nil { // an older agent sends no estimate, and then every node counts the same
			p.Value = float64(ev.Progress.Sanitized().Percent) / 100
		}
		return s.say("progress", p)
	}
	f, err := events.ParseFrame(ev.Binary)
	if id, named := f.PromptID(); err != nil || !f.Preview() || named && id != s.id.Prompt {
		return nil //nolint:nilerr // likewise
	}
	s.shown[ev.Type] = time.Now()
	node, _ := f.NodeID()
	ctype := "image/jpeg"
	if f.Format == events.FormatPNG {
		ctype = "image/png"
	}
	return s.say("preview", struct {
		Node string `json:"node_id"`
		Type string `json:"content_type"`
		Data []byte `json:"data_base64"`
	}{node, ctype, f.Payload})
}

// sum is how far a workflow of so many nodes is; nodes are those that have begun.
func sum(nodes map[string]events.NodeProgress, all int) progress {
	p := progress{Total: max(all, len(nodes))}
	for id, n := range nodes {
		switch {
		case n.State == events.StateFinished:
			p.Done++
			p.Value++
		case n.State == events.StateRunning && n.Max > 0:
			p.Node, p.Step, p.Steps = id, int(n.Value), int(n.Max)
			p.Value += min(1, max(0, n.Value/n.Max))
		}
	}
	p.Value /= float64(max(1, p.Total))
	return p
}
