package rehearsal

import (
	"testing"
	"time"
)

func TestOneRehearsalWaitsForCapturesOnlySoLong(t *testing.T) {
	var w captureWait
	began := time.Unix(1, 0)
	for i, step := range []struct {
		id    string
		after time.Duration
		want  bool
	}{
		{"rehearsal-5-0", 0, true},
		{"warm-up-1-2", time.Second, false},
		{"rehearsal-5-1", captureLimit - time.Second, true},
		{"rehearsal-5-2", captureLimit, false},
		{"rehearsal-6-0", captureLimit, true},
	} {
		if got := w.allows(step.id, began.Add(step.after)); got != step.want {
			t.Errorf("step %d: got %t", i, got)
		}
	}
}
