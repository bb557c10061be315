package rentcheck_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/day"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/rentcheck"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

const (
	h100 = "1H100.80S.30V"
	h200 = "1H200.141S.44V"
)

var onlyOneOffer = operations.RentingSettings{Types: []string{h200}, Location: "FIN-01"}

var goodGPU = operations.GPUCheck{State: operations.GPUCheckPassed, Device: "NVIDIA H200 (sm_90)"}

// workshop runs the real tables, capacity controller and Verda client against the mock, in virtual
// time. The machine and its jobs are simulated.
type workshop struct {
	t       *testing.T
	tables  *state.Machine
	index   uint64
	mock    *verdamock.Mock
	renting *capacity.Controller
	checker *rentcheck.Checker

	neverJoins bool
	host       world.Host
	gpuChecks  []operations.GPUCheck
	jobErr     error
	render     operations.Result // "" = it never ends
	cancelled  bool              // the machine's jobs were cancelled before it was released
}

func inWorkshop(t *testing.T, name string, test func(*workshop)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &workshop{t: t, tables: state.New(slog.New(slog.DiscardHandler)), mock: verdamock.New(verdamock.Config{}), gpuChecks: []operations.GPUCheck{goodGPU}}
			w.must(cluster.Commit(t.Context(), w, &state.SetLevel{Level: state.Level}))
			w.changeLeader()
			w.turnOn(operations.RentingSettings{Types: []string{h200, h100}})
			test(w)
		})
	})
}

func (w *workshop) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workshop) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	raw, err := state.Encode(cmds[0], "", cluster.Actor(ctx))
	if err != nil {
		return cluster.Outcome{}, err
	}
	w.index++
	body, err := state.DecodeAnswer(w.tables.Apply(w.index, world.Now(), [][]byte{raw})[0])
	return cluster.Outcome{Index: w.index, Body: body}, err
}

// idleHost is a server with no queued jobs and no installations in progress.
type idleHost struct{}

func (idleHost) Runnable() []jobs.ID             { return nil }
func (idleHost) Forecast() *policy.Forecast      { return nil }
func (idleHost) SettingUp(string) bool           { return false }
func (idleHost) TailnetProblem() error           { return nil }
func (idleHost) Show(*status.Plan, status.Order) {}

func (idleHost) Invite(context.Context, capacity.Invitation) (string, error) {
	return "#!/bin/bash\n", nil
}

type testJob struct{ *workshop }

func (w testJob) Advance(context.Context, orders.Named) (string, error) {
	return status.TestJobFinished, w.jobErr
}

func (w *workshop) Advance(_ context.Context, run *operations.Run, _, _ string) (string, error) {
	run.Template, run.Result = "video", w.render
	return "about the render", nil
}

func (w *workshop) CancelJobs(context.Context, string) error {
	w.cancelled = w.cancelled || w.rental().Stage.Active()
	return nil
}

// changeLeader discards everything that is not stored.
func (w *workshop) changeLeader() {
	view := &world.World{Machine: w.tables, Propose: w, Machines: w.machines}
	w.renting = &capacity.Controller{
		World: view, Host: idleHost{},
		Verda:   &verda.Client{URL: verdamock.URL, ID: verdamock.ClientID, Secret: verdamock.ClientSecret, HTTP: &http.Client{Transport: w.mock}},
		Release: func(context.Context, cluster.NodeID) error { return nil },
	}
	w.renting.Money = &day.Money{World: view, Capacity: w.renting}
	w.checker = &rentcheck.Checker{
		World: view, Renting: w.renting, Rehearsals: rehearsals(view), Setup: idleHost{}, TestJob: testJob{w}, Renderer: w,
	}
}

func (w *workshop) rental() operations.Rented {
	renting := w.tables.Operations().Renting
	row, _ := renting.Machine(renting.Check.Machine)
	return row
}

// machines has the rented machine from its boot until its release.
func (w *workshop) machines() []world.Machine {
	live := w.mock.Live()
	if w.neverJoins || len(live) == 0 || live[0].Status != "running" || !w.rental().Stage.Active() {
		return nil
	}
	name := live[0].Hostname
	return []world.Machine{{
		Node: state.Node{Member: cluster.Member{ID: "gpu", Name: name}}, Here: true, Seen: world.Now(), Host: w.host,
		Workers: []status.Worker{{ID: cluster.WorkerID(name + "/0"), State: "idle"}}, Report: operations.Report{GPUChecks: w.gpuChecks},
	}}
}

func (w *workshop) turnOn(s operations.RentingSettings) {
	s.MaxMachines = 1
	_, err := orders.Run(w.t.Context(), w.renting.Verbs(), status.Order{Verb: "renting/on", Renting: &s, Amount: "50 EUR"})
	w.must(err)
}

