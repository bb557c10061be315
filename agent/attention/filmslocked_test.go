package attention

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestOutdatedServerLocksFilms(t *testing.T) {
	for level, want := range map[uint32]string{14: "Films are locked until mac is upgraded or removed.", 15: "mello runs a newer version"} {
		var seen status.View
		seen.Head.Level, seen.Nodes = level, make([]status.Node, 3)
		for i, name := range []string{"mello", "mac", "gpu"} {
			seen.Nodes[i].Name, seen.Nodes[i].Level, seen.Nodes[i].Roles = name, level, []cluster.Role{cluster.Gateway}
		}
		seen.Nodes[0].Level, seen.Nodes[2].Roles = 16, []cluster.Role{cluster.GPU}
		got := slices.DeleteFunc(Facts{Self: "self"}.machines(seen), func(p status.Problem) bool {
			return !condition.FilmsLocked.Is(p) && !condition.NewerVersion.Is(p)
		})
		if len(got) != 1 || !strings.HasPrefix(got[0].Summary, want) || (got[0].Level == status.Fail) != (level == 14) {
			t.Errorf("format %d: got %+v, want %q", level, got, want)
		}
	}
}
