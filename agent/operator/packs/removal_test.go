package packs

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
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

func TestRoundRemovesAPackOnlyIfItWorksOnNoMachine(t *testing.T) {
	const absent = ""
	for name, c := range map[string]struct {
		serverRestarted         bool
		second                  operations.Phase // of the environment on the second machine, after a minute offline
		keptAMinute, keptAnHour bool
	}{
		"it works on the second":                         {false, operations.Ready, true, true},
		"it fails on the second":                         {false, operations.Starting, false, false},
		"the second stays away":                          {false, absent, true, false},
		"the server restarted too":                       {true, operations.Ready, true, true},
		"the server restarted and the second stays away": {true, absent, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var machines []world.Machine
				d := deskWithInstalledPack(t, func() []world.Machine { return slices.Clone(machines) })
				key := d.Operations().Software.Environments[0].Key()
				reporting := func(phase operations.Phase) world.Machine {
					m := machineInSetup(operations.Ready, false)
					m.Report.Tasks[key] = operations.Progress{Phase: phase}
					if phase != operations.Ready {
						m.Report.Tasks[key] = operations.Progress{Phase: phase, Failed: true, Blames: "grain"}
					}
					return m
				}
				requireKept := func(when string, want bool) {
					if err := d.Round(t.Context()); err != nil {
						t.Fatal(err)
					}
					if software := d.Operations().Software; (software.Home("grain") != nil) != want {
						t.Fatalf("%s: the pack is %s, want installed: %t", when, software.Pack("grain").State, want)
					}
				}

				machines = []world.Machine{reporting(operations.Starting), {Seen: time.Now().UnixMilli()}}
				if c.serverRestarted {
					machines[1].Seen = 0
				}
				requireKept("at the first failure", true)
				time.Sleep(time.Minute)
				if c.second != absent {
					machines[1] = reporting(c.second)
				}
				requireKept("after a minute", c.keptAMinute)
				time.Sleep(time.Hour)
				requireKept("after an hour", c.keptAnHour)
			})
		})
	}
}

func TestAMachineThatNeverReportedDelaysNoLaterRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines := []world.Machine{machineInSetup(operations.Ready, false), {}}
		d := deskWithInstalledPack(t, func() []world.Machine { return slices.Clone(machines) })
		if err := d.Round(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(maxRemovalDelay)
		key := d.Operations().Software.Environments[0].Key()
		machines[0].Report.Tasks[key] = operations.Progress{Phase: operations.Starting, Failed: true, Blames: "grain"}
		if err := d.Round(t.Context()); err != nil {
			t.Fatal(err)
		}
		if d.Operations().Software.Home("grain") != nil {
			t.Error("the failing pack is still installed")
		}
	})
}

func deskWithInstalledPack(t *testing.T, machines func() []world.Machine) *Desk {
	t.Helper()
	tables := state.New(slog.New(slog.DiscardHandler))
	d := &Desk{World: &world.World{Machine: tables, Machines: machines, Propose: peer.Proposals{Log: &yieldingLog{tables: tables}, Actor: "admin"}}}
	pin := operations.Pin{Name: "grain", Link: "https://github.com/test/grain", Commit: strings.Repeat("a", 40)}
	software := operations.Software{
		Packs:        []operations.Pack{{Pin: pin, State: operations.Approved}},
		Environments: []operations.Environment{{Name: common, Revision: 1, Packs: []operations.Pin{pin}}},
	}
	for _, command := range []cluster.Command{
		&state.SetLevel{Level: state.Level},
		&operations.SetSoftware{Software: software, Deed: operations.DidApprove, Name: pin.Name},
	} {
		if err := d.Commit(t.Context(), command); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func TestABlamedPackIsShownAsFailedUntilItIsRemoved(t *testing.T) {
	e := operations.Environment{Name: common, Revision: 1, Packs: []operations.Pin{{Name: "a"}, {Name: "b"}}}
	m := machineInSetup(operations.Ready, false)
	m.Report.Tasks[e.Key()] = operations.Progress{Phase: operations.Starting, Failed: true, Blames: "a", Faults: []operations.Fault{{Pack: "a"}}}
	if a, b := failedToLoad(m, e, "a"), failedToLoad(m, e, "b"); !a || b {
		t.Errorf("failed to load: a %t, b %t, want only a", a, b)
	}
}
