package reports

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestAStandbyReportsTheTemplatesOnlyAfterATakeover(t *testing.T) {
	now := time.Now()
	for _, leader := range []cluster.NodeID{"server", "mac"} {
		report := func(id cluster.NodeID, standby *Standby) Heard {
			return Heard{At: now, Report: Report{
				Member: cluster.Member{ID: id}, Standby: standby, Log: &consensus.Status{Leader: leader}, Templates: []status.Template{{Name: string(id)}},
			}}
		}
		server, mac := report("server", nil), report("mac", &Standby{})
		for _, all := range [][]Heard{{server, mac}, {mac, server}} {
			if got, _ := TemplatesSaid(all, now); got[0].Name != string(leader) {
				t.Errorf("while %s leads, the templates come from %s", leader, got[0].Name)
			}
		}
	}
}
