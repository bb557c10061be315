package dashboard

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestStandbyNeedsDiskForFilesThatItHasNotCopiedYet(t *testing.T) {
	for free, wantLacks := range map[int64]int{31e9: 1, 60e9: 0} {
		row, now := status.StandbyServer{Node: "mac"}, time.Now()
		mac := reports.Report{Member: cluster.Member{ID: "mac"}, Standby: &reports.Standby{}, Frontend: "1", Missing: 300, Space: &status.Space{Total: 100e9, Free: free}}
		server := reports.Report{Space: &status.Space{Keeper: true, Bytes: 30e9}}
		measureStandby(&row, &status.View{Now: now.UnixMilli()}, []reports.Heard{{Report: mac, At: now}, {Report: server, At: now}})
		if row.DiskNeeded != 32e9 || len(row.Lacks) != wantLacks || !isCopying(row) {
			t.Errorf("with %d bytes free: %+v", free, row)
		}
	}
}

func TestStandbyStepIsOptional(t *testing.T) {
	if step := stepOf(status.View{}, "standby"); step.Done || !step.Optional {
		t.Errorf("got %+v", step)
	}
}
