// Package passphrase makes passwords that people read from a card, say aloud and type on a
// phone: four words, "tulip-bargain-turnip-knapsack". It promises 44 bits of chance in each,
// four times one of 2,048. A gateway looks at three guesses a second for a name at the most,
// so that takes 90,000 years; whoever stole the hash of a password and tries 5,000 a second,
// as a fast graphics card does, needs 50 years for it. It refuses to make anything for
// machines: those have no trouble with letters at random.
package passphrase

import (
	"crypto/rand"
	_ "embed" // for the words
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// list is ours: words that are written as they are heard, of which no two differ by one
// letter, none begins with another, and none embarrasses whoever finds it on their card.
//
//go:embed words.txt
var list string

var words = sync.OnceValue(func() []string { return strings.Fields(list) })

const (
	many     = 4
	maxTyped = 200 // bytes that are looked at
)

// New makes a password. 65,536 is a multiple of the 2,048 words, so none comes more often
// than another.
func New() string {
	raw, all, out := make([]byte, 2*many), words(), make([]string, many)
	_, _ = rand.Read(raw) // never fails
	for i := range out {
		out[i] = all[int(binary.BigEndian.Uint16(raw[2*i:]))%len(all)]
	}
	return strings.Join(out, "-")
}

// Read is the password that somebody meant who typed its words with capitals, with spaces in
// place of the hyphens or with nothing between them; false if these are no four words of ours.
// It costs no security: whoever guesses knows how we write them.
func Read(typed string) (password string, ok bool) {
	if len(typed) > maxTyped || strings.ContainsFunc(typed, unicode.IsDigit) {
		return "", false
	}
	rest := strings.ToLower(strings.Join(strings.FieldsFunc(typed, func(r rune) bool { return !unicode.IsLetter(r) }), ""))
	var out []string
	for range many {
		i := slices.IndexFunc(words(), func(w string) bool { return strings.HasPrefix(rest, w) })
		if i < 0 {
			return "", false
		}
		out, rest = append(out, words()[i]), rest[len(words()[i]):]
	}
	return strings.Join(out, "-"), rest == ""
}
