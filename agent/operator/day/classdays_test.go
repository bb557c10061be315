package day_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// on returns a time on a day of January 2000. The tests begin at 08:00 UTC on Saturday the 1st.
func on(date int, clock string) int64 { return at(clock) + int64(date-1)*24*3_600_000 }

func addDays(from, until string, dates ...int) status.Order {
	o := status.Order{Verb: status.VerbAddDays, N: 2}
	for _, date := range dates {
		o.Days = append(o.Days, status.ClassHours{At: on(date, from), Until: on(date, until)})
	}
	return o
}

func (s *shop) timetable() (p status.Plan) {
	s.clock.Show(&p, status.Order{})
	return p
}

// wantDays compares the class days, each with its steps, followed by the steps that have no day.
func (s *shop) wantDays(want ...string) {
	s.t.Helper()
	p := s.timetable()
	format := func(at int64, layout string) string { return time.UnixMilli(at).UTC().Format(layout) }
	steps := map[string]string{}
	for _, step := range p.Steps {
		steps[step.Day] += fmt.Sprintf(" %s %s", format(step.At, "15:04"), step.Do)
	}
	var got []string
	for _, day := range p.Days {
		got = append(got, fmt.Sprintf("%s-%s x%d:%s", format(day.At, "2 Jan 15:04"), format(day.Until, "15:04"), day.Machines, steps[day.Key]))
	}
	if steps[""] != "" {
		got = append(got, "other:"+steps[""])
	}
	if !reflect.DeepEqual(got, want) {
		s.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func (s *shop) wantReply(o status.Order, want string) {
	s.t.Helper()
	if got, err := s.clock.Do(cluster.ActedBy(s.t.Context(), "admin"), o); err != nil || got != want {
		s.t.Errorf("got  %q, %v\nwant %q", got, err, want)
	}
}

func (s *shop) wantRefused(o status.Order, want string) {
	s.t.Helper()
	before := s.Operations().Timetable
	if _, err := s.clock.Do(cluster.ActedBy(s.t.Context(), "admin"), o); err == nil || !strings.Contains(err.Error(), want) {
		s.t.Errorf("got %v, want a refusal with %q", err, want)
	}
	if after := s.Operations().Timetable; !reflect.DeepEqual(after, before) {
		s.t.Errorf("a refused order changed the timetable to %+v", after)
	}
}

const usualSteps = " 08:30 warm-up 09:00 free 16:50 wind-down 17:00 end"

func TestAddingDaysSkipsThoseThatArePastOrTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(addDays("09:00", "17:00", 3))
		s.order(addDays("17:15", "19:00", 4)) // its warm-up is at 16:45
		s.order(addDays("17:30", "19:00", 5))
		revision := s.Operations().Timetable.Revision
		s.wantReply(addDays("09:00", "17:00", 0, 3, 4, 5, 6), "Added 2 class days from Wed 5 Jan to Thu 6 Jan. "+
			"Skipped because the time has passed: Fri 31 Dec. Already planned, and left unchanged: Mon 3 Jan. "+
			"Skipped because the class or its warm-up overlaps another class: Tue 4 Jan. In addition to another class on the same day: Wed 5 Jan.")
		if got := s.Operations().Timetable.Revision - revision; got != 1 {
			t.Errorf("the days were saved in %d changes, want 1", got)
		}
		s.wantDays("3 Jan 09:00-17:00 x2:"+usualSteps,
			"4 Jan 17:15-19:00 x2: 16:45 warm-up 17:15 free 18:50 wind-down 19:00 end",
			"5 Jan 09:00-17:00 x2:"+usualSteps,
			"5 Jan 17:30-19:00 x2: 17:00 warm-up 17:30 free 18:50 wind-down 19:00 end",
			"6 Jan 09:00-17:00 x2:"+usualSteps)
		s.wantReply(addDays("08:15", "09:00", 1), "Added 1 class day on Sat 1 Jan. Today's warm-up starts immediately.")
	})
}

func TestDaysAreAddedTogetherOrNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(addDays("09:00", "17:00", 3))
		s.order(status.Order{Verb: "timetable/add", Name: operations.End, At: on(5, "12:00")})
		s.wantRefused(addDays("09:00", "17:00"), "There are no days to add.")
		s.wantRefused(addDays("09:00", "17:00", 3), "There are no days to add. Already planned")
		s.wantRefused(addDays("17:00", "09:00", 4), "between 15 minutes and 23 hours")
		s.wantRefused(addDays("09:00", "17:00", 4, 4), "overlaps another class")
		s.wantRefused(addDays("09:00", "17:00", 4, 5), "would change the hours of the class on Wed 5 Jan")
		var dates []int
		for i := range 124 {
			dates = append(dates, 10+i)
		}
		s.wantRefused(addDays("09:00", "17:00", dates...), "room for 123 more class days, and you chose 124")
		s.order(addDays("09:00", "17:00", dates[1:]...))

		s.must("", s.Commit(cluster.ActedBy(t.Context(), "admin"), &course.End{}))
		s.wantDays()
		preview := addDays("09:00", "17:00", 4)
		preview.DryRun = true
		s.wantRefused(preview, "The course has ended.")
		s.must("", s.Commit(cluster.ActedBy(t.Context(), "admin"), &course.Resume{}))
		if got := len(s.timetable().Days); got != 124 {
			t.Errorf("reopening the course restored %d days, want 124", got)
		}
	})
}

func TestRepliesUseTheWorkshopsDates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.must("", s.Commit(cluster.ActedBy(t.Context(), "admin"), &state.SetOption{Key: state.OptionTimeZone, Value: "Australia/Sydney"}))
		s.wantReply(addDays("22:00", "23:00", 2), "Added 1 class day on Mon 3 Jan.")
	})
}

func TestStepsThatWereAddedOneByOneAreGrouped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		steps := []operations.Step{
			{At: on(2, "19:00"), Do: "hands-off"},
			{At: on(3, "08:30"), Do: "warm-up", N: 1},
			{At: on(3, "13:00"), Do: "warm-up", N: 4},
			{At: on(3, "17:00"), Do: "end"},
			{At: on(4, "08:30"), Do: "warm-up", N: 3, Skipped: true},
			{At: on(4, "09:00"), Do: "demo"},
			{At: on(4, "12:00"), Do: "end"},
			{At: on(5, "08:30"), Do: "warm-up", N: 1},
			{At: on(5, "11:50"), Do: "wind-down"},
			{At: on(7, "08:30"), Do: "warm-up", N: 1},
		}
		for i := range steps {
			steps[i].ID = int64(i + 1)
		}
		s.must("", s.Commit(t.Context(), &operations.SetTimetable{Timetable: operations.Timetable{Steps: steps}}))
		s.wantDays("3 Jan 08:30-17:00 x4: 08:30 warm-up 13:00 warm-up 17:00 end", "4 Jan 09:00-12:00 x0: 08:30 warm-up 09:00 demo 12:00 end",
			"5 Jan 08:30-12:00 x1: 08:30 warm-up 11:50 wind-down", "other: 19:00 hands-off 08:30 warm-up")

		days := s.timetable().Days
		s.order(status.Order{Verb: status.VerbRemoveDay, Name: days[1].Key})
		s.order(status.Order{Verb: status.VerbMoveDay, Name: days[2].Key, Until: on(5, "13:00")})
		s.order(status.Order{Verb: status.VerbMoveDay, Name: days[0].Key, Until: days[0].Until, N: 3})
		s.wantDays("3 Jan 08:30-17:00 x3: 08:30 warm-up 13:00 warm-up 17:00 end", "5 Jan 08:30-13:00 x1: 08:30 warm-up 12:50 wind-down",
			"other: 19:00 hands-off 08:30 warm-up")
		if got := s.timetable().Steps[1].N; got != 1 {
			t.Errorf("the morning has %d machines, want its original 1", got)
		}
	})
}

