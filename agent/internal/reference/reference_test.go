package reference

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestStalePageFailsUntilRegenerated(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	for _, body := range []string{"# First\n", "# Second\n"} {
		if err := check(path, body, false); err == nil || !strings.Contains(err.Error(), "make docs") {
			t.Errorf("before regenerating %q: got %v, want advice to run make docs", body, err)
		}
		if err := check(path, body, true); err != nil {
			t.Fatal(err)
		}
		if err := check(path, body, false); err != nil {
			t.Errorf("after regenerating %q: %v", body, err)
		}
	}
}

func TestText(t *testing.T) {
	for help, want := range map[string]string{
		"A user's name from 'user ls', or the users' list.": "A user's name from `user ls`, or the users' list.",
		`Use --gpu-price="0.70 EUR" or --network=loopback.`: "Use `--gpu-price=\"0.70 EUR\"` or `--network=loopback`.",
		"Files (*.json) at s3:https://HOST/BUCKET.":         "Files (\\*.json) at `s3:https://HOST/BUCKET`.",
	} {
		if got := Text(help); got != want {
			t.Errorf("Text(%q) = %q, want %q", help, got, want)
		}
	}
}

func TestTableEscapesPipes(t *testing.T) {
	got, want := Table([]string{"A", "B"}, [][]string{{"x|y", "z"}}), "| A | B |\n|---|---|\n| x\\|y | z |\n\n"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
