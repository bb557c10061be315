package agent_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

var (
	goFormatsTime = regexp.MustCompile(`\.Format\(|\.AppendFormat\(`)
	// goNamesZone matches a call that chooses the zone, or whose layout includes the offset.
	goNamesZone   = regexp.MustCompile(`(\.UTC\(\)|\.In\(.*\)|\.StartOfDay\(.*\))\.(Append)?Format\(|Format\((\w+, )?time\.RFC(3339|1123Z)`)
	goUsesLocal   = regexp.MustCompile(`time\.Local\b|\.Local\(\)|time\.ParseInLocation\(`)
	jsUsesBrowser = regexp.MustCompile(`\.to(Locale)?(Date|Time)String\(|Date\(.*\)\.toLocaleString\(|Intl\.DateTimeFormat|\.[gs]et(Hours|Minutes|Date|Day|Month|FullYear|TimezoneOffset)\(`)
)

// bypassesTimeZone reports whether a line of a source file formats or parses a time in the zone of
// the machine or browser that happens to run it.
func bypassesTimeZone(file, line string) bool {
	switch path.Ext(file) {
	case ".go":
		return goUsesLocal.MatchString(line) || goFormatsTime.MatchString(line) && !goNamesZone.MatchString(line)
	case ".js":
		return jsUsesBrowser.MatchString(line)
	}
	return false
}

func TestNoCodeBypassesTheTimeZone(t *testing.T) {
	race.SkipSlow(t)
	exempt := []string{
		"cluster/timezone.go", "ui/assets/js/zone.js", // the implementations
		"roles/backup/run.go", // backup names are in UTC
		"roles/sketch",        // imitates ComfyUI
	}
	root, checked := os.DirFS(".."), 0
	for _, top := range []string{"agent", "cluster", "roles", "ui"} {
		err := fs.WalkDir(root, top, func(file string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && (d.Name() == "testdata" || slices.Contains(exempt, file)):
				return fs.SkipDir
			case d.IsDir() || strings.HasSuffix(file, "_test.go") || slices.Contains(exempt, file):
				return nil
			}
			source, err := fs.ReadFile(root, file)
			for i, line := range strings.Split(string(source), "\n") {
				if bypassesTimeZone(file, line) {
					t.Errorf("%s:%d: use cluster.TimeZone or zone.js for a time that people read or type, and UTC otherwise", file, i+1)
				}
			}
			checked++
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if checked < 100 {
		t.Errorf("only %d files were checked", checked)
	}
}

func TestTimeZoneBypassIsDetected(t *testing.T) {
	for _, c := range []struct {
		file, line string
		want       bool
	}{
		{"a.go", `time.UnixMilli(ms).Format("15:04")`, true},
		{"a.go", `time.ParseInLocation(layout, text, time.Local)`, true},
		{"a.go", `zone.In(t).Format("2 January")`, false},
		{"a.go", `t.Format(time.RFC3339)`, false},
		{"a.js", `new Date(at).toLocaleTimeString([], shape)`, true},
		{"a.js", `at.setHours(hours, minutes)`, true},
		{"a.js", `list.length.toLocaleString("en")`, false},
	} {
		if got := bypassesTimeZone(c.file, c.line); got != c.want {
			t.Errorf("%s: got %t, want %t", c.line, got, c.want)
		}
	}
}
