package gateway_test

import (
	"testing"
	"time"
)

// The reply to a job with a custom node waits until the job starts, so its messages always come
// first inside the gateway. The bound is a minimum, which a busy machine cannot break.
func TestMessagesAreHeldForTheReplyToTheirRequest(t *testing.T) {
	for _, message := range []string{"status 1", "execution_start p1"} {
		w, queue, _ := openWithValidatingNode(t)
		p := w.page(ann, "tab1")
		requested := time.Now()
		answered := queue("p1")
		w.assign(ann, "p1").begin()
		p.waitFor(message)
		if held := time.Since(requested); held < 20*time.Millisecond {
			t.Errorf("%q was sent after %v, before the client had time to read the reply", message, held)
		}
		(<-answered).want(t, 200)
	}
}
