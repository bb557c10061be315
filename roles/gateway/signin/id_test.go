package signin

import (
	"testing"
	"unicode"
)

func TestIDsCanFollowAFlag(t *testing.T) {
	for range 2000 {
		if id := randomID(); !unicode.IsLetter(rune(id[0])) {
			t.Fatalf("the ID %q doesn't start with a letter", id)
		}
	}
}
