package setup_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestMachineWhoseGPUCheckFailedIsNeitherReadyNorStarting(t *testing.T) {
	for _, phase := range []operations.Phase{operations.Starting, operations.Ready} {
		w := newWorkshop(t, 1)
		w.reports = []operations.Report{{
			Version: "1.0.0", Tasks: map[string]operations.Progress{operations.SetUp: {Phase: phase}},
			GPUChecks: []operations.GPUCheck{{State: operations.GPUCheckFailed, Cause: "CUDA error 304", Lines: []string{"a line"}}},
		}}
		var p status.Plan
		w.leader().Show(&p, status.Order{})
		if m := p.Machines[0]; !m.Failed || !strings.Contains(m.Words, "CUDA error 304") || len(m.Lines) != 1 || strings.Contains(m.Cure, "Roll back") || w.leader().GetsOn("") {
			t.Errorf("%s: %+v", phase, m)
		}
	}
}

func TestFailedSetupBlocksItsMachine(t *testing.T) {
	w := newWorkshop(t, 1)
	w.reports = []operations.Report{{Tasks: map[string]operations.Progress{operations.SetUp: {Phase: operations.Libraries, Failed: true}}}}
	leader := w.leader()
	got, name := leader.Concerns(), leader.Machines()[0].Name
	if len(got) != 1 || got[0].Blocks != status.BlocksGPU || got[0].Subject.Node != name || got[0].Cause != "set-up@"+name {
		t.Errorf("got %+v", got)
	}
}

func TestMachineSaysWhatItsTaskIsFor(t *testing.T) {
	w := newWorkshop(t, 1)
	table := w.leader().Operations()
	for want, key := range map[status.Purpose]string{
		status.PurposeSetUp:  operations.SetUp,
		status.PurposeTrial:  operations.TrialKey(table.Software.Trial),
		status.PurposeSwitch: operations.VersionKey(table.Version()),
	} {
		tasks := map[string]operations.Progress{operations.SetUp: {Phase: operations.Ready}}
		tasks[key] = operations.Progress{Phase: operations.Libraries, Failed: true}
		w.reports = []operations.Report{{Tasks: tasks}}
		var p status.Plan
		w.leader().Show(&p, status.Order{})
		if m := p.Machines[0]; m.Purpose != want || !m.Failed {
			t.Errorf("got %+v, want a failed %s", m, want)
		}
	}
}
