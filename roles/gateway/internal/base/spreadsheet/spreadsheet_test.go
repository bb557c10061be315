package spreadsheet

import (
	"encoding/csv"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestSpreadsheetsKeepTextAsText(t *testing.T) {
	for _, s := range []string{"010", "1-2", "3/4", "1e5", "12:30", "50%", "May 4", "4 may", "TRUE", "=1+1", " @a", "-x", "'quoted"} {
		if got := Text(s); got != "'"+s {
			t.Errorf("%q is written as %q", s, got)
		}
	}
	for _, s := range []string{"", "Scene 3", "sh010", "3 cats", "Market 2", "may"} {
		if got := Text(s); got != s {
			t.Errorf("%q is written as %q", s, got)
		}
	}
	got := string(CSV([][]string{{Seed("123456789012345"), Seed("1234567890123456"), Text("good;=1+1")}}))
	if want := "\ufeff123456789012345,'1234567890123456,\"good;'=1+1\"\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnyTextSurvivesTheTable(t *testing.T) {
	random := rand.New(rand.NewPCG(25, 7))
	alphabet := []rune("a1 ,;\t\n\"'=-é")
	for range 2000 {
		var s string
		for range random.IntN(8) {
			s += string(alphabet[random.IntN(len(alphabet))])
		}
		row, err := csv.NewReader(strings.NewReader(string(CSV([][]string{{"first", Text(s), "last"}})))).Read()
		if err != nil || len(row) != 3 || Original(row[1]) != s {
			t.Fatalf("%q is read back as %q, %v", s, row, err)
		}
	}
}

// The strictest reading: every separator starts a cell, and quotes protect nothing.
func TestNoCellIsAFormulaUnderAnotherSeparator(t *testing.T) {
	random := rand.New(rand.NewPCG(32, 6))
	alphabet := []rune("a ,;\t\n\"'=+@")
	for range 3000 {
		var s string
		for range random.IntN(8) {
			s += string(alphabet[random.IntN(len(alphabet))])
		}
		file := strings.TrimPrefix(string(CSV([][]string{{s, Text(s), s}, {Text(s)}})), "\ufeff")
		for _, cell := range strings.FieldsFunc(file, func(r rune) bool { return strings.ContainsRune(";\t\n", r) }) {
			if strings.IndexAny(strings.TrimLeft(cell, `"`), "+@") == 0 || strings.HasPrefix(strings.TrimLeft(cell, `" `), "=") {
				t.Fatalf("%q is written as %q, which has the cell %q", s, file, cell)
			}
		}
	}
	if got := string(CSV([][]string{{"-1.5", "-1+A1", Text("rain; - no cars")}})); got != "\ufeff-1.5,'-1+A1,\"rain; - no cars\"\n" {
		t.Errorf("got %q", got)
	}
}
