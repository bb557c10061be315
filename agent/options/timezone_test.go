package options

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestTimeZoneNames(t *testing.T) {
	for typed, want := range map[string]string{
		"Australia/Sydney": "Australia/Sydney", "australia/sydney": "Australia/Sydney", "America/New York": "America/New_York",
		"utc": "UTC", "Asia/Calcutta": "Asia/Calcutta", // Chromium still reports the old name
	} {
		if got, err := parseTimeZone(typed); got != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", typed, got, err, want)
		}
	}
	const general = "Use a region and city, such as Australia/Sydney"
	for typed, want := range map[string]string{
		"Australia/Sidney": "Did you mean Australia/Sydney?", "Sydney": "Did you mean Australia/Sydney?", "AEST": "Did you mean Australia/Sydney?",
		"Europe/Melbourne": "Did you mean Australia/Melbourne?", "los angeles": "Did you mean America/Los_Angeles?", "EST": "such as America/New_York",
		"UTC+10": general, "Local": general, "localtime": general, "../../etc/passwd": general, "/": general, strings.Repeat("x", 60_000): general,
	} {
		_, err := parseTimeZone(typed)
		if cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), want) || len(err.Error()) > 200 {
			t.Errorf("%.40q: got %v, want %q", typed, err, want)
		}
	}
}

func TestEveryAcceptedTimeZoneLoads(t *testing.T) {
	random := rand.New(rand.NewPCG(25, 1))
	for name := range strings.FieldsSeq(zoneNames) {
		if !readable(keyTimeZone, name) {
			t.Errorf("%s is listed but does not load", name)
		}
		damaged := []byte(name)
		damaged[random.IntN(len(damaged))] = byte(random.IntN(256))
		if got, err := parseTimeZone(string(damaged)); err == nil && !readable(keyTimeZone, got) {
			t.Errorf("%q is accepted as %q, which does not load", damaged, got)
		}
	}
}
