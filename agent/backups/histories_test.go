package backups

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// An entry without a term was backed up by 0.7.
func TestOtherHistoriesInOneGeneration(t *testing.T) {
	first, second := cluster.Generation{Number: 1}, cluster.Generation{Number: 2}
	wentBack := []cluster.Entry{{Index: 30}, {Index: 58, Term: 700}, {Index: 39}, {Index: 105}}
	for name, c := range map[string]struct {
		oldestFirst []cluster.Entry
		restored    cluster.Entry // zero if the server is still in the first generation
		want        string
	}{
		"an upgrade":                         {oldestFirst: wentBack[:2], want: "[]"},
		"a failed upgrade that kept the log": {oldestFirst: []cluster.Entry{{Index: 30}, {Index: 48, Term: 700}, {Index: 56}}, want: "[]"},
		"the upgraded data was put back":     {oldestFirst: wentBack, want: "[105]"},
		"0.7's backup was restored":          {wentBack, cluster.Entry{Index: 105, Term: 3}, "[58]"},
		"the upgraded backup was restored":   {wentBack, cluster.Entry{Index: 58, Term: 700}, "[105]"},
		"a backup from before was restored":  {wentBack, cluster.Entry{Index: 30, Term: 2}, "[105 58]"},
	} {
		t.Run(name, func(t *testing.T) {
			current, h := cluster.Lineage{Cluster: "w", Generation: first}, state.Histories{}
			var heads []backup.Head
			for _, e := range c.oldestFirst {
				heads = append([]backup.Head{{Node: "mello", Lineage: current, Index: e.Index, Term: e.Term}}, heads...)
			}
			if c.restored.Index > 0 {
				current.Generation, h.Forks = second, []cluster.Fork{{Generation: second, Parent: first, Index: c.restored.Index, Term: c.restored.Term}}
			}
			_, others := splitHistories(heads, h, current)
			var got []uint64
			for _, head := range others {
				got = append(got, head.Index)
			}
			if fmt.Sprint(got) != c.want {
				t.Errorf("got %v, want %s", got, c.want)
			}
		})
	}
}
