package attention_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

const (
	first, second = "comfyume-gpu-0000000a", "comfyume-gpu-0000000b"
	viewTime      = int64(1e9)
)

// fleet builds a workshop in which renting is on.
type fleet struct {
	view    status.View
	rentals []operations.Rented
}

// node adds a machine whose state is "STATE" or "STATE, DRAINED BY".
func (f fleet) node(name, state string, gpus ...string) fleet {
	n := status.Node{ID: cluster.NodeID(name), Name: name, Roles: []cluster.Role{cluster.GPU}, Since: viewTime - 20_000}
	n.State, n.Drained, _ = strings.Cut(state, ", ")
	f.view.Nodes = append(slices.Clip(f.view.Nodes), n)
	for i, gpu := range gpus {
		w := status.Worker{ID: cluster.WorkerID(name + "/" + string(rune('0'+i))), Node: name, Ours: true}
		w.State, w.Detail, _ = strings.Cut(gpu, ", ")
		f.view.Workers = append(slices.Clip(f.view.Workers), w)
	}
	return f
}

func (f fleet) joining() fleet {
	f.view.Nodes[len(f.view.Nodes)-1].Joining = true
	return f
}

func (f fleet) rent(row operations.Rented) fleet {
	f.rentals = append(slices.Clip(f.rentals), row)
	return f
}

func (f fleet) jobQueuedAt(at int64) fleet {
	f.view.Counts.Waiting, f.view.Queue = 1, []status.Job{{Position: 1, Created: at}}
	return f
}

func (f fleet) resolve(s attention.Supply) status.View {
	v, facts := f.view, attention.Facts{Rentals: f.rentals}
	v.Now, v.Head.Leader, v.Head.Renting, s.OnDemand = viewTime, "server", true, true
	v.Machines = attention.Machines(facts, v)
	v.Attention = slices.Concat(v.Attention, attention.List(facts, v))
	attention.AddStop(&v, s, func(name string) bool {
		return slices.ContainsFunc(f.rentals, func(r operations.Rented) bool { return r.Name == name && r.Ready == 0 })
	})
	return v
}

