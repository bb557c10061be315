package day_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestEndingTheCourseReleasesItsMachinesAndArchivingResetsTheCosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := newShop(t), cluster.ActedBy(t.Context(), "admin")
		in := func(d time.Duration) int64 { return world.Now() + d.Milliseconds() }
		s.order(status.Order{Verb: "timetable/day", At: in(0), Until: in(8 * time.Hour), N: 1})
		s.order(status.Order{Verb: "timetable/day", At: in(24 * time.Hour), Until: in(32 * time.Hour), N: 1})
		tenMinutes := func() {
			for range 60 {
				time.Sleep(10 * time.Second)
				s.must("", errors.Join(s.clock.Round(t.Context()), s.money.Round(t.Context())))
			}
		}
		s.rent("gpu1")
		tenMinutes()
		if s.on["gpu1"] == 0 || !s.clock.Needed() {
			t.Fatal("the class has no machine")
		}

		s.must("", s.Commit(ctx, &course.End{}))
		tenMinutes()
		if s.on["gpu1"] != 0 || s.clock.Needed() || s.costs().Spent["EUR"] == 0 {
			t.Fatalf("after the course: machines %v, spent %v", s.on, s.costs().Spent)
		}

		_, fingerprint := s.CourseRecords()
		s.must("", s.Commit(ctx, &course.Archive{Course: course.Archived{Backup: "b", Key: "k"}, Fingerprint: fingerprint}))
		if c := s.costs(); c.Spent["EUR"] != 0 || len(c.Machines) > 0 {
			t.Errorf("the next course begins with costs: %+v", c)
		}
		var plan status.Plan
		if s.clock.Show(&plan, status.Order{}); len(plan.Days)+len(plan.Steps) > 0 {
			t.Errorf("the next course shows the last one's class: %+v, %+v", plan.Days, plan.Steps)
		}
	})
}
