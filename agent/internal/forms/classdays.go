package forms

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	usualStart = "09:00"
	// longestRange is the most calendar days that are planned at a time.
	longestRange = 366
)

// weekdayField is the name of a weekday's checkbox, such as "monday".
func weekdayField(day time.Weekday) string { return strings.ToLower(day.String()) }

// classDays plans a class on the chosen weekdays from "date" to "last". If "last" is blank or the
// same date, it plans that one day, whatever its weekday.
func (s *session) classDays(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	values := s.suggestDays(plan)
	return form{Values{Fields: values}, func(in *input) (string, error) {
		o := s.readDays(in, "from")
		o.DryRun = required(in, "dry_run", checkbox)
		return s.order(ctx, in, o)
	}}, err
}

// readDays takes the start time from the named field.
func (s *session) readDays(in *input, start string) status.Order {
	o := status.Order{Verb: status.VerbAddDays, N: required(in, "machines", machineCount)}
	for _, date := range s.chosenDates(in) {
		at := s.momentOn(in, date, start)
		o.Days = append(o.Days, status.ClassHours{At: at, Until: s.classEnd(in, at, 0)})
	}
	return o
}

// These tell a class that runs past midnight from a mistyped end time, such as 5:00 for 5 pm.
const (
	longestEvening   = 10 * time.Hour
	longestExtension = 6 * time.Hour
)

// classEnd reads the field "until". A time before the start is on the next day if the class is then a usual
// length, or ends by latest.
func (s *session) classEnd(in *input, start, latest int64) int64 {
	until := s.momentOn(in, s.date(start), "until")
	if until > start {
		return until
	}
	nextDay := s.momentOn(in, s.date(s.zone.StartOfDay(time.UnixMilli(start), 1).UnixMilli()), "until")
	if nextDay <= max(start+longestEvening.Milliseconds(), latest) {
		return nextDay
	}
	if until < start && latest == 0 {
		in.note(cluster.Errorf(cluster.Invalid, "The end time is before the start time. A class that ends after midnight can last up to %.0f hours.", longestEvening.Hours()))
	}
	return until
}

// suggestDays suggests Monday to Friday for the rest of the course, every day if less than a week
// of it remains, or tomorrow if it has no dates.
func (s *session) suggestDays(plan status.Plan) fields {
	values := fields{"date": s.date(s.zone.StartOfDay(s.now, 1).UnixMilli()), "last": "", "from": usualStart, "until": "17:00", "machines": "1", "dry_run": "false"}
	if plan.Renting.On && plan.Renting.TargetWait == 0 { // a target wait adds machines when they are needed
		values["machines"] = strconv.FormatInt(cmp.Or(plan.Renting.Suggested, plan.Renting.MaxMachines), 10)
	}
	if course := s.view.Head.Course; course != nil {
		earliest := values["date"]
		if s.clock(s.view.Now) < usualStart {
			earliest = s.date(s.view.Now)
		}
		if course.Start != "" && max(course.Start, course.End) >= earliest {
			values["date"] = max(course.Start, earliest)
		}
		if course.End > values["date"] {
			values["last"] = course.End
		}
	}
	for day := range time.Weekday(7) {
		values[weekdayField(day)] = strconv.FormatBool(day != time.Saturday && day != time.Sunday)
	}
	first, _ := time.Parse(time.DateOnly, values["date"])
	if last, err := time.Parse(time.DateOnly, values["last"]); err == nil && last.Before(first.AddDate(0, 0, 6)) {
		for day := first; !day.After(last); day = day.AddDate(0, 0, 1) {
			values[weekdayField(day.Weekday())] = "true"
		}
	}
	return values
}

// chosenDates reads the date range and the weekdays.
func (s *session) chosenDates(in *input) (dates []string) {
	readDate := func(text string) (time.Time, error) { return typed.Date(text, s.zone, s.now) }
	first, last := required(in, "date", readDate), optional(in, "last", readDate)
	var chosen [7]bool
	for day := range time.Weekday(7) {
		chosen[day] = required(in, weekdayField(day), checkbox)
	}
	switch {
	case in.err != nil:
		return nil
	case in.blank("last") || last.Equal(first):
		return []string{s.date(first.UnixMilli())}
	case last.Before(first):
		in.note(cluster.Errorf(cluster.Invalid, "The last day is before the first day. Change it, or leave it blank to plan one day."))
		return nil
	case !last.Before(s.zone.StartOfDay(first, longestRange)):
		in.note(cluster.Errorf(cluster.Invalid, "You can plan up to a year at a time. Choose an earlier last day."))
		return nil
	}
	for day := first; !day.After(last); day = s.zone.StartOfDay(day, 1) {
		if chosen[s.zone.In(day).Weekday()] {
			dates = append(dates, s.date(day.UnixMilli()))
		}
	}
	if len(dates) == 0 {
		in.note(cluster.Errorf(cluster.Invalid, "Select at least one weekday that falls between the first and last day."))
	}
	return dates
}

// moveDay changes a class day. One that has started has no fields for its start, and one without a
// warm-up has none for its machines.
func (s *session) moveDay(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	if err != nil {
		return form{}, err
	}
	i := slices.IndexFunc(plan.Days, func(day status.ClassDay) bool { return day.Key == s.target })
	if i < 0 {
		return form{}, cluster.Errorf(cluster.NotFound, "This class day has been moved or removed. Check the timetable and try again.")
	}
	was := plan.Days[i]
	values := fields{"until": s.clock(was.Until), "dry_run": "false"}
	if !was.Started {
		values["date"], values["from"] = s.date(was.At), s.clock(was.At)
	}
	if was.Machines > 0 {
		values["machines"] = strconv.FormatInt(was.Machines, 10)
	}
	return form{Values{values, true}, func(in *input) (string, error) {
		o := status.Order{Verb: status.VerbMoveDay, Name: was.Key, DryRun: required(in, "dry_run", checkbox)}
		if was.Machines > 0 {
			o.N = required(in, "machines", machineCount)
		}
		start := was.At
		if !was.Started {
			o.At = s.moment(in, "from")
			start = o.At
		}
		var latest int64
		if s.date(was.Until) != s.date(was.At) { // It already runs past midnight.
			latest = math.MaxInt64
		} else if was.Started {
			latest = was.Until + longestExtension.Milliseconds()
		}
		o.Until = s.classEnd(in, start, latest)
		return s.order(ctx, in, o)
	}}, nil
}

func machineCount(text string) (int64, error) {
	n, err := typed.Count(text)
	if err == nil && n == 0 {
		err = cluster.Errorf(cluster.Invalid, "Enter at least 1 GPU machine.")
	}
	return n, err
}
