package options

import (
	_ "embed"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
)

// zoneNames lists the zones of the database that package time/tzdata embeds, which has no way to
// list them. Only these are accepted: a name that this machine's own database adds, such as
// "localtime", would mean something else on another machine, or nothing.
//
//go:generate sh -c "unzip -Z1 $GOROOT/lib/time/zoneinfo.zip | grep -vx Factory | LC_ALL=C sort > timezones.txt"
//go:embed timezones.txt
var zoneNames string

// maxZoneName bounds the text for which a suggestion is computed.
const maxZoneName = 64

// parseTimeZone returns the IANA name that text spells, ignoring case and accepting spaces for
// underscores. The error for any other text suggests a name where it can.
func parseTimeZone(text string) (string, error) {
	names := strings.Fields(zoneNames)
	typed := strings.ToLower(strings.ReplaceAll(text, " ", "_"))
	i := slices.IndexFunc(names, func(name string) bool { return strings.ToLower(name) == typed })
	switch {
	case i < 0:
	case slices.Contains([]string{"EST", "MST"}, names[i]): // valid names, but rarely what is meant
		return "", invalid("%s ignores daylight saving time. Use a region and city, such as %s.", names[i], zoneForAbbreviation(names[i]))
	default:
		return names[i], nil
	}
	if name := suggestTimeZone(typed, names); name != "" {
		return "", invalid("%q is not a time zone name. Did you mean %s?", text, name)
	}
	return "", invalid("%.64q is not a time zone name. Use a region and city, such as Australia/Sydney or Europe/London.", text)
}

// suggestTimeZone returns the zone that a lower-case abbreviation, city or misspelled name
// probably means, or "".
func suggestTimeZone(typed string, names []string) string {
	if len(typed) > maxZoneName || strings.ContainsAny(typed, "0123456789") {
		return "" // an offset says nothing about daylight saving, and Etc/GMT+10 is west of UTC
	}
	if name := zoneForAbbreviation(strings.ToUpper(typed)); name != "" {
		return name
	}
	city := path.Base(typed)
	byCity := map[string]string{}
	var cities []string
	for _, name := range names {
		key := strings.ToLower(path.Base(name))
		if strings.Contains(name, "/") && byCity[key] == "" {
			byCity[key] = name
			cities = append(cities, key)
		}
	}
	if nearest := config.Nearest(city, cities); config.EditDistance(city, nearest) <= len(city)/3 {
		return byCity[nearest]
	}
	return ""
}

// zoneForAbbreviation returns a well-known zone that uses an abbreviation such as AEST, or "".
func zoneForAbbreviation(abbreviation string) string {
	for _, name := range []string{
		"Australia/Sydney", "Australia/Adelaide", "Australia/Perth", "Pacific/Auckland", "Europe/London", "Europe/Berlin", "Europe/Helsinki",
		"America/New_York", "America/Chicago", "America/Denver", "America/Los_Angeles", "Asia/Kolkata", "Asia/Tokyo",
	} {
		zone := cluster.TimeZoneNamed(name)
		for _, month := range []time.Month{time.January, time.July} {
			if used, _ := zone.In(time.Date(2025, month, 1, 0, 0, 0, 0, time.UTC)).Zone(); used == abbreviation {
				return name
			}
		}
	}
	return ""
}
