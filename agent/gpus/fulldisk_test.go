package gpus

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
)

type fakeResults struct{ since time.Time }

func (r *fakeResults) resultsWaitingSince() time.Time { return r.since }
func (r *fakeResults) discardWaitingResults()         { r.since = time.Time{} }

func TestWaitingResultsDelayTheShutdownCommandByHalfAnHour(t *testing.T) {
	for hook, wantDiscarded := range map[string]bool{"off": true, "": false} {
		w, now, ran := dog(t, config.Config{IdleAfter: 24 * time.Hour, IdleHook: hook})
		results := &fakeResults{since: *now}
		w.results = results
		for minute := 1; minute <= 32; minute++ {
			*now = now.Add(time.Minute)
			if w.look(t.Context()); minute < 30 && (results.since.IsZero() || len(*ran) > 0) {
				t.Fatalf("the results were given up in minute %d", minute)
			}
		}
		if results.since.IsZero() != wantDiscarded || (len(*ran) == 1) != wantDiscarded {
			t.Errorf("with the command %q, results wait since %v and %v ran", hook, results.since, *ran)
		}
	}
}
