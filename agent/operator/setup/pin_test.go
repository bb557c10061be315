package setup_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/operator/setup"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// workshop is the real tables, with reports that the test writes.
type workshop struct {
	*world.World
	t       *testing.T
	index   uint64
	reports []operations.Report
	tooNew  []string // a gateway's list of templates that need a newer ComfyUI
}

func newWorkshop(t *testing.T, level uint32) *workshop {
	w := &workshop{t: t}
	w.World = &world.World{Machine: state.New(slog.New(slog.DiscardHandler)), Propose: w, Machines: func() (out []world.Machine) {
		for _, r := range w.reports {
			out = append(out, world.Machine{Here: true, Report: r.Bounded()})
		}
		return out
	}}
	w.commit(&state.SetLevel{Level: level})
	return w
}

func (w *workshop) Propose(_ context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	raw, err := state.Encode(cmds[0], "", "")
	if err != nil {
		return cluster.Outcome{}, err
	}
	w.index++
	body, err := state.DecodeAnswer(w.Apply(w.index, world.Now(), [][]byte{raw})[0])
	return cluster.Outcome{Index: w.index, Body: body}, err
}

func (w *workshop) commit(cmd cluster.Command) {
	w.t.Helper()
	if err := w.Commit(w.t.Context(), cmd); err != nil {
		w.t.Fatal(err)
	}
}

// leader returns a new desk each time, as if the leader had changed.
func (w *workshop) leader() *setup.Desk {
	gateway := func(_ context.Context, _ peer.Verb, _, out any) error {
		if w.tooNew == nil {
			return errors.New("no gateway is online")
		}
		*out.(*[]string) = w.tooNew
		return nil
	}
	return &setup.Desk{World: w.World, Rehearsals: &rehearsal.Desk{Stage: gateway}, Newest: func(context.Context) (string, error) { return "9.0.0", nil }}
}

