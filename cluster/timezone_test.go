package cluster_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

func moment(t *testing.T, text string) time.Time {
	t.Helper()
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func TestTimeZoneFormats(t *testing.T) {
	for _, c := range []struct{ zone, at, clock, stamp, day string }{
		{"Australia/Sydney", "2026-12-25T11:42:00Z", "22:42", "Fri 22:42 AEDT", "2026-12-25"},
		{"Australia/Sydney", "2027-06-25T15:00:00Z", "01:00", "Sat 01:00 AEST", "2027-06-26"},
		{"Australia/Sydney", "2027-04-03T15:30:00Z", "02:30 AEDT", "Sun 02:30 AEDT", "2027-04-04"},
		{"Australia/Sydney", "2027-04-03T16:30:00Z", "02:30 AEST", "Sun 02:30 AEST", "2027-04-04"},
		{"America/Sao_Paulo", "2026-12-25T01:00:00Z", "22:00", "Thu 22:00 UTC-03", "2026-12-24"},
		{"UTC", "2026-12-25T11:42:00Z", "11:42", "Fri 11:42 UTC", "2026-12-25"},
	} {
		zone, at := cluster.TimeZoneNamed(c.zone), moment(t, c.at)
		got := [4]string{zone.Name(), zone.Clock(at), zone.Stamp(at, "Mon 15:04"), zone.Day(at)}
		if want := [4]string{c.zone, c.clock, c.stamp, c.day}; got != want {
			t.Errorf("%s: got %q, want %q", c.at, got, want)
		}
	}
}

func TestUnsetTimeZoneNamesTheMachinesZone(t *testing.T) {
	at := moment(t, "2026-12-25T11:42:00Z")
	machine := cluster.TimeZone{}.Or(time.Local)
	for _, name := range []string{"", "Local", "Australia/Sidney", "../etc/passwd"} {
		zone := cluster.TimeZoneNamed(name)
		if zone.IsSet() || zone.Name() != "" {
			t.Errorf("%q gives the zone %q", name, zone.Name())
		}
		if got, want := zone.Clock(at), machine.Stamp(at, "15:04"); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
		if got, want := zone.Day(at), machine.Stamp(at, time.DateOnly); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func TestNextTimeAcrossDaylightSaving(t *testing.T) {
	for _, c := range []struct{ name, zone, after, clock, want string }{
		{"later today", "Australia/Sydney", "2026-12-25T22:38:00+11:00", "22:42", "2026-12-25T22:42:00+11:00"},
		{"now means tomorrow", "Australia/Sydney", "2026-12-25T22:42:00+11:00", "22:42", "2026-12-26T22:42:00+11:00"},
		{"a short night", "Australia/Sydney", "2026-10-03T18:00:00+10:00", "07:00", "2026-10-04T07:00:00+11:00"},
		{"a long night", "Australia/Sydney", "2027-04-03T18:00:00+11:00", "07:00", "2027-04-04T07:00:00+10:00"},
		{"skipped", "Australia/Sydney", "2026-10-03T18:00:00+10:00", "02:30", "2026-10-04T03:00:00+11:00"},
		{"skipped earlier today", "Australia/Sydney", "2026-10-04T09:00:00+11:00", "02:30", "2026-10-05T02:30:00+11:00"},
		{"first of two", "Australia/Sydney", "2027-04-03T18:00:00+11:00", "02:30", "2027-04-04T02:30:00+11:00"},
		{"second of two", "Australia/Sydney", "2027-04-04T02:45:00+11:00", "02:30", "2027-04-04T02:30:00+10:00"},
		{"skipped, west of UTC", "America/New_York", "2027-03-13T18:00:00-05:00", "02:30", "2027-03-14T03:00:00-04:00"},
		{"a half-hour change", "Australia/Lord_Howe", "2026-10-03T18:00:00+10:30", "02:15", "2026-10-04T02:30:00+11:00"},
	} {
		got, err := cluster.TimeZoneNamed(c.zone).Next(c.clock, moment(t, c.after).UTC())
		if err != nil || got.Format(time.RFC3339) != c.want {
			t.Errorf("%s: got %v, %v, want %s", c.name, got, err, c.want)
		}
	}
	for _, bad := range []string{"", "5pm", "24:00", "17:60", "17:30 UTC"} {
		if _, err := (cluster.TimeZone{}).Next(bad, time.Now()); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("%q: got %v, want a refusal", bad, err)
		}
	}
}

func TestStartOfADayWithoutMidnight(t *testing.T) {
	zone, noon := cluster.TimeZoneNamed("America/Santiago"), moment(t, "2024-09-08T12:00:00-03:00")
	for days, want := range map[int]string{-1: "2024-09-07T00:00:00-04:00", 0: "2024-09-08T01:00:00-03:00", 1: "2024-09-09T00:00:00-03:00"} {
		if got := zone.StartOfDay(noon, days).Format(time.RFC3339); got != want {
			t.Errorf("%d days later: got %s, want %s", days, got, want)
		}
	}
}

// Every time that is shown can be typed back, including those near a clock change.
func TestShownTimesParseBack(t *testing.T) {
	const layout = "2006-01-02 15:04"
	random := rand.New(rand.NewPCG(25, 7))
	for _, name := range []string{"Australia/Sydney", "Australia/Lord_Howe", "America/Santiago", "Europe/Dublin", "Pacific/Chatham", "America/Adak"} {
		zone := cluster.TimeZoneNamed(name)
		for range 500 {
			change, _ := zone.In(time.Unix(1.6e9+random.Int64N(2e8), 0)).ZoneBounds()
			at := change.Add(time.Duration(random.IntN(3600)-1800) * time.Minute)
			shown := zone.In(at).Format(layout)
			parsed, err := zone.Parse(layout, shown)
			if err != nil || parsed.Format(layout) != shown || parsed.After(at) {
				t.Fatalf("%s: %v is shown as %s and parsed as %v, %v", name, at, shown, parsed, err)
			}
			next, err := zone.Next(zone.In(at).Format("15:04"), at.Add(-time.Minute))
			if err != nil || !next.Equal(at) {
				t.Fatalf("%s: a minute before %v, its time means %v, %v", name, at, next, err)
			}
			if start, end := zone.StartOfDay(at, 0), zone.StartOfDay(at, 1); start.After(at) || !end.After(at) {
				t.Fatalf("%s: the day of %v runs from %v to %v", name, at, start, end)
			}
		}
	}
}
