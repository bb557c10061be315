package doctor

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func TestReservedWorkersAreCheckedButAreNotGPUs(t *testing.T) {
	_, checkup := checkView(status.View{PaidWorkers: []status.Worker{
		{ID: "cpu/0", Node: "cpu", State: "idle", Isolation: status.IsolationAttached},
		{ID: "mac/0", Node: "mac", State: string(comfyui.Looping), Ours: true, Isolation: status.IsolationPending},
	}}, attention.Supply{})
	got := lines(checkup.Findings)
	for _, want := range []string{
		"ok|ComfyUI|cpu|worker cpu/0 is accepting jobs for paid services only",
		"fail|ComfyUI|mac|worker mac/0: crashing repeatedly",
		"fail|GPUs||no GPUs are accepting jobs",
		"warn|isolation|cpu|worker cpu/0: an attached ComfyUI can't isolate node packs",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from:\n%s", want, got)
		}
	}
}
