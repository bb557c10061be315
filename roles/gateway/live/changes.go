package live

import (
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// typeChanges names the topics that a page must read again. A socket's first one names them all.
const typeChanges = "workshop_changes"

// Work describes users' takes, films and uploads.
type Work interface {
	// Versions returns the same topics on every call, each with a number that changes with it. It must not block.
	Versions(cluster.User) map[string]uint64
}

// broadcastChanges calls sendChanges for the users whom a change may affect.
func (h *Hub) broadcastChanges(ch cluster.Change) {
	everyone := ch.Tables["all"]+ch.Tables["state"]+ch.Tables["lost"]+ch.Tables["catalogue"]+ch.Tables["dailies"]+ch.Tables["classroom"] > 0
	hasJob := map[cluster.User]bool{}
	for id := range ch.Jobs {
		hasJob[id.User] = true
	}
	h.mu.Lock()
	users := maps.Clone(h.users)
	h.mu.Unlock()
	for u, a := range users {
		if everyone || ch.Users[u] || hasJob[u] {
			h.sendChanges(u, a)
		}
	}
}

// sendChanges tells a user's subscribed sockets what has changed since their last message.
func (h *Hub) sendChanges(u cluster.User, a *audience) {
	a.sendingClass.Lock()
	defer a.sendingClass.Unlock()
	h.mu.Lock()
	subscribed := slices.DeleteFunc(slices.Collect(maps.Keys(a.socks)), func(s *sock) bool { return !s.wantsChanges })
	h.mu.Unlock()
	if len(subscribed) == 0 || h.cfg.Work == nil {
		return
	}
	versions := h.cfg.Work.Versions(u)
	for _, s := range subscribed {
		topics := slices.DeleteFunc(slices.Sorted(maps.Keys(versions)), func(topic string) bool {
			return s.sentVersions != nil && s.sentVersions[topic] == versions[topic]
		})
		s.sentVersions = versions
		if len(topics) > 0 {
			s.send(events.Message{Type: typeChanges, Data: rawjson.Encode(map[string][]string{"topics": topics})})
		}
	}
}
