package queue_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

const diskIsFull = "the disk is full"

// holdable returns the switch that fills the stage's disk.
func (p *stage) holdable() *atomic.Bool {
	var full atomic.Bool
	p.s.HoldWhile(func() string {
		if full.Load() {
			return diskIsFull
		}
		return ""
	})
	return &full
}

func TestFullDiskHoldsTheQueueUntilThereIsRoom(t *testing.T) {
	play(t, func(p *stage) {
		full := p.holdable()
		full.Store(true)
		claim := p.claim("a")
		if _, err := p.s.Admit().Propose(t.Context(), submit("p1")); err != nil {
			t.Fatal(err)
		}
		p.pass(time.Hour)
		claim.waits()
		if told := p.s.Forecast().Told; len(told) != 1 || told[0].Reason != diskIsFull || told[0].Start != 0 {
			t.Errorf("the forecast is %+v", told)
		}
		if runnable := p.s.Runnable(); len(runnable) != 0 {
			t.Errorf("machines would be started for %v", runnable)
		}
		full.Store(false)
		p.pass(2 * time.Second)
		claim.gets("p1")
	})
}

func TestFullDiskCountsAgainstAJobOnlyWithoutAHold(t *testing.T) {
	trouble := jobs.Because(jobs.WhySays, "rented", jobs.Because(jobs.WhyTrouble))
	discard := func(p *stage, l jobs.Lease) error {
		return p.s.Requeue(p.t.Context(), l, false, jobs.Because(jobs.WhySays, "rented", jobs.Because(jobs.WhyServerDiskFull)))
	}
	for name, c := range map[string]struct {
		report  func(*stage, jobs.Lease) error
		full    bool
		strikes uint8
	}{
		"discarded during the hold": {discard, true, 0},
		"discarded without a hold":  {discard, false, 1},
		"history refused":           {func(p *stage, l jobs.Lease) error { return p.s.Requeue(p.t.Context(), l, true, trouble) }, true, 0},
		"result refused": {func(p *stage, l jobs.Lease) error {
			failure := &jobs.Failure{Type: "no_space", Message: jobs.Because(jobs.WhyNoSpace)}
			return p.s.Finish(p.t.Context(), jobs.Finish{Lease: l, State: jobs.Failed, Failure: failure, History: cluster.Ref(strings.Repeat("a", 64))})
		}, true, 0},
		"an error while there is room": {func(p *stage, l jobs.Lease) error { return p.s.Requeue(p.t.Context(), l, true, trouble) }, false, 1},
		"a crash during the hold": {func(p *stage, l jobs.Lease) error {
			return p.s.Requeue(p.t.Context(), l, true, jobs.Because(jobs.WhyStoppedHere))
		}, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(p *stage) {
				full := p.holdable()
				p.do(submit("p1"))
				l := p.claim("a").gets("p1")
				p.started(l)
				full.Store(c.full)
				if err := c.report(p, l); err != nil {
					t.Fatal(err)
				}
				if row := p.row("p1"); row.State != jobs.Pending || row.Strikes != c.strikes {
					t.Errorf("the job is %s with %d strikes: %s", row.State, row.Strikes, row.Reason.Say())
				}
			})
		})
	}
}
