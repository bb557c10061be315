package envfile

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func isSecret(key string) bool { return key == "PASSWORD" }

func TestQuotedValuesAreReadBack(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), []string{"n", "é", " ", "#", "=", "'", `"`, `\`, "$", "$A", "${A}", "\n"}
	for range 3000 {
		value := ""
		for range random.IntN(6) {
			value += parts[random.IntN(len(parts))]
		}
		if strings.HasSuffix(value, `\`) { // Quoted does not support this.
			continue
		}
		got, err := parse("A=1\nTITLE="+Quoted(value)+"\nPASSWORD="+Quoted(value)+"\n", "file", isSecret)
		if err != nil || got["TITLE"] != value || got["PASSWORD"] != value {
			t.Errorf("%q was read as %q (%v)", value, got, err)
		}
	}
}

func TestSecretsExpandOnlyVariablesInBraces(t *testing.T) {
	got, err := parse("A=1\nTITLE=$A-${A}\nPASSWORD=$A-${A}\n", "file", isSecret)
	if err != nil || got["TITLE"] != "1-1" || got["PASSWORD"] != "$A-1" {
		t.Errorf("got %q (%v)", got, err)
	}
}

func TestSyntaxErrorNamesTheLineWithoutQuotingIt(t *testing.T) {
	_, err := parse("A=1\nPASSWORD='example-words\nB=2\n", "file", isSecret)
	if message := fmt.Sprint(err); !strings.Contains(message, "line 2") || strings.Contains(message, "example-words") {
		t.Errorf("got %v", err)
	}
}
