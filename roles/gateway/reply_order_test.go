package gateway_test

import (
	"testing"
	"time"
)

// The reply to a job with a custom node waits until the job starts, so the start always comes
// first inside the gateway. The bound is a minimum, which a busy machine cannot break.
func TestJobStartIsHeldForTheReplyToItsRequest(t *testing.T) {
	w, queue, _ := openWithValidatingNode(t)
	p := w.page(ann, "tab1")
	answered := queue("p1")
	job := w.assign(ann, "p1")
	beforeReply := time.Now()
	job.begin()
	p.waitFor("execution_start p1")
	if held := time.Since(beforeReply); held < 20*time.Millisecond {
		t.Errorf("the start was sent after %v, before the client had time to read the reply", held)
	}
	(<-answered).want(t, 200)
}
