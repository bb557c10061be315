package film

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestExportedShotListIsReadBackExactly(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	pieces := []string{"\t", "\n", "\n\n", `"`, "'", "|", ",", ";", "=", "010", "1. ", "- ", "Boat: ", " ", "\u00a0", "灯台"}
	text := func() (s string) {
		for range random.IntN(6) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	for _, shots := range []int{1, 2, maxShots} {
		var f Film
		var want []entry
		for i := range shots {
			e := entry{text(), text(), i%3 == 1, i%2 == 1}
			want, f.Shots = append(want, e), append(f.Shots, Shot{Title: e.Title, Prompt: e.Prompt, Aside: e.Aside, FromPrompt: e.FromPrompt})
		}
		if got, err := parseList(string(f.CSV())); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q gives %v, %v", f.CSV(), got, err)
		}
	}
}
