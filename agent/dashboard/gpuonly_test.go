package dashboard

import (
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestGPUOnlyMachineListsItsOwnProblemsOnce(t *testing.T) {
	now := time.Now()
	report := func(name, details string) (h reports.Heard) {
		h.At, h.Member.Name, h.Member.ID = now, name, cluster.NodeID(name)
		h.Wrong = []reports.Wrong{{Kind: reports.WrongOurUser}, {Kind: reports.WrongLocalModels, Text: details}, {Kind: reports.WrongStalledVolume, Text: details}}
		return h
	}
	fromServer := func(heard ...reports.Heard) []status.Problem {
		return attention.List(attention.Facts{Self: "server", Now: now, Heard: heard}, status.View{})
	}
	mine, other := report("gpu-1", "/mnt"), report("gpu-2", "/mnt")
	own, all := mine.Say(nil, now), fromServer(report("gpu-1", `"/mnt"`), other)
	before := slices.Clone(all)
	got, want := condition.Merge(slices.Concat(own, all)), condition.Merge(slices.Concat(own, fromServer(other)))
	if len(got) != 6 || !slices.Equal(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	if !slices.Equal(all, before) {
		t.Error("the cached view was changed")
	}
}
