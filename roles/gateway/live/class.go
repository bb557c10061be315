package live

import (
	"bytes"
	"encoding/json"
	"maps"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// typeShares is the message that carries the version of a user's list of shares.
const typeShares = "workshop_shares"

// The values of subscription.Shares. With any other, the class state includes the version of all shares.
const (
	ownShares = "mine" // the class state changes only with the user's own shares
	allShares = "all"  // the same, and typeShares messages follow the whole list
)

// subscription is a page's request for the class state. It must ask, because the stock frontend logs
// an error for a message type that nobody listens to.
type subscription struct {
	All       bool   `json:"all"` // also send the events of every job of the user, whoever queued it
	Shares    string `json:"shares"`
	Heartbeat bool   `json:"heartbeat"` // also send typeHeartbeat messages
	Changes   bool   `json:"changes"`   // also send typeChanges messages
}

// attend subscribes a socket, or changes its subscription.
func (h *Hub) attend(s *sock, wants subscription) {
	h.mu.Lock()
	a := h.audience(s.user)
	if wants.All && !s.all {
		s.all = true
		for _, l := range h.running(a, s.user) {
			h.recount(s, l)
		}
	}
	changed := !s.attends || s.shares != wants.Shares
	s.attends, s.shares, s.wantsChanges = true, wants.Shares, wants.Changes
	h.mu.Unlock()
	if changed {
		h.sendClass(s.user, a, true)
	}
	h.sendChanges(s.user, a)
	if !s.wantsHeartbeat.Swap(wants.Heartbeat) {
		s.sendHeartbeat()
	}
}

// Refresh sends a user's pages the result of Config.Class, after a change that is not in the tables.
func (h *Hub) Refresh(u cluster.User) {
	h.mu.Lock()
	a := h.users[u]
	h.mu.Unlock()
	if a != nil {
		h.sendClass(u, a, true)
	}
}

// broadcastClass updates the class state of all users or the named ones. It updates everyone's version of
// the shares, which also depends on other people's names and files.
func (h *Hub) broadcastClass(all bool, named map[cluster.User]bool) {
	h.mu.Lock()
	users := maps.Clone(h.users)
	h.mu.Unlock()
	for u, a := range users {
		h.sendClass(u, a, all || named[u])
	}
}

// sendClass sends a user's subscribed sockets whatever differs from their last messages. It builds the
// messages without the hub's lock, which every job event and preview needs.
func (h *Hub) sendClass(u cluster.User, a *audience, classChanged bool) {
	a.sendingClass.Lock()
	defer a.sendingClass.Unlock()
	subscribed := map[*sock]string{}
	h.mu.Lock()
	for s := range a.socks {
		if s.attends {
			subscribed[s] = s.shares
		}
	}
	h.mu.Unlock()

	var full, brief, version []byte
	send := func(s *sock, kind string, last, data *[]byte, build func(cluster.User) []byte) {
		if *data == nil {
			*data = build(u)
		}
		if !bytes.Equal(*last, *data) {
			*last = *data
			s.send(events.Message{Type: kind, Data: *data})
		}
	}
	for s, shares := range subscribed {
		switch {
		case !classChanged:
		case (shares == ownShares || shares == allShares) && h.cfg.BriefClass != nil:
			send(s, events.TypeWorkshop, &s.sentClass, &brief, h.cfg.BriefClass)
		case h.cfg.Class != nil:
			send(s, events.TypeWorkshop, &s.sentClass, &full, h.cfg.Class)
		}
		if shares == allShares && !s.looks() && h.cfg.SharesVersion != nil {
			send(s, typeShares, &s.sentShares, &version, h.sharesMessage)
		}
	}
}

func (h *Hub) sharesMessage(u cluster.User) []byte {
	raw, _ := json.Marshal(map[string]string{"version": h.cfg.SharesVersion(u)}) // strings cannot fail
	return raw
}
