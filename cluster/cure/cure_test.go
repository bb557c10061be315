package cure

import (
	"math/rand/v2"
	"os/exec"
	"slices"
	"testing"
)

func TestArgumentsAreQuotedOnlyInsideCommands(t *testing.T) {
	const advice Cure = "Choose *Start* on %s, or run `start %s` and `check %s`"
	args := []any{"*Ann's* Mac", "100%s `a`", "gpu-1"}
	if got := advice.Say(args...); got != "Choose Start on *Ann's* Mac, or run start '100%s `a`' and check gpu-1" {
		t.Errorf("unexpected output: %s", got)
	}
	if got := advice.Commands(args...); !slices.Equal(got, []string{"start '100%s `a`'", "check gpu-1"}) {
		t.Errorf("the commands are %q", got)
	}
}

func TestShellReadsEveryWordBackUnchanged(t *testing.T) {
	random, alphabet := rand.New(rand.NewPCG(1, 2)), []rune("aé1-=% \t\n'\"`$\\*?~#;&|(){}")
	script, want := `printf '[%s]'`, ""
	for range 1000 {
		word := ""
		for range random.IntN(5) {
			word += string(alphabet[random.IntN(len(alphabet))])
		}
		script += " " + Word(word)
		want += "[" + word + "]"
	}
	if got, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput(); err != nil || string(got) != want {
		t.Errorf("%v: got %q, want %q", err, got, want)
	}
}
