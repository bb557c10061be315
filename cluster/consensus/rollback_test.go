package consensus

import (
	"math"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

// The third run started from an old disk, at entry 300.
var testRuns = cluster.Runs{
	{Index: 100, FirstTerm: 10, LastTerm: 11, Started: 1000},
	{Index: 200, FirstTerm: 20, LastTerm: 21, Started: 2000},
	{Index: 300, FirstTerm: 30, LastTerm: 31, Started: 5000},
	{Index: 320, FirstTerm: 40, Started: 6000},
}

func TestRunsContainOnlyTheirOwnEntries(t *testing.T) {
	for _, c := range []struct {
		index, term uint64
		want        bool
	}{{100, 9, false}, {101, 11, true}, {300, 21, true}, {301, 21, false}, {301, 25, false}, {301, 31, true}, {321, 31, false}, {999, 45, true}} {
		if got := testRuns.Contains(c.index, c.term); got != c.want {
			t.Errorf("entry %d of term %d: got %t", c.index, c.term, got)
		}
	}
}

func TestTheRunAfterARollbackIsFound(t *testing.T) {
	before := []Position{{Index: 290, Term: 21}}
	for name, c := range map[string]struct{ kept, lost []Position }{
		"a lost entry of a known run":           {nil, []Position{{Index: 310, Term: 21, At: 9000}}},
		"a restart in the lost history":         {nil, []Position{{Index: 400, Term: 27, At: 4000}}},
		"the same, with its clock ahead":        {before, []Position{{Index: 400, Term: 27, At: 9000}}},
		"the same, with its clock behind":       {before, []Position{{Index: 400, Term: 27, At: 1}}},
		"an entry from before the last restart": {before, []Position{{Index: 310, Term: 27, At: 5500}}},
		"a later generation":                    {nil, []Position{{Index: math.MaxUint64, At: 4000}}},
	} {
		if got := runsSinceRollback(testRuns, c.kept, c.lost); got[0].Index != 300 {
			t.Errorf("%s: the histories parted at entry %d", name, got[0].Index)
		}
	}
}
