package live

import (
	"time"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Scripts can't see WebSocket pings, so pages can subscribe to a heartbeat. It needs no reply, which
// an upload could delay.
const (
	typeHeartbeat  = "workshop_heartbeat"
	heartbeatEvery = 3 * time.Second
)

// Fallback knows where participants can continue if this gateway stops answering.
type Fallback interface {
	// FallbackAddress returns "" if there is no such address. It must not block.
	FallbackAddress() string
}

func (s *sock) sendHeartbeat() {
	if !s.wantsHeartbeat.Load() {
		return
	}
	var data struct {
		Address string `json:"fallback_address,omitempty"`
	}
	if s.h.cfg.Fallback != nil {
		data.Address = s.h.cfg.Fallback.FallbackAddress()
	}
	s.send(events.Message{Type: typeHeartbeat, Data: rawjson.Encode(data)})
}
