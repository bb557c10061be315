package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestMachineWithAReservedWorker(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		server := c.StartServer("a")
		member := cluster.Member{ID: "n-studio", Name: "studio", Roles: []cluster.Role{cluster.GPU}, Level: state.Level}
		c.Commit(server, &state.SetLevel{Level: state.Level}, &state.PutNode{Node: state.Node{Member: member}})
		admin := cluster.ActedBy(t.Context(), "admin")
		if err := cluster.Commit(admin, server.Core.Propose, &state.SetPaidOnly{Node: member.ID, Worker: "studio/0"}); err != nil {
			t.Fatal(err)
		}
		studio, _ := server.Core.Machine.Node(member.ID)
		check := func(when string, noGPU, online bool) {
			t.Helper()
			if gotNoGPU, gotOnline := server.NoGPU(studio), server.PaidWorkerOnline(); gotNoGPU != noGPU || gotOnline != online {
				t.Errorf("%s: NoGPU is %v and PaidWorkerOnline is %v", when, gotNoGPU, gotOnline)
			}
		}
		report := func(age time.Duration, workers ...status.Worker) {
			server.Reports.Put(peer.Who{Node: member.ID, Name: member.Name}, reports.Report{Member: member, Workers: workers}, time.Now().Add(-age))
		}
		paid, gpu := status.Worker{ID: "studio/0", State: "idle"}, status.Worker{ID: "studio/1", State: "idle"}

		check("no other worker is known", true, false)
		c.Commit(server, &models.PutWorker{Worker: models.Worker{ID: gpu.ID, Node: member.ID, Caps: cluster.Ref(strings.Repeat("a", 64))}})
		check("a GPU is known but not reported", false, false)
		report(0, status.Worker{ID: paid.ID, State: reports.WorkerSetUp})
		check("the machine is starting", false, false)
		report(0, paid, gpu)
		check("both are reported", false, true)
		report(0, paid)
		check("the GPU was removed", true, true)
		report(20*time.Second, paid)
		check("the machine is silent", true, false)
	})
}