// round gives the leader some reports, and returns what is pinned afterwards.
func (w *workshop) round(reports ...operations.Report) status.Release {
	w.t.Helper()
	w.reports = reports
	if err := w.leader().Round(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	var plan status.Plan
	w.leader().Show(&plan, status.Order{})
	return plan.Release
}

func (w *workshop) order(verb, name string) {
	w.t.Helper()
	if _, err := w.leader().Do(w.t.Context(), status.Order{Verb: verb, Name: name}); err != nil {
		w.t.Fatal(err)
	}
}

func running(version, platform, library string) operations.Report {
	return operations.Report{Version: version, Installed: operations.Installation{
		Version: version, Commit: strings.Repeat("a", 40), Lock: operations.Lock{Platform: platform, Libraries: []string{library}},
	}}
}

func TestMachinesThatArriveTogetherGetOnePin(t *testing.T) {
	w := newWorkshop(t, state.Level)
	if o := w.AddPins(operations.Orders{}); !o.MayChoose || o.Default != "" {
		t.Fatalf("a new workshop ordered %+v", o)
	}
	a, b, mac := running("9.0.0", "linux", "x==1"), running("9.0.0", "linux", "x==2"), running("9.0.0", "mac", "x==3")
	w.round(a, b, mac)
	w.round(b, mac, a)
	w.round(running("9.1.0", "other", "x==4"), b)
	o := w.AddPins(operations.Orders{})
	if o.Default != "9.0.0" || len(o.Pins) != 1 || len(o.Pins[0].Locks) != 2 || !o.Pins[0].Matches(a.Installed) || o.Pins[0].Matches(b.Installed) {
		t.Errorf("got the orders %+v", o)
	}
	if got := w.leader().Concerns(); len(got) != 1 || !strings.Contains(got[0].Short, "different libraries") {
		t.Errorf("got the concerns %+v", got)
	}
}

func TestAFallbackWaitsForOthersAndIsExplained(t *testing.T) {
	w := newWorkshop(t, state.Level)
	fellBack := running(install.Tested, "linux", "x==1")
	fellBack.Fallback = operations.Fallback{Step: operations.CheckStep, Version: "9.0.0", Lines: []string{"no events"}}
	if got := w.round(fellBack, operations.Report{Candidate: "9.0.0"}); got.Version != "" {
		t.Fatalf("%s was pinned while a newer version was being checked", got.Version)
	}
	got := w.round(fellBack, operations.Report{})
	if got.Version != install.Tested || !strings.Contains(got.Fallback, "9.0.0, failed its self-check") || got.Lines[0] != "no events" {
		t.Fatalf("got %+v", got)
	}
	w.reports = nil
	if concerns := w.leader().Concerns(); len(concerns) != 1 || concerns[0].What != got.Fallback {
		t.Errorf("after the machine left, the concerns are %+v", concerns)
	}

	w.order("comfyui/switch", "latest")
	if got := w.round(running("9.0.0", "linux", "x==2")); got.Version != "9.0.0" || got.Fallback != "" || len(got.Locks) != 1 {
		t.Errorf("after an update: %+v", got)
	}
	w.order("comfyui/rollback", "")
	if got := w.round(); !got.Matches(fellBack.Installed) || len(got.Locks) != 1 {
		t.Errorf("after a rollback: %+v", got)
	}
	w.order("comfyui/switch", install.Tested)
	if got := w.round(running(install.Tested, "linux", "x==5")); got.Libraries("linux")[0] != "x==5" {
		t.Errorf("after switching to the same version: %+v", got)
	}
}

func TestTheWarningLastsWhileTheWorkshopIsBehind(t *testing.T) {
	w := newWorkshop(t, state.Level)
	w.tooNew = []string{"A", "B", "C", "D"}
	fallback := operations.Fallback{Step: operations.CheckStep, Version: "9.0.0", Lines: []string{"ComfyUI 9.0.0 failed its self-check:", "no audio"}}
	w.commit(&operations.PinRelease{Installation: operations.Installation{Version: "7.0.0"}, Fallback: fallback, At: 1}) // long ago
	warning := func() string {
		t.Helper()
		leader := w.leader()
		if err := leader.Round(t.Context()); err != nil {
			t.Fatal(err)
		}
		var all []string
		for _, p := range leader.Concerns() {
			all = append(all, p.What)
		}
		return strings.Join(all, "|")
	}
	const reason = ` because the newest release, 9.0.0, failed its self-check: "no audio".`
	if got, want := warning(), "This workshop uses ComfyUI 7.0.0"+reason+` 4 templates need a newer version, including "A", "B" and "C".`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	w.order("comfyui/switch", "8.0.0")
	w.tooNew = []string{"D"}
	if got, want := warning(), "This workshop uses ComfyUI 8.0.0"+reason+` The template "D" needs a newer version.`; got != want {
		t.Errorf("after a partial update: got %q, want %q", got, want)
	}
	w.order("comfyui/switch", "9.0.1")
	if got := warning(); got != "" {
		t.Errorf("after catching up: got %q", got)
	}
}

func TestAPinnedVersionOutlastsANewerTestedVersion(t *testing.T) {
	for _, fallback := range []operations.Fallback{{}, {Step: operations.CheckStep, Version: "9.0.0"}} {
		w := newWorkshop(t, state.Level)
		first := running("0.29.0", "linux", "x==1")
		w.commit(&operations.PinRelease{Installation: first.Installed, Fallback: fallback})
		got := w.round(running(install.Tested, "linux", "x==2"), running("9.0.0", "linux", "x==3"))
		if o := w.AddPins(operations.Orders{}); !got.Matches(first.Installed) || o.Default != "0.29.0" || len(o.Pins) != 1 {
			t.Errorf("with the fallback %+v: pinned %+v and ordered %+v", fallback, got, o)
		}
	}
}

func TestAnExistingWorkshopKeepsItsVersion(t *testing.T) {
	for _, c := range []struct {
		level     uint32
		ran, want string
	}{{8, "0.29.0", "0.29.0"}, {8, "0.12.0", "0.29.0"}, {8, "8.0.0", "8.0.0"}, {8, "sketch-0.1", ""}, {9, "0.29.0", ""}} {
		w := newWorkshop(t, state.Level)
		w.commit(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "n1", Name: "gpu", Roles: []cluster.Role{cluster.GPU}, Level: c.level}}})
		w.commit(&models.PutWorker{Worker: models.Worker{ID: "gpu/0", Node: "n1", Version: c.ran, Caps: cluster.Ref(strings.Repeat("a", 64))}})
		if ordered, pinned := w.AddPins(operations.Orders{}).Default, w.round().Version; ordered != c.want || pinned != c.want {
			t.Errorf("%+v: ordered %q and pinned %q", c, ordered, pinned)
		}
	}
}

func TestAnExistingWorkshopKeepsItsVersionAfterItsGPUsHaveLeft(t *testing.T) {
	for level, want := range map[uint32]string{7: "0.29.0", 9: ""} {
		w := newWorkshop(t, state.Level)
		w.commit(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "n1", Name: "gpu", Roles: []cluster.Role{cluster.GPU}, Level: level}}})
		w.commit(&state.LeaveNode{ID: "n1"})
		if got := w.AddPins(operations.Orders{}).Default; got != want {
			t.Errorf("after a machine with data format %d left: got %q, want %q", level, got, want)
		}
	}
}

func TestNothingIsChosenWhileAServerIsOld(t *testing.T) {
	w := newWorkshop(t, 8)
	if !w.AddPins(operations.Orders{}).MayChoose {
		t.Error("a workshop that is still agreeing on its data format would get the tested version")
	}
	w.commit(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "n1", Name: "old", Roles: []cluster.Role{cluster.Queue}, Level: 8}, Incarnation: "0123456789abcdef"}})
	if w.AddPins(operations.Orders{}).MayChoose || w.round(running("9.0.0", "linux", "x==1")).Version != "" {
		t.Error("a version may be chosen, or was pinned")
	}
}