func TestEachMachineHasOneRowAndOneState(t *testing.T) {
	var own fleet
	at := func(stage operations.Stage, ready int64) fleet {
		return own.rent(operations.Rented{Name: first, Stage: stage, Joined: ready, Ready: ready, Released: viewTime})
	}
	fresh, ready := at(operations.StageRunning, 0), at(operations.StageRunning, 1)
	for i, c := range []struct {
		fleet fleet
		want  string
	}{
		{own.node("server", "alive"), "Online"},
		{own.node("server", "alive", "not here"), "Online"},
		{own.node("a", "alive", "crash loop", "running", "idle"), "Rendering"},
		{own.node("a", "alive", "waiting for ComfyUI, refused"), "Not working: waiting for ComfyUI · refused"},
		{own.node("a", "alive, the budget", "idle"), "Paused: budget spent"},
		{own.node("a", "alive, admin", "running"), "Paused: finishing its job"},
		{own.node("a", "left", "idle"), "Offline"},
		{own.node("a", "silent").joining(), "Starting: waiting for its first report"},
		{own.node("replica", "dead, automatic renting", "silent"), "Offline"},
		{at(operations.StageRequested, 0), "Ordered: waiting for Verda to confirm the order"},
		{fresh, "Ordered: waiting for it to join the workshop"},
		{fresh.node(first, "alive", "being set up"), "Setting up"},
		{fresh.node(first, "alive", "waiting for ComfyUI, refused"), "Starting: waiting for ComfyUI"},
		{fresh.node(first, "alive", "probing, refused"), "Starting: checking ComfyUI"},
		{ready.node(first, "alive", "idle"), "Idle"},
		{ready.node(first, "dead", "silent"), "Not responding"},
		{ready.node(first, "left", "idle"), "Not responding"},
		{ready.node(first, "silent", "not here"), "Not responding"},
		{ready, "Not responding"},
		{ready.node(first, "dead", "silent").node(first+"-1", "alive", "idle"), "Idle"},
		{at(operations.StageDraining, 1).node(first, "alive", "running"), "Finishing"},
		{at(operations.StageDeleting, 1).node(first, "dead", "silent"), "Being deleted"},
		{at(operations.StageDeleted, 1).node(first, "alive", "idle"), "Deleted"},
		{own.rent(operations.Rented{Name: first, Stage: operations.StageDeleted, Released: 1}), ""},
		{own.rent(operations.Rented{Name: "a", Adopted: true, Stage: operations.StageDeleted, Released: viewTime}).node("a", "alive", "idle"), "Idle, Deleted"},
	} {
		v := c.fleet.resolve(attention.Supply{})
		var got []string
		for _, m := range v.Machines {
			got = append(got, strings.TrimSuffix(m.Label+": "+m.Detail, ": "))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
		if slices.ContainsFunc(v.Attention, condition.RentalNotResponding.Is) != (c.want == "Not responding") {
			t.Errorf("case %d: the conditions disagree with %q: %+v", i, got, v.Attention)
		}
	}
}

func TestTheBarStopsWhenJobsLoseTheirLastGPU(t *testing.T) {
	type supply = attention.Supply
	waiting, later := fleet{}.jobQueuedAt(viewTime-60_000), fleet{}.jobQueuedAt(viewTime)
	dead := later.rent(operations.Rented{Name: first, Stage: operations.StageRunning, Joined: 1, Ready: 1}).node(first, "dead", "silent")
	replacement := operations.Rented{Name: second, Stage: operations.StageRunning, Replaces: first}
	refused := dead
	refused.view.Attention = []status.Problem{condition.RentingPaused.New(condition.Args{})}
	for name, c := range map[string]struct {
		fleet  fleet
		supply supply
		want   *condition.Kind
	}{
		"with room":                {dead, supply{}, condition.RentalNotResponding},
		"at the maximum":           {dead, supply{AtLimit: true}, condition.RentalNotResponding},
		"beside an old machine":    {dead.node("attic", "dead", "silent"), supply{}, condition.RentalNotResponding},
		"renting fails":            {refused, supply{}, condition.RentingPaused},
		"budget spent":             {dead, supply{BudgetSpent: true}, condition.BudgetExhausted},
		"replacement ordered":      {dead.rent(replacement), supply{Arriving: true}, condition.ReplacementStarting},
		"replacement setting up":   {dead.rent(replacement).node(second, "alive", "being set up"), supply{}, condition.ReplacementStarting},
		"replacement ready":        {dead.rent(replacement).node(second, "alive", "running"), supply{}, nil},
		"deleted, then replaced":   {later.rent(replacement), supply{Arriving: true}, condition.ReplacementStarting},
		"ComfyUI keeps crashing":   {later.rent(dead.rentals[0]).node(first, "alive", "crash loop"), supply{}, condition.ComfyUICrashing},
		"reclaimed":                {waiting, supply{LostAt: viewTime - 1}, condition.LastGPULost},
		"reclaimed before the job": {later, supply{LostAt: viewTime - 1}, nil},
		"her own machine":          {waiting.node("a", "dead", "silent"), supply{}, condition.GPUMachineOffline},
		"it died before the job":   {later.node("a", "dead", "silent"), supply{}, nil},
	} {
		v := c.fleet.resolve(c.supply)
		stop := v.Head.Stopped
		if (stop == nil) != (c.want == nil) || stop != nil && (stop.Code != c.want.Code || v.Head.Standby != "") {
			t.Errorf("%s: the bar shows %+v %q", name, stop, v.Head.Standby)
		}
		notified := slices.ContainsFunc(slices.Concat(v.Attention, v.Unlisted), func(p status.Problem) bool { return p.Cause == status.NoGPU })
		if notified != (c.want != nil) {
			t.Errorf("%s: notified is %t", name, notified)
		}
	}
}

func TestAReplicaHasOneRowFromTheMomentItJoins(t *testing.T) {
	facts := attention.Facts{Rentals: []operations.Rented{{Name: first, Container: true, Stage: operations.StageRunning}}}
	for _, state := range []string{"silent", "alive"} {
		rows := attention.Machines(facts, status.View{Nodes: []status.Node{{ID: "n", Name: operations.ReplicaPrefix + "a", State: state}}})
		if len(rows) != 1 || rows[0].Rental == nil || rows[0].Node != "n" {
			t.Errorf("a replica that is %s has the rows %+v", state, rows)
		}
	}
}

func TestRestartingAgainIsNotShownAsProgress(t *testing.T) {
	for _, phase := range []comfyui.Phase{comfyui.Booting, comfyui.Importing, comfyui.Again, comfyui.Looping} {
		f := fleet{}.node(first, "alive", string(phase)).rent(operations.Rented{Name: first, Stage: operations.StageRunning, Joined: 1, Ready: 1}).jobQueuedAt(1)
		f.view.Attention = []status.Problem{condition.RentalNotResponding.New(condition.Args{Node: first, Name: first})}
		v := f.resolve(attention.Supply{AtLimit: true})
		if row := v.Machines[0]; row.State != status.MachineNotWorking || !row.Rental.Replaceable || v.Head.Stopped.Code != condition.RentalNotResponding.Code {
			t.Errorf("%s: the row is %+v, and the bar shows %+v", phase, row, v.Head.Stopped)
		}

		f.view.Attention = nil // The leader's verdict can arrive after the replacement's row.
		v = f.rent(operations.Rented{Name: second, Stage: operations.StageRunning, Requested: 2, Replaces: first}).resolve(attention.Supply{Arriving: true})
		if row := v.Machines[0]; row.State != status.MachineNotWorking || row.Rental.Replaceable || v.Head.Stopped.Node != second {
			t.Errorf("%s, replaced: the row is %+v, and the bar shows %+v", phase, row, v.Head.Stopped)
		}
	}
}

func TestFailingSetupIsNotShownAsStandingBy(t *testing.T) {
	f := fleet{}.node(first, "alive", reports.WorkerSetUp).rent(operations.Rented{Name: first, Stage: operations.StageRunning, Joined: 1}).jobQueuedAt(1)
	f.view.Attention = []status.Problem{condition.SetupFailed.New(condition.Args{Node: first})}
	if head := f.resolve(attention.Supply{}).Head; head.Stopped == nil || head.Stopped.Code != condition.SetupFailed.Code {
		t.Errorf("the bar shows %+v %q", head.Stopped, head.Standby)
	}
}

func TestRentalIsNotFaultyBeforeItsFirstReport(t *testing.T) {
	v := fleet{}.node(first, reports.StateSilent).rent(operations.Rented{Name: first, Stage: operations.StageRunning}).resolve(attention.Supply{Arriving: true})
	if row := v.Machines[0]; row.State != status.MachineOrdered || row.Rental.Replaceable {
		t.Errorf("got %+v", row)
	}
}

func TestAStoppedMachineIsNotCalledUnresponsive(t *testing.T) {
	v := fleet{}.node("a", "left", "silent").view
	v.Head.Leader = "server"
	v.Machines = attention.Machines(attention.Facts{}, v)
	if stop, _ := attention.Stopped(v, attention.Supply{}); stop == nil || stop.Code != condition.NoGPU.Code {
		t.Errorf("the bar shows %+v", stop)
	}
}
