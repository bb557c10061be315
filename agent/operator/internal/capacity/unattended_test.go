package capacity_test

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gateway/seat"
)

// leaveInInstantMode queues a job whenever the last has finished, for as long as the canvas allows without input.
// A fixed seed stops it at the second job. It returns after 20 minutes.
func (w *workshop) leaveInInstantMode(fixedSeed bool) {
	source, _ := seat.Source("/extensions/workshop/autoqueue.js")
	match := regexp.MustCompile(`maxIdleMinutes = (\d+)`).FindSubmatch(source)
	if match == nil {
		w.t.Fatal("the canvas has no limit on automatic queueing")
	}
	minutes, _ := strconv.Atoi(string(match[1])) // It has only digits.
	left, before := time.Now(), w.submitted
	for time.Since(left) < 20*time.Minute {
		stopped := time.Since(left) > time.Duration(minutes)*time.Minute || fixedSeed && w.submitted-before == 2
		if !stopped && w.counts().Done == w.submitted {
			w.submit()
		}
		w.tick(step)
	}
}

func TestAnUnattendedTabKeepsOnlyTimetabledMachines(t *testing.T) {
	for name, fixedSeed := range map[string]bool{"fixed seed": true, "random seed": false} {
		t.Run(name+" in practice", func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.turnOn(operations.RentingSettings{Types: []string{h100}})
				w.submitMany(8, nil) // A batch that was queued by hand outlasts the limit.
				for w.counts().Done < 8 && time.Now().Before(at("12:00")) {
					w.tick(step)
				}
				w.wantMachines(1, 1)
				w.leaveInInstantMode(fixedSeed)
				w.wantMachines(1, 0)
			})
		})
		t.Run(name+" in class", func(t *testing.T) {
			inClassWithTarget(t, 180, func(w *workshop) {
				w.submitMany(5, nil)
				for w.counts().Done < w.submitted && time.Now().Before(at("10:00")) {
					w.tick(step)
				}
				w.wantMachines(2, 2)
				w.leaveInInstantMode(fixedSeed)
				w.wantMachines(2, 1)
			})
		})
	}
}
