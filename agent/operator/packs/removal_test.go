package packs

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func machineInSetup(phase operations.Phase, failed bool) world.Machine {
	return world.Machine{Here: true, Report: operations.Report{Tasks: map[string]operations.Progress{operations.SetUp: {Phase: phase, Failed: failed}}}}
}

func deskWithMachine(m world.Machine) *Desk {
	return &Desk{World: &world.World{Machines: func() []world.Machine { return []world.Machine{m} }}}
}

func TestRemovalWaitsOnlyForMachinesThatMayBeReadySoon(t *testing.T) {
	offlineFor := func(d time.Duration) world.Machine { return world.Machine{Seen: time.Now().Add(-d).UnixMilli()} }
	for name, c := range map[string]struct {
		machine world.Machine
		want    bool
	}{
		"rebooting":          {offlineFor(time.Minute), true},
		"agent just started": {world.Machine{Here: true}, true},
		"unpacking":          {machineInSetup(operations.Unpack, false), true},
		"restarting ComfyUI": {machineInSetup(operations.Starting, false), true},
		"ready":              {machineInSetup(operations.Ready, false), false},
		"failed to start":    {machineInSetup(operations.Starting, true), false},
		"switched off":       {offlineFor(time.Hour), false},
		"never heard from":   {world.Machine{}, false},
		"attached ComfyUI":   {world.Machine{Here: true, Workers: []status.Worker{{}}}, false},
	} {
		if got := deskWithMachine(c.machine).shouldDelayRemoval(operations.Environment{Revision: 1}); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestRemovalIsDelayedOnceForEachRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := deskWithMachine(machineInSetup(operations.Starting, false))
		for _, step := range []struct {
			after    time.Duration
			revision int64
			want     bool
		}{{0, 1, true}, {4 * time.Minute, 1, true}, {time.Minute, 1, false}, {0, 2, true}} {
			time.Sleep(step.after)
			if got := d.shouldDelayRemoval(operations.Environment{Revision: step.revision}); got != step.want {
				t.Errorf("%+v: got %t", step, got)
			}
		}
	})
}

func TestABlamedPackIsShownAsFailedUntilItIsRemoved(t *testing.T) {
	e := operations.Environment{Name: common, Revision: 1, Packs: []operations.Pin{{Name: "a"}, {Name: "b"}}}
	m := machineInSetup(operations.Ready, false)
	m.Report.Tasks[e.Key()] = operations.Progress{Phase: operations.Starting, Failed: true, Blames: "a", Faults: []operations.Fault{{Pack: "a"}}}
	if a, b := failedToLoad(m, e, "a"), failedToLoad(m, e, "b"); !a || b {
		t.Errorf("failed to load: a %t, b %t, want only a", a, b)
	}
}
