package forms

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
)

// sydneyCourse returns a workshop in which it is 23:00 on Monday 18 January 2027.
func sydneyCourse(start, end string) (*fixture, *[]any) {
	s, sent := workshop()
	view := s.View()
	view.Head.TimeZone, view.Head.Course = "Australia/Sydney", &status.Course{Start: start, End: end}
	s.View = func() status.View { return view }
	return s, sent
}

func TestClassDaysStartFromTheCourse(t *testing.T) {
	for _, c := range []struct{ start, end, want string }{
		{"", "", "2027-01-19..: Mon Tue Wed Thu Fri"},
		{"2027-02-01", "2027-02-19", "2027-02-01..2027-02-19: Mon Tue Wed Thu Fri"},
		{"2027-01-11", "2027-02-19", "2027-01-19..2027-02-19: Mon Tue Wed Thu Fri"},
		{"2027-02-06", "2027-02-07", "2027-02-06..2027-02-07: Sun Mon Tue Wed Thu Fri Sat"},
		{"2027-02-06", "2027-02-06", "2027-02-06..: Mon Tue Wed Thu Fri"},
		{"2026-02-01", "2026-02-19", "2027-01-19..: Mon Tue Wed Thu Fri"},
	} {
		s, _ := sydneyCourse(c.start, c.end)
		values, err := s.Open(t.Context(), request("class-days", nil))
		got := values.Fields["date"] + ".." + values.Fields["last"] + ":"
		for day := range time.Weekday(7) {
			if values.Fields[weekdayField(day)] == "true" {
				got += " " + day.String()[:3]
			}
		}
		if err != nil || got != c.want || values.Fields["machines"] != "2" {
			t.Errorf("%s to %s: got %q with %s machines, %v; want %q with the maximum of 2", c.start, c.end, got, values.Fields["machines"], err, c.want)
		}
	}
}

// Daylight saving ends in Sydney on 4 April 2027, and starts on 3 October.
func TestClassDaysKeepTheirWallClockHours(t *testing.T) {
	for _, c := range []struct {
		edits fields
		want  []string // in UTC
	}{
		{fields{"date": "2027-04-02", "last": "2027-04-06", "tuesday": "false"}, []string{"Apr 1 22:00-06:00", "Apr 4 23:00-07:00"}},
		{fields{"date": "2027-10-02", "last": "2027-10-03", "saturday": "true", "sunday": "true"}, []string{"Oct 1 23:00-07:00", "Oct 2 22:00-06:00"}},
		{fields{"date": "2027-10-01", "from": "19:00", "until": "00:00"}, []string{"Oct 1 09:00-14:00"}},
		{fields{"date": "2027-10-01", "from": "20:00", "until": "1am"}, []string{"Oct 1 10:00-15:00"}},
		{fields{"date": "2027-10-02", "until": "13:00"}, []string{"Oct 1 23:00-03:00"}}, // one day, although Saturday isn't selected
	} {
		s, sent := sydneyCourse("", "")
		if _, err := s.Save(t.Context(), request("class-days", c.edits)); err != nil || len(*sent) != 1 {
			t.Fatalf("%v: sent %+v, %v", c.edits, *sent, err)
		}
		var got []string
		for _, day := range (*sent)[0].(status.Order).Days {
			got = append(got, time.UnixMilli(day.At).UTC().Format("Jan 2 15:04-")+time.UnixMilli(day.Until).UTC().Format("15:04"))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%v: got %q, want %q", c.edits, got, c.want)
		}
	}
}

func TestClassDaysExplainAnUnusableSelection(t *testing.T) {
	for want, edits := range map[string]fields{
		"at least one weekday":   {"date": "2027-02-06", "last": "2027-02-07"},
		"before the first day":   {"last": "2027-01-01"},
		"up to a year":           {"last": "9999-01-01"},
		"at least 1 GPU machine": {"machines": "0"},
	} {
		s, sent := sydneyCourse("", "")
		if _, err := s.Save(t.Context(), request("class-days", edits)); err == nil || !strings.Contains(err.Error(), want) || len(*sent) > 0 {
			t.Errorf("%v: sent %+v, %v; want a refusal with %q", edits, *sent, err, want)
		}
	}
}

func TestMovingAClassThatHasStartedOrRunsPastMidnight(t *testing.T) {
	for _, c := range []struct {
		day       status.ClassDay
		edits     fields
		at, until int64
	}{
		{status.ClassDay{ClassHours: status.ClassHours{At: at(-1) + 1234, Until: at(3)}, Started: true}, fields{"until": "16:00"}, 0, at(4)},
		{status.ClassDay{ClassHours: status.ClassHours{At: at(10), Until: at(14)}}, fields{"date": "2027-01-19"}, at(34), at(38)},
	} {
		s, _ := workshop()
		c.day.Key = targets["move-day"]
		var got status.Order
		s.Order = func(_ context.Context, o status.Order) (status.Plan, error) {
			got = o
			return status.Plan{Days: []status.ClassDay{c.day}}, nil
		}
		if _, err := s.Save(t.Context(), request("move-day", c.edits)); err != nil || got.At != c.at || got.Until != c.until || got.N != 0 {
			t.Errorf("%v: sent %+v, %v; want %d to %d", c.edits, got, err, c.at, c.until)
		}
	}
}

func TestClassDaysSuggestOneMachineWithATargetWait(t *testing.T) {
	s, _ := workshop()
	s.Order = func(context.Context, status.Order) (p status.Plan, _ error) {
		p.Renting.On, p.Renting.MaxMachines, p.Renting.TargetWait = true, 3, 180
		return p, nil
	}
	if values, err := s.Open(t.Context(), request("class-days", nil)); err != nil || values.Fields["machines"] != "1" {
		t.Errorf("got %q machines, %v; want 1", values.Fields["machines"], err)
	}
}

func TestAMistypedEndTimeIsExplained(t *testing.T) {
	for until, refused := range map[string]bool{"04:00": false, "05:00": true} {
		s, _ := workshop()
		_, err := s.Save(t.Context(), request("class-days", fields{"from": "18:00", "until": until}))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "after midnight can last up to 10 hours") {
			t.Errorf("until %s: got %v", until, err)
		}
	}
}
