package consensus_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/people"
)

// withCopyOfDisk returns a server that has worked since its disk was copied, and one that was started from the copy.
// The second has the longer log, so only terms tell their entries apart.
func withCopyOfDisk(t *testing.T) (original, restored *member) {
	t.Helper()
	original, restored = &member{name: "n1", dir: t.TempDir(), wires: newWires()}, &member{name: "n1", dir: filepath.Join(t.TempDir(), "copy"), wires: newWires()}
	first := start(t, original.dir)
	first.propose(t, &people.Put{Name: "shared", Hash: "h"})
	first.stop()
	if err := os.CopyFS(restored.dir, os.DirFS(original.dir)); err != nil {
		t.Fatal(err)
	}
	for m, names := range map[*member][]cluster.User{original: {"ann"}, restored: {"bob", "cat", "dan"}} {
		m.start(t, nil)
		t.Cleanup(m.stop)
		m.lead(t)
		for _, name := range names {
			m.propose(t, &people.Put{Name: name, Hash: "h"})
		}
	}
	return original, restored
}

func TestCheckHistoryForksOnlyForAnEntryThatTheLogLacks(t *testing.T) {
	for name, c := range map[string]struct {
		seen func(own, other []consensus.Position) []consensus.Position
		want bool
	}{
		"its own entries":  {func(own, _ []consensus.Position) []consensus.Position { return own }, false},
		"the shared start": {func(_, other []consensus.Position) []consensus.Position { return other[1:] }, false},
		"the other disk's": {func(_, other []consensus.Position) []consensus.Position { return other }, true},
		"the other disk's, with a lower term": {func(own, _ []consensus.Position) []consensus.Position {
			own[0].Term = own[1].Term
			return own[:1]
		}, true},
		"a later entry": {func(own, _ []consensus.Position) []consensus.Position {
			own[0].Index++
			return own
		}, true},
		"one that an earlier release wrote over": {func(own, _ []consensus.Position) []consensus.Position {
			own[0].Index = 1
			return own[:1]
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				original, restored := withCopyOfDisk(t)
				before := restored.log.Lineage()
				restored.log.CheckHistory(cluster.Generation{}, c.seen(restored.log.Positions(), original.log.Positions())...)
				if forked := restored.log.Lineage() != before; forked != c.want {
					t.Errorf("started a new generation: %t", forked)
				}
				if restored.lead(t); !restored.knows("shared") || !restored.knows("dan") {
					t.Errorf("only %v remain", restored.names())
				}
			})
		})
	}
}
