package wire

import (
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
