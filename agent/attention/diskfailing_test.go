package attention

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestFailingDiskIsOneRowAndStopsOnlyItsOwnDashboard(t *testing.T) {
	here := condition.Args{Node: "mello"}
	rows := condition.Merge([]status.Problem{condition.ReadOnly.New(condition.Args{}), condition.CannotSave.New(here), condition.DiskFailing.New(here)})
	if len(rows) != 1 || !condition.DiskFailing.Is(rows[0]) {
		t.Fatalf("got %+v", rows)
	}
	for node, want := range map[string]status.StopCause{"mello": "disk-failing", "mac": status.StopNoLeader} {
		if stop, _ := Stopped(status.View{Head: status.Head{Node: node}, Attention: rows}, Supply{}); stop == nil || stop.Cause != want {
			t.Errorf("on %s, the bar shows %+v", node, stop)
		}
	}
}

func TestServerWithoutItsLogIsSentToTheStandby(t *testing.T) {
	facts := Facts{Self: "a", Log: consensus.Status{Lineage: cluster.Lineage{Cluster: "workshop"}}}
	view := status.View{
		Head:  status.Head{Node: "mello", Level: 1, ReadOnly: "There is no leader."},
		Nodes: []status.Node{{ID: "a", Name: "mello", Level: 17}, {ID: "b", Name: "mac", Level: 17}},
	}
	if rows := List(facts, view); len(rows) != 1 || rows[0].Advice != cure.NoCopyHere.Say() {
		t.Errorf("got %+v", rows)
	}
}

func TestFailingDiskKeepsItsErrorAndWarnsOfTheBill(t *testing.T) {
	now, failed := time.Now(), status.Problem{Short: condition.DiskFailing.HealthCheck, What: "input/output error"}
	facts := Facts{Now: now, Heard: []reports.Heard{{Report: reports.Report{Problems: []status.Problem{failed}}, At: now}}}
	rows := List(facts, status.View{Head: status.Head{Renting: true}})
	if len(rows) != 1 || rows[0].What != failed.What || !strings.Contains(rows[0].Summary, "still being billed") {
		t.Errorf("got %+v", rows)
	}
}
