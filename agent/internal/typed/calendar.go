package typed

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

var (
	clockKind = kind{"time", "a format such as 17:30 or 9am"}
	dateKind  = kind{"date", "today, tomorrow or a date such as 2027-01-18"}

	clockPattern  = regexp.MustCompile(`^(\d\d?)(?:[:.h](\d\d)(?::00)?|(h))? ?(?:([ap])\.?m\.?)?$`)
	trailingClock = regexp.MustCompile(`(?i)^(.+?),? (?:at )?(\d\d?(?:[:.h]\d\d)? ?(?:[ap]\.?m\.?)?|noon)$`)
	fourDigits    = regexp.MustCompile(`^(\d\d)(\d\d)$`)

	yearFirst  = regexp.MustCompile(`^(\d{4})[-/.](\d\d?)[-/.](\d\d?)$`)
	yearLast   = regexp.MustCompile(`^(\d\d?)([-/.]) ?(\d\d?)[-/.] ?(\d{4})$`)
	dayFirst   = regexp.MustCompile(`^(\d\d?)(?:st|nd|rd|th|\.)?[ -]?([a-z]{3,})\.?,?[ -]?(\d{4})$`)
	monthFirst = regexp.MustCompile(`^([a-z]{3,})\.? (\d\d?)(?:st|nd|rd|th)?,? (\d{4})$`)
)

// integer reads digits that a pattern has matched. No digits are 0.
func integer(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// Clock reads a time of day, such as 17:30, 17.30 or 9am, and returns it as HH:MM.
func Clock(text string) (string, error) {
	text = clean(text)
	lower := fourDigits.ReplaceAllString(strings.ToLower(text), "$1:$2")
	switch lower {
	case "noon", "midday":
		return "12:00", nil
	case "midnight":
		return "00:00", nil
	}
	m := clockPattern.FindStringSubmatch(lower)
	if m == nil {
		return "", clockKind.invalid(text)
	}
	hour, minute, half := integer(m[1]), integer(m[2]), m[4]
	switch onClockFace := hour >= 1 && hour <= 12; {
	case hour > 23 || minute > 59 || half != "" && !onClockFace:
		return "", clockKind.invalid(text)
	case half == "a":
		hour %= 12
	case half == "p":
		hour = hour%12 + 12
	case onClockFace && m[2] == "":
		return "", cluster.Errorf(cluster.Invalid, "%q is ambiguous because it has no am or pm: use %dam or %[2]dpm", text, hour)
	}
	return fmt.Sprintf("%02d:%02d", hour, minute), nil
}

// Next returns the first moment later than after at which the zone's clocks show a typed time.
func Next(clock string, zone cluster.TimeZone, after time.Time) (time.Time, error) {
	clock, err := Clock(clock)
	if err != nil {
		return time.Time{}, err
	}
	return zone.Next(clock, after)
}

// Date reads a day, such as Tomorrow, 2027-01-18, 18.01.2027 or 18 Jan 2027, and returns its
// first moment in the zone.
func Date(text string, zone cluster.TimeZone, now time.Time) (time.Time, error) {
	return Moment(text, "00:00", zone, now)
}

// Moment reads a day and a time of day in the zone.
func Moment(date, clock string, zone cluster.TimeZone, now time.Time) (time.Time, error) {
	date, err := isoDate(clean(date), zone, now)
	if err != nil {
		return time.Time{}, err
	}
	if strings.EqualFold(clean(clock), "midnight") {
		return time.Time{}, cluster.Errorf(cluster.Invalid, `"midnight" could be the start or the end of that day: use 00:00 or 23:59`)
	}
	if clock, err = Clock(clock); err != nil {
		return time.Time{}, err
	}
	return zone.Parse("2006-01-02 15:04", date+" "+clock)
}

// DateTime reads a day that may be followed by a time of day, such as "yesterday 5 pm".
func DateTime(text string, zone cluster.TimeZone, now time.Time) (time.Time, error) {
	text = clean(text)
	if m := trailingClock.FindStringSubmatch(text); m != nil {
		return Moment(m[1], m[2], zone, now)
	}
	return Date(text, zone, now)
}

func isoDate(text string, zone cluster.TimeZone, now time.Time) (string, error) {
	lower := strings.ToLower(text)
	if i := slices.Index([]string{"yesterday", "today", "tomorrow"}, lower); i >= 0 {
		return zone.In(zone.StartOfDay(now, i-1)).Format(time.DateOnly), nil
	}
	var year, month, day int
	if m := yearFirst.FindStringSubmatch(lower); m != nil {
		year, month, day = integer(m[1]), integer(m[2]), integer(m[3])
	} else if m := dayFirst.FindStringSubmatch(lower); m != nil {
		year, month, day = integer(m[3]), monthNamed(m[2]), integer(m[1])
	} else if m := monthFirst.FindStringSubmatch(lower); m != nil {
		year, month, day = integer(m[3]), monthNamed(m[1]), integer(m[2])
	} else if m := yearLast.FindStringSubmatch(lower); m != nil {
		year, month, day = integer(m[4]), integer(m[3]), integer(m[1])
		switch {
		case m[2] == ".": // dates with dots always start with the day
		case month > 12:
			month, day = day, month
		case day <= 12 && day != month && day*month > 0:
			return "", cluster.Errorf(cluster.Invalid, "%q is ambiguous because the day or the month could come first: use %04d-%02d-%02d for %d %s, or %04d-%02d-%02d for %d %s",
				text, year, month, day, day, time.Month(month), year, day, month, month, time.Month(day))
		}
	} else {
		return "", dateKind.invalid(text)
	}
	iso := fmt.Sprintf("%04d-%02d-%02d", year, month, day)
	if _, err := time.Parse(time.DateOnly, iso); err != nil {
		return "", dateKind.refuse(text, "is not a valid date because that day does not exist")
	}
	return iso, nil
}

// monthNamed returns the number of the month whose English name starts with prefix, or 0.
func monthNamed(prefix string) int {
	for month := time.January; month <= time.December; month++ {
		if strings.HasPrefix(strings.ToLower(month.String()), prefix) {
			return int(month)
		}
	}
	return 0
}
