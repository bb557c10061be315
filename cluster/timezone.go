package cluster

import (
	"time"
	_ "time/tzdata" // a bare machine or container has no time zone database
)

// TimeZone is the workshop's time zone, in which people read and type times. Stored data, JSON
// fields and logs do not depend on it.
//
// The zero value means that the instructor has not chosen one. It uses this machine's zone and
// names that zone after every time, because the reader may be somewhere else.
type TimeZone struct{ loc *time.Location }

// TimeZoneNamed returns the zone with an IANA name such as Australia/Sydney. It returns the zero
// TimeZone for an empty or unknown name. Each call reads the zone database.
func TimeZoneNamed(name string) TimeZone {
	if name == "" || name == "Local" {
		return TimeZone{}
	}
	loc, err := time.LoadLocation(name)
	if err != nil {
		return TimeZone{}
	}
	return TimeZone{loc}
}

// IsSet reports whether the workshop has a time zone.
func (z TimeZone) IsSet() bool { return z.loc != nil }

// Name returns the IANA name, or "" if the zone is not set.
func (z TimeZone) Name() string {
	if z.loc == nil {
		return ""
	}
	return z.loc.String()
}

// Or returns z if it is set, and otherwise a zone for the fallback location.
func (z TimeZone) Or(fallback *time.Location) TimeZone {
	if z.loc == nil {
		return TimeZone{fallback}
	}
	return z
}

// In returns t in this zone.
func (z TimeZone) In(t time.Time) time.Time { return t.In(z.Or(time.Local).loc) }

// Clock formats a time of day for a sentence on a page: "22:42". It appends the zone's
// abbreviation if the time would be ambiguous without it, that is, if the zone is not set or the
// clocks show that time twice that night.
func (z TimeZone) Clock(t time.Time) string {
	const layout = "15:04"
	t = z.In(t)
	if first, last := z.occurrences(t); z.IsSet() && first.Equal(last) {
		return t.Format(layout)
	}
	return z.Stamp(t, layout)
}

// Stamp formats t with a layout of package time and appends the zone's abbreviation:
// "2027-01-18 22:42:00 AEDT". Use it for text that is read without a page around it, such as
// command output, notifications and exported files.
func (z TimeZone) Stamp(t time.Time, layout string) string {
	return z.In(t).Format(layout) + " " + z.Abbreviation(t)
}

// Abbreviation returns the short name of the zone at t, such as AEDT.
func (z TimeZone) Abbreviation(t time.Time) string {
	name, _ := z.In(t).Zone()
	if name != "" && (name[0] == '+' || name[0] == '-') { // many zones have only an offset, such as -03
		return "UTC" + name
	}
	return name
}

// Day formats the calendar date of t as 2027-01-18, followed by the abbreviation of this
// machine's zone if the workshop's is not set.
func (z TimeZone) Day(t time.Time) string {
	if !z.IsSet() {
		return z.Stamp(t, time.DateOnly)
	}
	return z.In(t).Format(time.DateOnly)
}

// Parse reads a date and time that has no zone of its own. A time that occurs twice when daylight
// saving ends means its first occurrence. A time that is skipped when daylight saving starts
// means the moment at which the clocks go forward.
func (z TimeZone) Parse(layout, text string) (time.Time, error) {
	wall, err := time.Parse(layout, text)
	if err != nil {
		return time.Time{}, err
	}
	first, _ := z.occurrences(wall)
	return first, nil
}

// Next returns the first moment later than after at which the clocks show a time such as 17:30.
// A skipped time is resolved as in Parse.
func (z TimeZone) Next(clock string, after time.Time) (time.Time, error) {
	typed, err := time.Parse("15:04", clock)
	if err != nil {
		return time.Time{}, Errorf(Invalid, "%q is not a valid time: use a format such as 17:30", clock)
	}
	for year, month, day := z.In(after).Date(); ; day++ {
		first, last := z.occurrences(time.Date(year, month, day, typed.Hour(), typed.Minute(), 0, 0, time.UTC))
		if first.After(after) {
			return first, nil
		}
		if last.After(after) {
			return last, nil
		}
	}
}

// StartOfDay returns the first moment of the calendar day that is the given number of days after
// the day of t. Days are not always 24 hours long, and do not always start at 00:00.
func (z TimeZone) StartOfDay(t time.Time, days int) time.Time {
	year, month, day := z.In(t).Date()
	first, _ := z.occurrences(time.Date(year, month, day+days, 0, 0, 0, 0, time.UTC))
	return first
}

// occurrences returns the first and last moment at which this zone's clocks show the same date
// and time as wall does in its own location. If the clocks skip that time, both are the moment of
// the change. time.Date leaves both cases unspecified.
func (z TimeZone) occurrences(wall time.Time) (first, last time.Time) {
	offset := func(t time.Time) time.Duration {
		_, seconds := t.Zone()
		return time.Duration(seconds) * time.Second
	}
	asUTC := z.In(wall.Add(offset(wall)))
	before, after := offset(asUTC.Add(-24*time.Hour)), offset(asUTC.Add(24*time.Hour))
	first, last = asUTC.Add(-before), asUTC.Add(-after)
	switch firstExists, lastExists := offset(first) == before, offset(last) == after; {
	case firstExists && lastExists:
		return first, last
	case firstExists:
		return first, first
	case lastExists:
		return last, last
	}
	change, _ := first.ZoneBounds()
	return change, change
}
