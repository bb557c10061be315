package attention_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
)

// On a day on which everything goes wrong each thing has a few words that name the machine,
// the GPU or the person as people do. What concerns one person has none: it is at their tile.
func TestEverythingWrongInAFewWords(t *testing.T) {
	now := time.UnixMilli(1_000_000_000)
	core, gpu := []cluster.Role{cluster.Gateway, cluster.Queue}, []cluster.Role{cluster.GPU}
	heard := func(name string, roles []cluster.Role, r reports.Report) reports.Heard {
		r.Member = cluster.Member{ID: cluster.NodeID("n-" + name), Name: name, Roles: roles}
		return reports.Heard{Report: r, At: now}
	}
	warn := func(check string) status.Problem {
		return status.Problem{What: check + ": what it found", Short: check}
	}
	f := attention.Facts{
		Self: "n-mello", Now: now, Halted: errors.New("a command of a newer build"), Log: consensus.Status{Lineage: cluster.Lineage{Cluster: "c"}},
		Heard: []reports.Heard{
			heard("mello", core, reports.Report{
				Disk: 72, Problems: []status.Problem{warn("disk"), warn("comfyui"), warn("backup"), warn("something new")}, Frontend: "1.37.11",
				Troubles:  map[cluster.User]status.Request{"user001": {At: now.UnixMilli(), Text: "refused"}},
				Described: &reports.Described{Packs: []status.Pack{{Name: "grain"}}, Unfit: []reports.Unfitting{{Worker: "verda/1"}}},
			}),
			heard("mac", core, reports.Report{Waits: "for mello", Missing: 3}),
			heard("verda", gpu, reports.Report{Disk: 95, Wrong: []reports.Wrong{{Kind: "disk"}, {Kind: reports.WrongLoops, Worker: "verda/1"}, {Kind: "comfyui", Worker: "verda/0"}, {Kind: "of a newer build"}}}),
		},
	}
	seen := status.View{
		Head: status.Head{Node: "mello", Level: 6, ReadOnly: "There is no leader.", Alone: 7, Lost: []string{"mac"}, Pauses: []status.Pause{{Scope: "all", Actor: "ada"}, {Scope: "user/user001"}, {Scope: "worker/verda/1"}}},
		Nodes: []status.Node{
			{Name: "mello", State: "alive", Version: "1", Drained: "ada"},
			{Name: "mac", State: "alive", Version: "2", Level: 7},
			{Name: "old", State: "dead", Roles: gpu},
			{Name: "attic", State: "silent", Roles: core},
		},
		Workers: []status.Worker{{ID: "verda/0", Name: "GPU 1", Node: "verda"}, {ID: "verda/1", Name: "GPU 2", Node: "verda", State: "idle", Frontend: "1.47.1"}, {ID: "old/0", Name: "GPU 3", Node: "old"}, {ID: "old/1", Name: "GPU 4", Node: "old"}},
		People:  []status.Person{{Name: "user001", Title: "Freya Jensen", Error: "out of memory"}},
		Queue:   []status.Job{{Copies: 1}},
	}
	var got []string
	for _, p := range attention.List(f, seen) {
		if p.User != "" {
			if p.Short != "" {
				t.Errorf("%s has %q at the top of the page too", p.User, p.Short)
			}
			continue
		}
		if got = append(got, p.Short); p.What == "" || len(p.Short) > 40 {
			t.Errorf("%q is no few words for %q", p.Short, p.What)
		}
	}
	want := []string{
		"mello needs an upgrade", "Workshop is read-only",
		"Disk on mello is 72% full", "Backup problem on mello", "Problem on mello", "mac hasn't synced yet", "mac is missing 3 files",
		"Disk on verda is 95% full", "GPU 2 keeps crashing",
		"mac has a newer version", "GPU 3 and GPU 4 offline", "attic offline", "Version mismatch",
		"Queue paused", "Freya Jensen paused", "GPU 2 paused", "New jobs paused on mello", "1 job without a second copy",
		"ComfyUI asks for a newer frontend", "Invalid ComfyUI node list from GPU 2", "1 node pack to review",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}
