package doctor

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// checkView completes a view as the dashboard does, and returns it with doctor's result.
func checkView(v status.View, supply attention.Supply) (status.View, status.Checkup) {
	v.Now, v.People = 1e9, append(v.People, status.Person{Name: "ann"})
	if v.Head.ReadOnly == "" {
		v.Head.Leader = "server"
	}
	v.Attention = append(v.Attention, attention.List(attention.Facts{}, v)...)
	attention.AddStop(&v, supply, nil)
	v.Attention = condition.Merge(v.Attention)
	w := ward{View: v}
	w.workers()
	w.isolation()
	w.attention()
	return v, sum(w.found, workshopReady, workshopNotReady)
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	source, err := os.ReadFile("../../ui/assets/js/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(source)
}

func TestEveryKindOfCondition(t *testing.T) {
	actions, pages, checklist := readPage(t, "views/fixes.js"), readPage(t, "pages.js"), readPage(t, "views/checklist.js")
	sentence := regexp.MustCompile(`^["A-Z].* .*\.$`)
	technical := regexp.MustCompile(`[{}%*\x60]\S|comfyume-agent|--[a-z]|[A-Z]+_[A-Z]+|\b(sudo|chmod|systemctl|leader|gateways?|voters?|tailnet|Raft|drain\w*|replicated)\b`)
	args := condition.Args{Node: "Studio", Worker: "Studio/0", User: "Ann", Template: "Rain", Model: "vae/Tint", Name: "Verda", Value: "Some value.", Detail: "something is wrong"}
	for _, kind := range condition.All() {
		t.Run(kind.Code, func(t *testing.T) {
			p := kind.New(args)
			for _, text := range []string{p.Summary, p.Advice} {
				if !sentence.MatchString(text) || technical.MatchString(text+" "+p.Short) {
					t.Errorf("%q, titled %q, is not a sentence for the instructor", text, p.Short)
				}
			}
			if strings.Contains(p.Cure, "%!") || strings.Contains(string(kind.Admin), "%s") != (kind.AdminArg != "") {
				t.Errorf("the administrator's advice has the wrong arguments: %s", p.Cure)
			}
			if (p.Button == status.Button{}) == (kind.NoButton == "") {
				t.Error("it needs either a button or a reason for having none")
			}
			for _, b := range []status.Button{p.Button, p.Alternative} {
				exists := strings.Contains(actions, `"`+b.Action+`":`) && (b.Page == "" || strings.Contains(pages, `key: "`+b.Page+`"`))
				if b != (status.Button{}) && (!exists || b.Label == "") {
					t.Errorf("the dashboard has no button %+v", b)
				}
			}
			for _, step := range kind.Steps {
				steps := condition.Checklist([]string{strings.ReplaceAll(step, "{name}", args.Name), "unrelated"}, []status.Problem{p})
				if steps[0].Done || *steps[0].Reason != p || !steps[1].Done || step != "{name}" && !strings.Contains(checklist, step) {
					t.Errorf("step %s: %+v", step, steps)
				}
			}

			// Without this problem, the workshop would rent a GPU for the next job.
			view, checkup := checkView(status.View{Head: status.Head{Renting: true}, Attention: []status.Problem{p}}, attention.Supply{OnDemand: true})
			stop := view.Head.Stopped
			if (stop != nil) != (kind.Blocks == status.BlocksRenting || kind == condition.Superseded) || stop != nil && stop.Condition != view.Attention[0].Condition {
				t.Errorf("the bar shows %+v", stop)
			}
			row := view.Attention[0]
			listed := slices.ContainsFunc(checkup.Findings, func(f status.Finding) bool { return f.Condition == row.Condition && f.Level == row.Level })
			if listed != (kind.Level != status.ToDo) || (checkup.Level == status.Fail) != (row.Level == status.Fail) {
				t.Errorf("the dashboard shows %+v, but doctor says %q\n%s", row, checkup.Words, lines(checkup.Findings))
			}
		})
	}
}

func TestTheBarAndDoctorNameTheSameCause(t *testing.T) {
	type supply = attention.Supply
	workshop := func(state, drainedBy string, head status.Head, problems ...*condition.Kind) status.View {
		v := status.View{Head: head, Nodes: []status.Node{{Name: "a", Drained: drainedBy}}}
		v.Workers = []status.Worker{{ID: "a/0", Node: "a", State: state, Ours: true, Isolation: status.IsolationLandlock}}
		for _, kind := range problems {
			v.Attention = append(v.Attention, kind.New(condition.Args{Node: "a"}))
		}
		return v
	}
	var normal status.Head
	for want, c := range map[*condition.Kind]struct {
		view   status.View
		supply supply
		level  status.Level
	}{
		condition.NoGPU:               {status.View{}, supply{}, status.Fail},
		condition.NoGPUYet:            {status.View{}, supply{Unplanned: true}, status.Fail},
		condition.BudgetExhausted:     {status.View{}, supply{BudgetSpent: true}, status.Fail},
		condition.ClassEnded:          {status.View{}, supply{OnDemand: true, AfterClass: true}, status.Fail},
		condition.BetweenClasses:      {status.View{Head: status.Head{Renting: true}}, supply{OnDemand: true, AfterClass: true}, status.Warn},
		condition.CourseEnded:         {workshop("idle", "", status.Head{Course: &status.Course{Ended: 1}}), supply{}, status.Fail},
		condition.ReadOnly:            {workshop("idle", "", status.Head{ReadOnly: "no leader"}, condition.CannotSave), supply{}, status.Fail},
		condition.QueuePaused:         {workshop("idle", "", status.Head{Paused: true, Pauses: []status.Pause{{Scope: "all"}}}), supply{}, status.Warn},
		condition.GPUPaused:           {workshop("idle", "", status.Head{Pauses: []status.Pause{{Scope: "worker/a/0"}}}), supply{}, status.Fail},
		condition.MachinePaused:       {workshop("idle", "admin", normal), supply{}, status.Fail},
		condition.StorageFull:         {workshop("idle", "", normal, condition.StorageFull), supply{FullDisk: "a"}, status.Fail},
		condition.QueueHeld:           {workshop("idle", "", normal, condition.StorageFull, condition.QueueHeld), supply{FullDisk: "a"}, status.Fail},
		condition.GPUMachineOffline:   {workshop("silent", "", normal), supply{}, status.Fail},
		condition.GPUMissing:          {workshop("unavailable", "", normal, condition.GPUMissing), supply{}, status.Fail},
		condition.KeyExposed:          {workshop("unavailable", "", normal, condition.KeyExposed), supply{}, status.Fail},
		condition.GPUOutOfService:     {workshop("takes no jobs", "", normal), supply{}, status.Fail},
		condition.GPUDiskFull:         {workshop("takes no jobs", "", normal, condition.DiskFull, condition.GPUDiskFull), supply{}, status.Fail},
		condition.VolumeStalled:       {workshop("takes no jobs", "", normal, condition.VolumeStalled), supply{}, status.Fail},
		condition.ComfyUICrashing:     {workshop("crash loop", "", normal), supply{}, status.Fail},
		condition.GPUCheckFailed:      {workshop("crash loop", "", normal, condition.GPUCheckFailed), supply{}, status.Fail},
		condition.ComfyUIStopped:      {workshop("stopped", "", normal), supply{}, status.Fail},
		condition.ComfyUIUnresponsive: {workshop("stopping", "", normal), supply{}, status.Fail},
		condition.SetupFailed:         {workshop("being set up", "", normal, condition.SetupFailed), supply{}, status.Fail},
	} {
		view, checkup := checkView(c.view, c.supply)
		faults := slices.DeleteFunc(checkup.Findings, func(f status.Finding) bool { return f.Level == status.OK })
		stop := view.Head.Stopped
		if stop == nil || stop.Code != want.Code || len(view.Attention) > 1 || len(faults) != 1 || faults[0].Condition != stop.Condition || checkup.Level != c.level {
			t.Errorf("%s: the bar shows %+v, and doctor says\n%s", want.Code, stop, lines(faults))
		}
	}
}

func TestAnOlderServersProblemIsKeptWhole(t *testing.T) {
	old := status.Problem{Level: status.Fail, What: "it broke", Cure: "Run comfyume-agent doctor. Then wait."}
	_, checkup := checkView(status.View{Attention: []status.Problem{old}}, attention.Supply{OnDemand: true})
	if want := (status.Finding{Check: "dashboard", Level: old.Level, What: old.What, Cure: old.Cure}); checkup.Findings[0] != want {
		t.Errorf("got %+v", checkup.Findings[0])
	}
}

func TestReadyNamesWhatWasNotChecked(t *testing.T) {
	view, _ := checkView(status.View{Head: status.Head{Renting: true}}, attention.Supply{OnDemand: true})
	view.Readiness = append(view.Readiness, condition.NoBackups.New(condition.Args{}))
	for source, want := range map[string]string{
		"added":   "Ready for class. Nothing is being backed up. Not checked: the GPUs (none is running) and “paid”.",
		"example": "Not ready for class",
	} {
		view.Templates = []status.Template{{Name: "film", Source: source, Proven: operations.Passed}, {Name: "paid", Proven: operations.Skipped}}
		w := ward{View: view}
		w.rehearsed()
		w.attention()
		if got := sum(w.found, workshopReady, workshopNotReady, w.notChecked...); !strings.HasPrefix(got.Words, want) || got.Level != status.Warn {
			t.Errorf("%s: got %s, %q", source, got.Level, got.Words)
		}
	}
}

func TestNotReadyTheEveningBeforeAClassThatWouldGetNoGPU(t *testing.T) {
	rehearsed := status.Finding{Check: condition.CheckRehearsal, Level: status.OK}
	for kind, ready := range map[*condition.Kind]bool{
		condition.BudgetPartlySpent: true, condition.BudgetBelowTimetable: false, condition.BudgetExhausted: false,
		condition.NoStockForClass: false, condition.VerdaBalanceLow: false, condition.RentingNoFunds: false,
		condition.DryRunNoLocation: false, condition.DryRunSmallDisk: false, condition.TemplateModelsMissing: false,
	} {
		v := status.View{Head: status.Head{Renting: true}, Attention: []status.Problem{kind.New(condition.Args{})}}
		_, c := checkView(v, attention.Supply{OnDemand: true, AfterClass: true})
		if c = With(c, rehearsed); strings.HasPrefix(c.Words, workshopReady) != ready || c.Level != kind.Level {
			t.Errorf("%s: got %s, %q", kind.Code, c.Level, c.Words)
		}
	}
}

func TestNotReadyUntilAGPUHasStarted(t *testing.T) {
	const starting = "No problems found so far. Not checked: the GPUs (none has finished starting)."
	for states, want := range map[string]string{"": starting, "being set up": starting, "being set up,idle": "Ready for class."} {
		view := status.View{Head: status.Head{Renting: true}}
		for state := range strings.FieldsFuncSeq(states, func(r rune) bool { return r == ',' }) {
			view.Workers = append(view.Workers, status.Worker{Node: state, State: state, Since: 1e9, Ours: true, Isolation: status.IsolationLandlock})
		}
		view, _ = checkView(view, attention.Supply{OnDemand: true, Arriving: true})
		view.Templates = []status.Template{{Name: "film", Source: "added", Proven: operations.Passed}}
		w := ward{View: view}
		w.rehearsed()
		w.attention()
		if got := sum(w.found, workshopReady, workshopNotReady, w.notChecked...); got.Words != want || With(got).Words != want {
			t.Errorf("with the GPUs %q: got %q, and %q in a terminal", states, got.Words, With(got).Words)
		}
	}
}

func TestAServerThatIsCatchingUpGetsNoAdviceAboutAccounts(t *testing.T) {
	returning, other := condition.Args{Node: "returning"}, condition.Args{Node: "other"}
	rows := condition.Merge([]status.Problem{condition.CannotSave.New(returning), condition.SignInUnavailable.New(returning), condition.SignInUnavailable.New(other)})
	if len(rows) != 2 || !strings.Contains(rows[0].Advice, "wait for it to catch up") || rows[1].Subject.Node != other.Node {
		t.Errorf("got %+v", rows)
	}
}
