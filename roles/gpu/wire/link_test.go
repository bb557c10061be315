package wire

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// A worker that is busy storing one node's output must not add that time to the next node.
func TestInboxKeepsArrivalTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inbox, m, arrived := NewInbox("p", nil), events.Executing("1", "1", "p"), time.Now()
		inbox.put(client.Event{Message: &m})
		time.Sleep(time.Minute)
		if got := inbox.Take()[0].Received; !got.Equal(arrived) {
			t.Errorf("got %v, want %v", got, arrived)
		}
	})
}

func TestTextOfAnotherPromptIsDropped(t *testing.T) {
	link, inbox := &Link{}, NewInbox("p", nil)
	link.Listen(inbox)
	for _, raw := range []string{
		"\x00\x00\x00\x01p\x00\x00\x00\x017own", "\x00\x00\x00\x01q\x00\x00\x00\x017foreign",
		"\x00\x00\x00\x00\x00\x00\x00\x017outside a prompt", "\x00\x00\x00\x017\tfrom an earlier ComfyUI",
	} {
		frame, err := events.ParseFrame([]byte("\x00\x00\x00\x03" + raw))
		if err != nil {
			t.Fatal(err)
		}
		link.deliver(client.Event{Frame: &frame})
	}
	var got []string
	for _, e := range inbox.Take() {
		got = append(got, string(e.Frame.Raw[8:]))
	}
	if want := []string{"7own", "7outside a prompt", "7\tfrom an earlier ComfyUI"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