func (w *workshop) tryStart(id string, o status.Order) (string, error) {
	o.Verb = status.VerbStartCheck
	return orders.Run(capacity.WithOrderID(w.t.Context(), id), w.checker.Verbs(), o)
}

func (w *workshop) start(id string, o status.Order) {
	w.t.Helper()
	_, err := w.tryStart(id, o)
	w.must(err)
}

func (w *workshop) report() status.RentCheck {
	var p status.Plan
	w.checker.Show(&p, status.Order{})
	return *p.RentCheck
}

func (w *workshop) round() {
	time.Sleep(time.Second)
	w.mock.Advance()
	w.must(w.checker.Round(w.t.Context()))
	if err := w.renting.Round(w.t.Context()); cluster.CodeOf(err) != cluster.NotFound { // the simulated machine can't be drained
		w.must(err)
	}
}

// runUntil runs rounds until a step is running or, for "", the check is over.
func (w *workshop) runUntil(want operations.RentCheckStep) status.RentCheck {
	w.t.Helper()
	for range 2 * 3600 {
		if step, _ := w.tables.Operations().Renting.Check.Current(); step == want {
			return w.report()
		}
		w.round()
	}
	w.t.Fatalf("the check did not reach %q: %+v", want, w.report())
	return status.RentCheck{}
}

// finish checks the report's result and text, and that only one machine was rented and nothing is left.
func (w *workshop) finish(want status.CheckResult, texts ...string) status.RentCheck {
	w.t.Helper()
	r := w.runUntil("")
	if r.Result != want {
		w.t.Errorf("got %+v, want the result %q", r, want)
	}
	for _, text := range texts {
		if !strings.Contains(fmt.Sprintf("%+v", r), text) {
			w.t.Errorf("the report lacks %q: %+v", text, r)
		}
	}
	if left := w.mock.Leftovers(); len(left) > 0 || len(w.mock.Instances()) > 1 {
		w.t.Errorf("%d instances were rented, and %q is left", len(w.mock.Instances()), left)
	}
	return r
}

func TestCheckRentsTheTypeThatAClassWouldGet(t *testing.T) {
	for name, c := range map[string]struct {
		soldOut, named, want string
		spot                 bool
	}{
		"the first, not the cheapest": {want: h200},
		"the fallback":                {soldOut: h200, want: h100},
		"spot stock":                  {soldOut: h200, spot: true, want: h100},
		"a named type":                {named: "1l40s.20v", want: "1L40S.20V"},
	} {
		inWorkshop(t, name, func(w *workshop) {
			w.turnOn(operations.RentingSettings{Types: []string{h200, h100}, Spot: c.spot})
			if c.soldOut != "" {
				w.mock.SetStock(c.soldOut, "", c.spot, false)
			}
			p, err := w.checker.Estimate(w.t.Context(), orders.Check{Offer: orders.Offer{Type: c.named}})
			w.must(err)
			e := p.CheckEstimate
			if e.Type != c.want || e.Basic.Cost["EUR"] != e.Price.Hour/4 || e.WithRender.LimitMinutes != 85 || len(w.mock.Instances()) > 0 {
				w.t.Errorf("got the estimate %+v and %d instances", e, len(w.mock.Instances()))
			}
			w.start("a", status.Order{Name: c.named})
			r := w.finish(status.CheckPassed, goodGPU.Device)
			if in := w.mock.Instances()[0]; in.Type != c.want || in.Spot != c.spot || r.Cost["EUR"] != e.Price.Of(time.Duration(r.Millis)*time.Millisecond) {
				w.t.Errorf("rented %+v for %v", in, r.Cost)
			}
		})
	}
}

