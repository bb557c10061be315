package held_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/held"
	"github.com/ahelme/comfyume/cluster/state"
)

// Who waits reads who paused, and why; what is paused for others is not their affair.
func TestWhoPausedAndWhyIsSaid(t *testing.T) {
	pause := func(scope state.Scope, actor, why string) state.Settings {
		return state.Settings{Pauses: []state.Pause{{Scope: scope, Actor: actor, Why: why}}}
	}
	for _, c := range []struct {
		set  state.Settings
		want string
	}{
		{state.Settings{}, ""},
		{pause(state.PauseAll, "teacher", "lunch until 13:00"), "the queue is paused by the instructor: lunch until 13:00"},
		{pause(state.PauseAll, "local/ann", ""), "the queue is paused by ann"},
		{pause(state.PauseAll, "tailnet/ann@example.com", ""), "the queue is paused by ann"},
		{pause(state.PauseUser("user001"), "teacher", "come to me"), "your jobs are paused by the instructor: come to me"},
		{pause(state.PauseUser("user002"), "teacher", ""), ""},
		{pause(state.PauseWorker("verda/0"), "teacher", ""), ""},
		{state.Settings{Class: &state.Class{Mode: "hands-off"}}, "only the instructor's jobs can start right now"},
	} {
		if got := held.Words(c.set, "user001", "teacher"); got != c.want {
			t.Errorf("%+v: %q, want %q", c.set, got, c.want)
		}
		paused := held.Queue(c.set, "user001", "teacher").Paused
		if strings.Contains(c.want, "paused") != (paused != nil) || paused != nil && !strings.Contains(c.want, paused.Actor+map[bool]string{true: ": "}[paused.Why != ""]+paused.Why) {
			t.Errorf("%+v: their page has %+v, want %q", c.set, paused, c.want)
		}
	}
}

// What the class does is said to its participants, and not to who does it.
func TestTheClassIsForParticipants(t *testing.T) {
	for mode, want := range map[string]string{"free": "", "demo": "Their jobs run first", "hands-off": "Yours keep their position", "sprint": "is limited to 3 jobs", "wind-down": "The class ends at"} {
		set := state.Settings{Class: &state.Class{Mode: mode, N: 3, Since: 7}}
		if q := held.Queue(set, "user001", "teacher"); (q.Class == "") != (want == "") || !strings.Contains(q.Class, want) || q.Since != 7 {
			t.Errorf("%s: %+v, want %q", mode, q, want)
		}
		if q := held.Queue(set, "instructor", "teacher"); q.Class != "" || held.Words(set, "instructor", "teacher") != "" {
			t.Errorf("in %s the instructor reads %q", mode, q.Class)
		}
	}
}
