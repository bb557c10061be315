package live

import (
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/fasthttp/websocket"
)

// note is what the nodes of a waiting job show at the page that queued it.
type note struct {
	client string
	nodes  []string
	text   string // "" = nothing: it waits for its turn
}

// Waits remembers the nodes of a job that waits, and shows on them what holds it up, if
// something does. It goes by the stock page's way of showing a node's progress as text,
// so it needs no script of ours. Only pages get it: a script that negotiated nothing
// takes each frame for a picture.
func (h *Hub) Waits(client string, id jobs.ID, nodes []string) {
	if client == "" {
		return
	}
	nodes = nodes[:min(len(nodes), maxNodes)]
	h.mu.Lock()
	defer h.mu.Unlock()
	pending := false
	h.cfg.Tables.Jobs(func(t *jobs.Table) {
		j, ok := t.Job(id)
		pending = ok && j.State == jobs.Pending
	})
	a := h.audience(id.User)
	if !pending || a.live[id.Prompt] != nil {
		return // somebody has it already
	}
	n := note{client, nodes, h.cfg.HeldUp(id.User)}
	a.waits[id.Prompt] = n
	if n.text != "" {
		a.show(n, nil)
	}
}

// retell shows at every waiting job what holds it up now: people pause and go on, GPUs
// come and go.
func (h *Hub) retell() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for u, a := range h.users {
		if len(a.waits) == 0 {
			continue
		}
		text := h.cfg.HeldUp(u)
		for prompt, n := range a.waits {
			if n.text != text {
				n.text = text
				a.waits[prompt] = n
				a.show(n, nil)
			}
		}
	}
}

// remind shows a page that came, or came back, what holds its jobs up.
func (a *audience) remind(s *sock) {
	for _, n := range a.waits {
		if n.text != "" {
			a.show(n, s)
		}
	}
}

// started takes back from the nodes of a job that it waits: it began, or it ended
// without beginning.
func (a *audience) started(prompt string) {
	if n := a.waits[prompt]; n.text != "" {
		n.text = ""
		a.show(n, nil)
	}
	delete(a.waits, prompt)
}

// noText is what a page shows as nothing: it passes over a text that is empty.
const noText = " "

// show writes a note on its nodes, at the pages of its client id that said what they
// understand, or at one of them.
func (a *audience) show(n note, only *sock) {
	text := n.text
	if text == "" {
		text = noText
	}
	for _, node := range n.nodes {
		f := events.NewText(node, text)
		for s := range a.socks {
			if (s.client == n.client || s.looks()) && s.metadata && (only == nil || s == only) {
				s.enqueue(frame{kind: websocket.BinaryMessage, data: f.Raw})
			}
		}
	}
}

// maxNodes bounds the nodes that say so.
const maxNodes = 8
