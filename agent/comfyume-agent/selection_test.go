package main

import (
	"testing"

	"github.com/alecthomas/kong"
)

func topLevelCommands(t testing.TB, args ...string) []*kong.Node {
	t.Helper()
	parser, err := newParser(newGrammar(), omitOtherCommands(args))
	if err != nil {
		t.Fatal(err)
	}
	return parser.Model.Children
}

func TestParserBuildsOnlyTheNamedCommand(t *testing.T) {
	all := testParser(t).Model.Children
	for _, want := range all {
		got := topLevelCommands(t, want.Name, "--help")
		if len(got) != 1 || got[0].Summary() != want.Summary() || len(got[0].Flags) != len(want.Flags) || len(got[0].Children) != len(want.Children) {
			t.Errorf("%s: got %d commands, beginning with %q", want.Name, len(got), got[0].Summary())
		}
	}
	for _, args := range [][]string{nil, {"--state-dir", "status"}, {"Status"}, {"gpu", "ls"}, {"json"}} {
		if got := topLevelCommands(t, args...); len(got) != len(all) {
			t.Errorf("%q: got %d commands, want all %d", args, len(got), len(all))
		}
	}
}

func BenchmarkParser(b *testing.B) {
	for _, first := range []string{"--help", "status"} {
		b.Run(first, func(b *testing.B) {
			for b.Loop() {
				topLevelCommands(b, first)
			}
		})
	}
}
