package written_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// TestTheSameTextFromEveryEditor: what Notepad, PowerShell, a spreadsheet and an old Mac make
// of one file reads the same.
func TestTheSameTextFromEveryEditor(t *testing.T) {
	const want = "# class\nname=Zoë\n"
	wide := func(order func(hi, lo byte) string) (out string) {
		for _, r := range "\ufeff" + strings.ReplaceAll(want, "\n", "\r\n") {
			out += order(byte(r>>8), byte(r))
		}
		return out
	}
	for what, saved := range map[string]string{
		"as it is":                want,
		"a byte order mark":       "\ufeff" + want,
		"lines of Windows":        strings.ReplaceAll(want, "\n", "\r\n"),
		"lines of an old Mac":     strings.ReplaceAll(want, "\n", "\r"),
		"UTF-16, little end":      wide(func(hi, lo byte) string { return string([]byte{lo, hi}) }),
		"UTF-16, big end":         wide(func(hi, lo byte) string { return string([]byte{hi, lo}) }),
		"a comment in Latin-1":    strings.Replace(want, "class", "class of M\xfcller", 1),
		"Latin-1":                 "# class\nname=Zo\xeb\n",
		"UTF-16 that has no mark": "n\x00a\x00m\x00e\x00",
	} {
		got, err := written.Text([]byte(saved))
		switch what {
		case "Latin-1", "UTF-16 that has no mark":
			if cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), "save it as UTF-8") || got != "" {
				t.Errorf("%s: %q, %v", what, got, err)
			}
		case "a comment in Latin-1":
			got = strings.Replace(got, "class of M?ller", "class", 1)
			fallthrough
		default:
			if err != nil || got != want {
				t.Errorf("%s: %q, %v", what, got, err)
			}
		}
	}
}
