package cluster_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// characters are each displayed as one.
var characters = []string{
	"a", "é", "e\u0301", "ی\u200c", "👩🏽\u200d🎤", "❤\ufe0f", "1\ufe0f\u20e3", "🇦🇺", "🇳🇿", "\U0001faea", "葛\U000e0100",
	"🏴\U000e0067\U000e0062\U000e0077\U000e006c\U000e0073\U000e007f",
}

func TestPlainKeepsAndCutsWholeCharacters(t *testing.T) {
	random := rand.New(rand.NewPCG(32, 1))
	for range 500 {
		text, whole := "", map[string]bool{}
		for range 12 {
			text += characters[random.IntN(len(characters))]
			whole[text] = true
		}
		if got := cluster.Plain(text, len(text)); got != text {
			t.Fatalf("%+q became %+q", text, got)
		}
		n := 32 + random.IntN(60)
		if got := cluster.Plain(text, n); len(got) > n || !whole[strings.TrimSuffix(got, "…")] {
			t.Fatalf("%+q was cut to %+q for %d bytes", text, got, n)
		}
	}
}

func TestPlainRemovesWhatCanDisguiseText(t *testing.T) {
	for text, want := range map[string]string{
		"a\u202egnp.exe\u202c": "agnp.exe", "\u2067a\u2069\u200b\x1b\x00": "a", "\u200d \u200c": "",
		"a\U000e0068\U000e0069": "a", "a\r\nb\u2028c": "a b c", "a\u200d\u200d\u200d\u200d": "a\u200d\u200d",
	} {
		if got := cluster.Plain(text, 100); got != want {
			t.Errorf("%+q became %+q, want %+q", text, got, want)
		}
	}
	random := rand.New(rand.NewPCG(32, 2))
	parts := append([]string{" ", "\n", "\u202e", "\u2066", "\x1b", "\u009b", "\xff", "\xe2\x80", "\xae", "\u200d"}, characters...)
	for range 2000 {
		var text string
		for range random.IntN(10) {
			text += parts[random.IntN(len(parts))]
		}
		n := 3 + random.IntN(40)
		got := cluster.Plain(text, n)
		if len(got) > n || !utf8.ValidString(got) || strings.ContainsFunc(got, unicode.IsControl) || strings.ContainsFunc(got, cluster.IsDirectionOverride) {
			t.Fatalf("%+q became %+q for %d bytes", text, got, n)
		}
	}
}
