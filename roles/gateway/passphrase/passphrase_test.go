package passphrase

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestWordsCannotBeMistaken holds the list to its promises: whoever hears a word writes that
// one, and four of them are 44 bits.
func TestWordsCannotBeMistaken(t *testing.T) {
	all, forms := words(), map[string]string{}
	if len(all) != 2048 || !slices.IsSorted(all) {
		t.Fatalf("%d words, sorted %t", len(all), slices.IsSorted(all))
	}
	for i, w := range all {
		if !regexp.MustCompile(`^[a-z]{3,8}$`).MatchString(w) {
			t.Errorf("%q is no short word", w)
		}
		if i > 0 && strings.HasPrefix(w, all[i-1]) { // of a sorted list the neighbour is enough
			t.Errorf("%s begins with %s", w, all[i-1])
		}
		for k := range w {
			other := w[:k] + "?" + w[k+1:]
			if forms[other] != "" || slices.Contains(all, w[:k]+w[k+1:]) {
				t.Errorf("%s is another word but for one letter: %s", w, forms[other])
			}
			forms[other] = w
		}
	}
}

func TestEveryWordComes(t *testing.T) {
	seen := map[string]int{}
	for range 20_000 {
		for w := range strings.SplitSeq(New(), "-") {
			seen[w]++
		}
	}
	if len(seen) != 2048 { // each is expected 39 times
		t.Errorf("%d words came", len(seen))
	}
	for w, n := range seen {
		if n > 90 {
			t.Errorf("%s came %d times", w, n)
		}
	}
}

func TestReadsWhatAPhoneMakesOfIt(t *testing.T) {
	const card = "tulip-bargain-turnip-knapsack"
	for typed, want := range map[string]string{
		card: card, "Tulip bargain turnip knapsack": card, "TULIP-BARGAIN-TURNIP-KNAPSACK ": card, "tulipbargainturnipknapsack": card, "tulip – Bargain,turnip  knapsack.": card,
		"": "", "tulip": "", "tulip-bargain-turnip": "", card + "-tulip": "", card + "s": "", card + "1": "", "tulip-bargain-turnip-knapsäck": "", "secret": "", strings.Repeat(" ", 300) + card: "",
	} {
		if got, ok := Read(typed); ok != (want != "") || ok && got != want {
			t.Errorf("%.60q is read as %q, %t", typed, got, ok)
		}
	}
	for range 1000 {
		if made := New(); !ok(Read(strings.ReplaceAll(made, "-", ""))) {
			t.Fatalf("%s is not read without its hyphens", made)
		}
	}
}

func ok(_ string, ok bool) bool { return ok }

func FuzzRead(f *testing.F) {
	f.Add("Tulip bargain turnip knapsack")
	f.Add("\xff-\x00")
	f.Fuzz(func(t *testing.T, typed string) {
		if got, ok := Read(typed); ok {
			if again, ok := Read(got); !ok || again != got {
				t.Errorf("%q is read as %q, and that as %q", typed, got, again)
			}
		}
	})
}
