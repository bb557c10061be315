package main

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

func TestCompletion(t *testing.T) {
	race.SkipSlow(t)
	for line, want := range map[string][]string{
		"st":                {"status"},
		"queue p":           {"pause"},
		"machine dr":        {"drain"},
		"model ls --un":     {"--unused"},
		"--rol":             {"--roles"},
		"queue ls --rol":    nil,
		"comfyui inst":      nil, // hidden
		"node invite --as ": {"command", "container", "script"},
		"submit complete_t": {"complete_test.go"},
	} {
		line = program + " " + line
		t.Setenv("COMP_LINE", line)
		t.Setenv("COMP_POINT", strconv.Itoa(len(line)))
		// zsh and fish pass no arguments; bash passes three.
		for _, args := range [][]string{nil, {"bin/" + program, "word", "previous"}} {
			status, out := invoke(args...)
			got := slices.DeleteFunc(strings.Fields(out), func(s string) bool { return s == "./" })
			slices.Sort(got)
			if status != exitOK || !slices.Equal(got, want) {
				t.Errorf("%q with arguments %q: exit code %d and %q, want %q", line, args, status, got, want)
			}
		}
	}
}

func TestCompletionLeavesCommandsAlone(t *testing.T) {
	t.Setenv("COMP_LINE", "")
	if status, out := invoke(); status != exitUsage || !strings.Contains(out, "--roles") {
		t.Errorf("no arguments and no COMP_LINE: exit code %d and %q, want the default command to ask for roles", status, out)
	}
	t.Setenv("COMP_LINE", program+" st")
	if status, out := invoke("version"); status != exitOK || !strings.Contains(out, version) {
		t.Errorf("version with a stray COMP_LINE: exit code %d and %q", status, out)
	}
	if status, out := invoke("--roles=backup", "--form"); status != exitUsage || !strings.Contains(out, "only a server with the queue role") {
		t.Errorf("the default command with a stray COMP_LINE: exit code %d and %q", status, out)
	}
}

func TestCompletionPrintsShellCode(t *testing.T) {
	for shell, want := range map[string]string{"bash": "complete -o default", "zsh": "bashcompinit", "fish": "complete -f -c " + program} {
		if status, out := invoke("completion", "-c", shell); status != exitOK || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d and %q, want %q", shell, status, out, want)
		}
	}
}
