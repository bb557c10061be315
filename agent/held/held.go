// Package held is what people have done to the queue, in words for the participants who
// wait for it: who paused it and why, and what the class does. It promises that nobody
// reads of what is paused for others. It refuses to know how it is shown.
package held

import (
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/seat"
)

// Words is why people let nothing of a user's begin now, a clause for that user; "" if
// they do.
func Words(set state.Settings, u, instructor cluster.User) string {
	if p, ok := pause(set, u); ok {
		text := "the queue is paused by "
		if p.Scope != state.PauseAll {
			text = "your jobs are paused by "
		}
		if text += By(p.Actor, instructor); p.Why != "" {
			text += ": " + p.Why
		}
		return text
	}
	if c := set.Class; c != nil && policy.ClassMode(c.Mode) == policy.HandsOff && u != config.OwnName(instructor) {
		return "only the instructor's jobs can start right now"
	}
	return ""
}

// pause is what holds a user's jobs up.
func pause(set state.Settings, u cluster.User) (state.Pause, bool) {
	if p, ok := set.Paused(state.PauseAll); ok {
		return p, true
	}
	return set.Paused(state.PauseUser(u))
}

// Queue is the same taken apart, for their ComfyUI, and what the class does.
func Queue(set state.Settings, u, instructor cluster.User) (q seat.Queue) {
	if p, ok := pause(set, u); ok {
		q.Paused = &seat.Pause{Actor: By(p.Actor, instructor), Why: p.Why, At: p.At}
	}
	if c := set.Class; c != nil && u != config.OwnName(instructor) {
		class := policy.Class{Mode: policy.ClassMode(c.Mode), N: int(c.N), Until: c.Until}
		if zone, _ := set.Option(state.OptionTimeZone); class.Mode == policy.WindDown {
			class.TimeZone = cluster.TimeZoneNamed(zone.Value)
		}
		q.Class, q.Since = class.Words(), c.Since
	}
	return q
}

// By is how participants know who acted: the instructor, or the name before any place of
// theirs. "local/ann" sat at a machine, "tailnet/ann@example.com" signed in there.
func By(actor string, instructor cluster.User) string {
	if actor == "" || actor == string(instructor) || actor == string(config.OwnName(instructor)) || actor == "local/dashboard" || actor == "local/root" {
		return "the instructor"
	}
	if _, name, ok := strings.Cut(actor, "/"); ok {
		actor = name
	}
	name, _, _ := strings.Cut(actor, "@")
	return name
}
