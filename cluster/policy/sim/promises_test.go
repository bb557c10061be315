package sim

import (
	"math"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// promiseScore compares promised waits with real ones.
type promiseScore struct {
	errors []float64 // as a fraction of the real wait
	close  int       // within a factor of two, or 30 seconds
}

func (s *promiseScore) add(promised, waited int64) {
	off := math.Abs(float64(promised - waited))
	s.errors = append(s.errors, off/float64(max(waited, second)))
	if off <= float64(30*second) || promised <= 2*waited && waited <= 2*promised {
		s.close++
	}
}

func (s *promiseScore) percentages() (medianError, closeShare float64) {
	slices.Sort(s.errors)
	return 100 * s.errors[len(s.errors)/2], 100 * float64(s.close) / float64(len(s.errors))
}

// play asks for each job's start just before it is queued, as a participant's form does.
func (s *promiseScore) play(t *testing.T, c Config) {
	w := newWorld(c)
	var promised []int64
	w.beforeSubmit = func(u cluster.User, work Work) {
		v, _ := w.view()
		j := jobs.Job{ID: jobs.ID{User: u}, Priority: jobs.Normal, Models: []string{work.Model}, Form: work.Model}
		promised = append(promised, policy.StartOf(v, j)-v.Now)
	}
	for i, j := range w.play() {
		if promised[i] < 0 {
			t.Errorf("job %d had no estimate", i)
		} else if j.Started >= 0 {
			s.add(promised[i], j.Started-j.Arrived)
		}
	}
}

// The forecast was tuned on seeds 1 to 3.
func TestPromisedStartsAreKept(t *testing.T) {
	race.SkipSlow(t)
	for _, mode := range policy.Modes() {
		for gpus := 1; gpus <= 3; gpus++ {
			for models := 1; models <= 2; models++ {
				class := Class{Models: models, GPUs: gpus, Switch: 30}
				var score promiseScore
				for seed := range uint64(5) {
					score.play(t, Config{Scenario: class.Scenario(), Mode: mode, Seed: 9401 + seed, Stage: policy.StageAhead.Milliseconds()})
				}
				maxError, minClose := 30.0, 90.0
				if models > 1 && gpus > 1 && (mode == policy.Fair || mode == policy.RoundRobin) {
					maxError, minClose = 40, 80 // The jobs that will overtake are images or videos at random.
				}
				medianError, closeShare := score.percentages()
				t.Logf("order=%s %s jobs=%d median_error=%.0f%% close=%.0f%%", mode, class, len(score.errors), medianError, closeShare)
				if medianError >= maxError || closeShare < minClose {
					t.Errorf("want a median error under %.0f%%, and %.0f%% close", maxError, minClose)
				}
			}
		}
	}
}