func TestCheckReportsEachOutcomeAndDeletesTheMachine(t *testing.T) {
	badGPU := operations.GPUCheck{State: operations.GPUCheckFailed, Cause: "CUDA did not start.", Fix: "Use another image.", Lines: []string{"Error 304"}}
	slowGPU := operations.GPUCheck{State: operations.GPUCheckPassed, Warning: "Triton failed."}
	for name, c := range map[string]struct {
		arrange func(*workshop)
		want    status.CheckResult
		texts   []string
		minutes int64 // at most
	}{
		"rendered":         {func(*workshop) {}, status.CheckPassed, []string{"Template:video"}, 5},
		"warning":          {func(w *workshop) { w.gpuChecks = []operations.GPUCheck{goodGPU, slowGPU} }, status.CheckPassed, []string{"Triton failed."}, 5},
		"no GPU check":     {func(w *workshop) { w.gpuChecks = nil }, status.CheckIncomplete, []string{"GPU was not checked"}, 5},
		"one bad GPU":      {func(w *workshop) { w.gpuChecks = []operations.GPUCheck{goodGPU, badGPU} }, status.CheckFailed, []string{"CUDA did not start.", "Log:Error 304"}, 5},
		"only a bad GPU":   {func(w *workshop) { w.gpuChecks = []operations.GPUCheck{badGPU} }, status.CheckFailed, []string{"CUDA did not start.", "Error 304", `step "Test the GPU"`}, 5},
		"pending GPU":      {func(w *workshop) { w.gpuChecks = []operations.GPUCheck{goodGPU, {State: operations.GPUCheckPending}} }, status.CheckFailed, []string{"time limit"}, 42},
		"never joins":      {func(w *workshop) { w.neverJoins = true }, status.CheckFailed, []string{"didn't join"}, 22},
		"failed boot":      {func(w *workshop) { w.mock.FailNextBoot("error") }, status.CheckFailed, []string{"Verda couldn't start it"}, 5},
		"refused order":    {func(w *workshop) { w.mock.Inject("POST /instances", verdamock.NoCapacity) }, status.CheckFailed, []string{"No machine was rented", "Cost:-"}, 1},
		"lost reply":       {func(w *workshop) { w.mock.Inject("POST /instances", verdamock.LostReply) }, status.CheckPassed, nil, 5},
		"failed job":       {func(w *workshop) { w.jobErr = errors.New("out of memory") }, status.CheckFailed, []string{"out of memory"}, 5},
		"refused template": {func(w *workshop) { w.render = operations.Refused }, status.CheckFailed, []string{"about the render"}, 5},
		"skipped template": {func(w *workshop) { w.render = operations.Skipped }, status.CheckIncomplete, []string{"template was not checked"}, 5},
		"endless render":   {func(w *workshop) { w.render = "" }, status.CheckFailed, []string{"time limit"}, 50},
	} {
		inWorkshop(t, name, func(w *workshop) {
			w.render = operations.Passed
			w.turnOn(onlyOneOffer)
			c.arrange(w)
			w.start("a", status.Order{Render: true})
			if r := w.finish(c.want, c.texts...); r.Millis > c.minutes*60_000 {
				w.t.Errorf("the check took %d virtual seconds", r.Millis/1000)
			}
		})
	}
}

func TestCheckEndsWithTheCauseOfItsMachinesRelease(t *testing.T) {
	inWorkshop(t, "gpu-check", func(w *workshop) {
		w.neverJoins = true
		w.turnOn(onlyOneOffer)
		w.start("a", status.Order{})
		w.runUntil(operations.CheckJoin)
		row := w.rental()
		row.Stage, row.Reason, row.Released, row.Failure, row.Log = operations.StageDraining, operations.ReleasedGPUCheck, world.Now(), "No kernel for sm_70.", "a\nb"
		w.must(cluster.Commit(w.t.Context(), w, &operations.PutRented{Rented: row}))
		for range 3 {
			w.round()
		}
		if r := w.report(); r.Steps[3].Step != operations.CheckGPU || r.Steps[3].Result != operations.Failed {
			w.t.Errorf("three rounds later, got %+v", r)
		}
		w.finish(status.CheckFailed, row.Failure, row.Log)

		w.turnOn(operations.RentingSettings{Types: []string{h200, h100}})
		w.start("b", status.Order{})
		if got := w.report().Type; got != h100 {
			w.t.Errorf("the next check rents %s, but a class would now get the fallback", got)
		}
	})
}

func TestCheckSurvivesANewLeaderAndCanBeCancelledAtEveryStep(t *testing.T) {
	for _, step := range (operations.RentCheck{Render: true}).Steps() {
		inWorkshop(t, "new leader at "+string(step), func(w *workshop) {
			w.render = operations.Passed
			w.start("a", status.Order{Render: true})
			w.runUntil(step)
			w.changeLeader()
			w.start("a", status.Order{Render: true}) // the order is repeated
			w.finish(status.CheckPassed)
		})
		if step == operations.CheckDelete {
			continue
		}
		inWorkshop(t, "cancelled at "+string(step), func(w *workshop) {
			w.start("a", status.Order{Render: true})
			w.runUntil(step)
			_, err := orders.Run(w.t.Context(), w.checker.Verbs(), status.Order{Verb: status.VerbCancelCheck})
			w.must(err)
			w.changeLeader()
			w.finish(status.CheckCancelled)
			if !w.cancelled {
				w.t.Error("the machine was released before its jobs were cancelled")
			}
		})
	}
}