func TestMovingADayTakesItsStepsAlong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(addDays("09:00", "17:00", 3, 4))
		s.order(status.Order{Verb: "timetable/add", Name: "demo", At: on(3, "11:00")})
		key := s.timetable().Days[0].Key
		move := func(date int, from, until string) status.Order {
			return status.Order{Verb: status.VerbMoveDay, Name: key, At: on(date, from), Until: on(date, until), N: 3}
		}
		s.wantRefused(move(4, "17:15", "21:00"), "overlaps another class")
		s.wantRefused(move(1, "07:00", "12:00"), "That time has passed.")
		s.wantRefused(move(5, "09:00", "10:30"), "The step at 11:00 doesn't fit")
		s.wantReply(move(5, "10:00", "14:00"), "Rescheduled the class for Wed 5 Jan, 10:00 to 14:00.")
		s.wantDays("4 Jan 09:00-17:00 x2:"+usualSteps, "5 Jan 10:00-14:00 x3: 09:30 warm-up 10:00 free 12:00 demo 13:50 wind-down 14:00 end")

		// Another tab still shows the day at its old time.
		s.wantRefused(move(6, "09:00", "17:00"), "has been moved or removed")
		s.wantRefused(status.Order{Verb: status.VerbRemoveDay, Name: key}, "has been moved or removed")
		s.wantReply(status.Order{Verb: status.VerbRemoveDay, Name: s.timetable().Days[1].Key}, "Removed the class on Wed 5 Jan.")
		s.wantDays("4 Jan 09:00-17:00 x2:" + usualSteps)
	})
}

func TestADayInProgressCanBeExtendedOrEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(addDays("09:00", "17:00", 1, 2))
		s.until("09:10")
		today := s.timetable().Days[0]
		if !today.Started || today.Finished || len(s.on) != 2 {
			t.Fatalf("got %+v with machines %v, want a class in progress on two", today, s.on)
		}
		s.wantRefused(status.Order{Verb: status.VerbMoveDay, Name: today.Key, At: on(3, "09:00"), Until: on(3, "17:00")}, "This class has started")
		s.order(status.Order{Verb: status.VerbMoveDay, Name: today.Key, Until: at("18:00")})
		s.wantDays("1 Jan 09:00-18:00 x2: 08:30 warm-up 09:00 free 17:50 wind-down 18:00 end", "2 Jan 09:00-17:00 x2:"+usualSteps)

		s.wantReply(status.Order{Verb: status.VerbRemoveDay, Name: s.timetable().Days[0].Key}, "Ended the class on Sat 1 Jan.")
		s.until("09:40")
		s.wantDays("1 Jan 09:00-09:10 x2: 08:30 warm-up 09:00 free 09:10 end", "2 Jan 09:00-17:00 x2:"+usualSteps)
		if today = s.timetable().Days[0]; !today.Finished || len(s.on) > 0 {
			t.Errorf("got %+v with machines %v, want a finished class and none", today, s.on)
		}
		s.wantRefused(status.Order{Verb: status.VerbRemoveDay, Name: today.Key}, "already finished")
	})
}

func TestAClassThatStartedLateCanBeExtendedByAnyAmount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.until("09:05")
		s.order(addDays("09:00", "09:15", 1))
		s.until("09:06")
		move := func(until string) status.Order {
			return status.Order{Verb: status.VerbMoveDay, Name: s.timetable().Days[0].Key, Until: at(until)}
		}
		s.wantRefused(move("09:10"), "between 15 minutes and 23 hours")
		s.order(move("09:15")) // the dialog's first estimate
		s.order(move("09:18"))
		if got := s.timetable().Days[0].Until; got != at("09:18") {
			t.Errorf("the class ends at %d, want %d", got, at("09:18"))
		}
	})
}

func TestReopeningTheCourseContinuesTodaysClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(addDays("09:00", "17:00", 1))
		s.until("09:10")
		s.asInstructor(&course.End{})
		time.Sleep(time.Second)
		s.must("", s.clock.Round(t.Context()))
		s.asInstructor(&course.Resume{})
		s.until("09:12")
		s.wantDays("1 Jan 09:00-17:00 x2:" + usualSteps)
		for _, n := range s.Nodes() {
			if n.Drain != nil {
				t.Errorf("%s is still paused", n.Name)
			}
		}
	})
}
