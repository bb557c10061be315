package typed

import (
	"regexp"
	"strings"
	"time"
)

// Day is 24 hours.
const Day = 24 * time.Hour

const maxDuration = 290 * 365 * Day // what time.Duration holds

var (
	durationKind = kind{"duration", "a value such as 30s, 10min, 2h or 7d"}
	durationPart = regexp.MustCompile(`^(` + numberPattern + `) ?([A-Za-z]+)(?:,? and |, | )?`)

	durationUnits = map[time.Duration]string{
		time.Millisecond: " ms ",
		time.Second:      " s sec secs second seconds ",
		time.Minute:      " m min mins minute minutes ",
		time.Hour:        " h hr hrs hour hours ",
		Day:              " d day days ",
		7 * Day:          " w wk wks week weeks ",
	}
)

func durationUnit(word string) time.Duration {
	for unit, words := range durationUnits {
		if strings.Contains(words, " "+strings.ToLower(word)+" ") {
			return unit
		}
	}
	return 0
}

// Duration reads a length of time, such as 90 min, 1h30m or 7d. A number alone counts in unit.
// If unit is 0, every number but 0 needs a unit of its own.
func Duration(text string, unit time.Duration) (time.Duration, error) {
	text = clean(text)
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return d, nil
	}
	if onlyNumber.MatchString(text) {
		if unit == 0 {
			return 0, durationKind.refuse(text, "has no unit")
		}
		return scaleDuration(text, text, unit, maxDuration)
	}
	var total time.Duration
	for rest, previous := text, maxDuration; ; {
		m := durationPart.FindStringSubmatch(rest)
		if m == nil {
			return 0, durationKind.invalid(text)
		}
		if m[2] == "M" && m[0] == text {
			return 0, durationKind.refuse(text, "could mean minutes or months")
		}
		unit := durationUnit(m[2])
		if unit == 0 || unit >= previous {
			return 0, durationKind.invalid(text)
		}
		d, err := scaleDuration(text, m[1], unit, maxDuration-total)
		if err != nil {
			return 0, err
		}
		if total, rest, previous = total+d, rest[len(m[0]):], unit; rest == "" {
			return total, nil
		}
	}
}

func scaleDuration(text, number string, unit, limit time.Duration) (time.Duration, error) {
	n, err := durationKind.parseNumber(text, number, decimalPoint)
	if err != nil {
		return 0, err
	}
	d, err := durationKind.scale(text, n, int64(unit), int64(limit))
	return time.Duration(d), err
}

// Minutes reads a whole number of minutes, such as 90 or 1.5h.
func Minutes(text string) (int64, error) {
	if n, err := Count(text); err == nil {
		return n, nil
	}
	d, err := Duration(text, time.Minute)
	if err == nil && d%time.Minute != 0 {
		return 0, kind{examples: "a value such as 90 or 2h"}.refuse(clean(text), "is not a whole number of minutes")
	}
	return int64(d / time.Minute), err
}

// FormatDuration writes d as people type it, without trailing zero units: 24h, 1h30m or 45s.
func FormatDuration(d time.Duration) string {
	switch text := d.String(); {
	case d == 0 || d%time.Minute != 0:
		return text
	case d%time.Hour != 0:
		return strings.TrimSuffix(text, "0s")
	default:
		return strings.TrimSuffix(text, "0m0s")
	}
}
