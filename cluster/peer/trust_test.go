package peer

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Who is believed about what, whole: a change of this table is a decision.
func TestWhoIsBelieved(t *testing.T) {
	for _, c := range []struct {
		name string
		who  Who
		want [3]bool // of itself, of others, of the table
	}{
		{"a node that holds the table", Who{Core: true, Member: true}, [3]bool{true, true, true}},
		{"a core node that the table does not list", Who{Core: true}, [3]bool{true, true, false}},
		{"a machine that only runs jobs", Who{GPU: true}, [3]bool{true, false, false}},
		{"the same, as if the table listed it", Who{GPU: true, Member: true}, [3]bool{true, false, false}},
		{"a person", Who{Login: "me@example.com"}, [3]bool{}},
		{"nobody", Who{Member: true}, [3]bool{}},
	} {
		if got := [3]bool{c.who.Believed(OfItself), c.who.Believed(OfOthers), c.who.Believed(OfTheTable)}; got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// A worker has one name, so that no machine can make more of them than there are.
func TestHolds(t *testing.T) {
	g := Who{Name: "g", GPU: true}
	for id, want := range map[cluster.WorkerID]bool{
		"g/0": true, "g/31": true, "g/32": false, "g/00": false, "g/+1": false, "g/-0": false, "g/ 1": false, "g/": false, "g": false, "g/x": false, "g/0/0": false, "g/../h/0": false, "h/0": false, "gg/0": false, "": false,
	} {
		if got := g.Holds(id); got != want {
			t.Errorf("%q: %t", id, got)
		}
	}
	if (Who{}).Holds("/0") {
		t.Error("a node without a name has workers")
	}
}

// What a machine that only runs jobs gives as a reason is quoted, and sends nobody
// anywhere; a node of the table's stands as it is.
func TestRefusals(t *testing.T) {
	gpu, core := Who{Node: "id-g", Name: "g", GPU: true}, Who{Node: "id-a", Name: "a", Core: true, Member: true}
	for _, c := range []struct {
		who    Who
		code   cluster.Code
		text   string
		want   cluster.Code
		says   string
		leader cluster.NodeID
	}{
		{core, cluster.NoLeader, "ask b", cluster.NoLeader, "ask b", "id-b"},
		{Who{Core: true}, cluster.NoLeader, "ask b", cluster.NoLeader, "ask b", ""},
		{gpu, cluster.NoLeader, "ask b", cluster.Unavailable, "g says: ask b", ""},
		{gpu, cluster.Stale, "later", cluster.Unavailable, "g says: later", ""},
		{gpu, cluster.Conflict, "two\nlines\x1b[2J and \u202eturned", cluster.Conflict, "g says: two lines[2J and turned", ""},
		{gpu, "made up", "x", cluster.Unavailable, "g returned HTTP 409 for the v request", ""},
		{gpu, "", "x", cluster.Unavailable, "g returned HTTP 409 for the v request", ""},
	} {
		raw, err := cluster.Marshal(cluster.Errorf(c.code, "%s", c.text))
		if err != nil {
			t.Fatal(err)
		}
		r := c.who.refusal(http.StatusConflict, "id-b", raw, "v")
		if r.Why.Code != c.want || r.Why.Message != c.says || r.Leader != c.leader {
			t.Errorf("%q %q of %+v: %q %q, leader %q", c.code, c.text, c.who, r.Why.Code, r.Why.Message, r.Leader)
		}
	}
	if long := gpu.Says(strings.Repeat("é", 10_000)); len(long) > maxSaid+20 {
		t.Errorf("%d bytes are quoted", len(long))
	}
}

func TestGPUMachineDescribesOnlyItsOwnSharedGPU(t *testing.T) {
	who := Who{Name: "g", GPU: true}
	for name, c := range map[string]struct {
		gpu  jobs.SharedGPU
		kept bool
	}{
		"its own workers":          {jobs.SharedGPU{Workers: []cluster.WorkerID{"g/0", "g/1"}, Capacity: 1 << 34}, true},
		"another machine's worker": {jobs.SharedGPU{Workers: []cluster.WorkerID{"g/0", "h/0"}, Capacity: 1 << 34}, false},
		"no memory":                {jobs.SharedGPU{Workers: []cluster.WorkerID{"g/0"}}, false},
		"impossibly much memory":   {jobs.SharedGPU{Workers: []cluster.WorkerID{"g/0"}, Capacity: 1 << 62}, false},
	} {
		if kept := who.claim(jobs.Claim{Worker: "g/0", Shared: &c.gpu}).Shared != nil; kept != c.kept {
			t.Errorf("%s: kept = %v", name, kept)
		}
	}
}
