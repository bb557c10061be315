package gateway_test

import (
	"os"
	"regexp"
	"strconv"
	"testing"
)

// DESIGN.md says what pages of today's ComfyUI get for what is new in it.
func TestNewRoutesAnswerAsDesigned(t *testing.T) {
	text, err := os.ReadFile("DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `([A-Z]+) (/\\S+)` \\| (\\d+) \\|").FindAllStringSubmatch(string(text), -1)
	if len(rows) < 10 {
		t.Fatalf("the table has %d rows", len(rows))
	}
	w := open(t, options{visited: true})
	for _, row := range rows {
		a := ask{user: ann, method: row[1], target: row[2]}
		if row[1] == "POST" {
			a.body = `{"job_ids":[]}`
		}
		if got := w.ask(a).status; strconv.Itoa(got) != row[3] {
			t.Errorf("%s %s: %d, want %s", row[1], row[2], got, row[3])
		}
	}
}
