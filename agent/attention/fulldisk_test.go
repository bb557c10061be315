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
	gpurole "github.com/ahelme/comfyume/roles/gpu"
)

func TestFullServerDiskSaysWhatHappensToRentedMachines(t *testing.T) {
	now := time.Now()
	heard := []reports.Heard{{Report: reports.Report{Member: cluster.Member{Name: "mello"}, Space: &status.Space{Used: 91, Keeper: true}}, At: now}}
	for leader, want := range map[string]string{"mello": "idle rented machines are released", "": "still being billed"} {
		facts := Facts{Now: now, Heard: heard, Log: consensus.Status{Full: leader == ""}}
		got := facts.queueHeld(status.View{Head: status.Head{Node: "mello", Leader: leader, Renting: true}})
		if len(got) != 1 || got[0].Cause == "" || !strings.Contains(got[0].What, "disk on mello") || !strings.Contains(got[0].What, want) {
			t.Errorf("with leader %q: %+v", leader, got)
		}
	}
}

func TestGPUMachinesFullDiskIsNotBlamedOnComfyUI(t *testing.T) {
	worker := status.Worker{ID: "rented/0", Node: "rented", State: string(gpurole.Cordoned), Detail: "rented says: " + gpurole.DiskFullReason}
	view := status.View{Head: status.Head{Leader: "mello"}, Workers: []status.Worker{worker}}
	if stop, _ := Stopped(view, Supply{}); stop == nil || stop.Code != condition.GPUOutOfService.Code {
		t.Errorf("the machine's own words chose %+v", stop)
	}
	full, _ := reports.Wrong{Kind: reports.WrongDiskFull}.Problem("rented", nil, time.Now())
	view.Attention = []status.Problem{full}
	if stop, _ := Stopped(view, Supply{}); stop == nil || stop.Code != condition.GPUDiskFull.Code || stop.Cure != cure.GPUDisk.Say() {
		t.Errorf("got %+v", stop)
	}
}
