package rehearsal

import (
	"encoding/json"
	"strconv"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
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

func TestNewSeedsStayWithinTheirInputsRange(t *testing.T) {
	number := func(n json.Number) *json.Number { return &n }
	for name, c := range map[string]struct {
		spec      workflow.InputSpec
		low, high int64
	}{
		"no limits": {workflow.InputSpec{}, 0, 1 << 30},
		"64 bits":   {workflow.InputSpec{Min: number("-1"), Max: number("18446744073709551615")}, 0, 1 << 30},
		"16 bits":   {workflow.InputSpec{Max: number("65535")}, 0, 65535},
		"from one":  {workflow.InputSpec{Min: number("1"), Max: number("3")}, 1, 3},
	} {
		seen := map[int64]bool{}
		for i := range 20 {
			seed := newSeed(c.spec, "rehearsal-5-"+strconv.Itoa(i))
			if seen[seed] = true; seed < c.low || seed > c.high {
				t.Errorf("%s: got %d", name, seed)
			}
		}
		if len(seen) < 3 {
			t.Errorf("%s: got only %v", name, seen)
		}
	}
}