func TestRefusedStartKeepsTheReport(t *testing.T) {
	inWorkshop(t, "refusals", func(w *workshop) {
		refuse := func(o status.Order, want string) {
			w.t.Helper()
			before := w.report()
			if _, err := w.tryStart(want, o); err == nil || !strings.Contains(err.Error(), want) || w.report().Machine != before.Machine || w.report().Result != before.Result {
				w.t.Errorf("got %v and %+v, want %q and the earlier report", err, w.report(), want)
			}
		}
		w.start("a", status.Order{})
		refuse(status.Order{}, "already running")
		w.finish(status.CheckPassed)
		refuse(status.Order{Name: "nothing"}, "not offered by Verda")
		refuse(status.Order{Until: 1}, "already passed")
		_, err := orders.Run(w.t.Context(), w.renting.Verbs(), status.Order{Verb: "renting/rent"})
		w.must(err)
		refuse(status.Order{}, "limit of 1")
		_, err = orders.Run(w.t.Context(), w.renting.Verbs(), status.Order{Verb: "renting/off"})
		w.must(err)
		refuse(status.Order{}, "renting is off")
	})
}

func TestCheckFailsIfDeletionCannotBeConfirmed(t *testing.T) {
	inWorkshop(t, "Verda is down", func(w *workshop) {
		w.start("a", status.Order{})
		w.runUntil(operations.CheckDelete)
		w.mock.SetFaults(verdamock.Faults{ServerError: 1})
		if r := w.runUntil(""); r.Result != status.CheckFailed || !strings.Contains(r.Words, "may still be charged") {
			w.t.Errorf("got %+v", r)
		}
	})
}

// listsVolume is an account in which the machine's OS volume outlives it.
type listsVolume struct {
	rentcheck.Renter
	name  string
	until time.Time
}

func (l listsVolume) Show(p *status.Plan, o status.Order) {
	l.Renter.Show(p, o)
	if time.Now().Before(l.until) {
		p.Renting.Account = append(p.Renting.Account, status.AccountItem{Kind: status.AccountVolume, Name: l.name + "-os"})
	}
}

func TestCheckWaitsUntilTheAccountListsNothing(t *testing.T) {
	for listedFor, want := range map[time.Duration]status.CheckResult{10 * time.Minute: status.CheckPassed, time.Hour: status.CheckFailed} {
		inWorkshop(t, listedFor.String(), func(w *workshop) {
			w.start("a", status.Order{})
			w.checker.Renting = listsVolume{w.renting, w.report().Machine, time.Now().Add(listedFor)}
			if r := w.finish(want); r.Millis < 10*60_000 || (want == status.CheckFailed) != strings.Contains(r.Steps[5].Detail, "Still listed at Verda: volume") {
				w.t.Errorf("got %+v", r)
			}
		})
	}
}

func TestAComfyUIThatCannotStartFailsItsInstallation(t *testing.T) {
	inWorkshop(t, "gpu-check", func(w *workshop) {
		w.neverJoins = true
		w.turnOn(onlyOneOffer)
		w.start("a", status.Order{})
		w.runUntil(operations.CheckJoin)
		row := w.rental()
		row.Stage, row.Reason, row.Released = operations.StageDraining, operations.ReleasedGPUCheck, world.Now()
		row.Failure = "ComfyUI keeps exiting while it starts (exit status 1)."
		w.must(cluster.Commit(w.t.Context(), w, &operations.PutRented{Rented: row}))
		w.finish(status.CheckFailed, row.Failure)
		if step := w.report().Steps[2]; step.Step != operations.CheckInstall || step.Result != operations.Failed {
			w.t.Errorf("got %+v", step)
		}
	})
}

func TestClassThatIsWarmingUpTakesOverTheMachine(t *testing.T) {
	for name, stop := range map[string]bool{"after a rehearsal": false, "unless she stops it": true} {
		inWorkshop(t, name, func(w *workshop) {
			w.start("a", status.Order{Render: true})
			w.runUntil(operations.CheckRender)
			w.must(cluster.Commit(w.t.Context(), w, &operations.SetTimetable{Timetable: operations.Timetable{Steps: []operations.Step{
				{ID: 1, At: world.Now(), Do: operations.WarmUp, N: 1}, {ID: 2, At: world.Now() + 3_600_000, Do: operations.End},
			}}}))
			if w.render = operations.Passed; stop {
				_, err := orders.Run(w.t.Context(), w.checker.Verbs(), status.Order{Verb: status.VerbCancelCheck})
				w.must(err)
			}
			report := w.runUntil("")
			for range 20 * 60 {
				w.round()
			}
			if kept := w.rental().Stage.Active(); kept == stop || strings.Contains(report.Words, "taken the machine over") != kept {
				w.t.Errorf("the machine is %s: %s", w.rental().Stage, report.Words)
			}
			if !stop && (len(w.mock.Instances()) != 1 || w.rental().KeepUntil != 0) {
				w.t.Errorf("%d machines were rented, and the first is %+v", len(w.mock.Instances()), w.rental())
			}
		})
	}
}
