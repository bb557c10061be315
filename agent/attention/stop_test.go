package attention_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// workshopWith returns a view with one machine for each GPU, given as "STATE" or "STATE, DRAINED BY".
func workshopWith(gpus ...string) status.View {
	v := status.View{Now: 1e9, Head: status.Head{Leader: "server"}}
	for i, gpu := range gpus {
		state, drainedBy, _ := strings.Cut(gpu, ", ")
		name := string(rune('a' + i))
		v.Nodes = append(v.Nodes, status.Node{Name: name, Drained: drainedBy})
		v.Workers = append(v.Workers, status.Worker{ID: "gpu/0", Node: name, State: state, Ours: true})
	}
	return v
}

func TestEveryReasonWhyNoJobCanStart(t *testing.T) {
	type supply = attention.Supply
	withHead := func(h status.Head) status.View { v := workshopWith("idle"); v.Head = h; return v }
	withProblem := func(kind *condition.Kind, gpus ...string) status.View {
		v := workshopWith(gpus...)
		v.Attention = []status.Problem{kind.New(condition.Args{Node: "a", Detail: "the details", Cure: "the problem's fix"})}
		return v
	}
	restarting := workshopWith("stopping")
	restarting.Workers[0].Since = restarting.Now - 5000
	for name, tc := range map[string]struct {
		view         status.View
		supply       supply
		want, advice string
	}{
		"all is well":                      {workshopWith("idle"), supply{}, "", ""},
		"an unpaid GPU outlasts a budget":  {workshopWith("idle, the budget", "running"), supply{BudgetSpent: true}, "", ""},
		"budget spent":                     {workshopWith("idle, the budget"), supply{BudgetSpent: true}, "budget-spent", "cost budget"},
		"budget spent, machines deleted":   {workshopWith(), supply{BudgetSpent: true, OnDemand: true}, "budget-spent", "cost budget"},
		"budget spent, free GPU paused":    {workshopWith("idle, admin"), supply{BudgetSpent: true}, "gpus-paused", "--undo a"},
		"disk full":                        {workshopWith("idle"), supply{FullDisk: "server"}, "disk-full", "Free up"},
		"no leader":                        {withHead(status.Head{}), supply{}, "no-leader", ""},
		"course ended":                     {withHead(status.Head{Leader: "s", Course: &status.Course{Ended: 1}}), supply{}, "course-ended", ""},
		"queue paused":                     {withHead(status.Head{Leader: "s", Paused: true}), supply{}, "queue-paused", "queue resume"},
		"GPU paused":                       {withHead(status.Head{Leader: "s", Pauses: []status.Pause{{Scope: "worker/gpu/0"}}}), supply{}, "gpus-paused", "resume worker/gpu/0"},
		"the easiest fix comes first":      {workshopWith("silent", "crash loop", "idle, admin"), supply{}, "gpus-paused", "--undo c"},
		"drained at the end of class":      {workshopWith("idle, the timetable"), supply{AfterClass: true}, "class-ended", "--undo a"},
		"nothing is rented after class":    {workshopWith(), supply{OnDemand: true, AfterClass: true}, "class-ended", "timetable"},
		"out of service":                   {workshopWith("takes no jobs"), supply{}, "out-of-service", "worker release"},
		"crashing":                         {workshopWith("crash loop"), supply{}, "gpu-failed", "worker log"},
		"crashing, and no more may be had": {workshopWith("crash loop"), supply{OnDemand: true, AtLimit: true}, "gpu-failed", "worker log"},
		"setup failed":                     {withProblem(condition.SetupFailed, "being set up"), supply{}, "gpu-failed", "the problem's fix"},
		"offline":                          {workshopWith("silent"), supply{}, "gpus-offline", "node invite"},
		"no GPU":                           {workshopWith(), supply{}, "no-gpu", "node invite"},
		"given back":                       {workshopWith("silent, admin"), supply{}, "no-gpu", "node invite"},
		"renting refused":                  {withProblem(condition.RentingFailing), supply{OnDemand: true}, "cannot-rent", "the problem's fix"},
		"renting paused":                   {withProblem(condition.RentingPaused), supply{OnDemand: true}, "cannot-rent", "the problem's fix"},
		"no type passes the dry run":       {withProblem(condition.DryRunFailed), supply{OnDemand: true}, "cannot-rent", "the problem's fix"},
		"only one type fails it":           {withProblem(condition.DryRunTypeFailed), supply{OnDemand: true}, "on-demand", ""},
		"a second machine refused":         {withProblem(condition.RentingFailing, "idle"), supply{OnDemand: true}, "", ""},
		"booting":                          {workshopWith("booting", "crash loop"), supply{}, "starting", ""},
		"restarting after a CUDA error":    {restarting, supply{}, "starting", ""},
		"a process that never exits":       {workshopWith("stopping"), supply{}, "gpu-failed", "worker log"},
		"rented, not joined":               {workshopWith(), supply{OnDemand: true, Arriving: true, AtLimit: true}, "starting", ""},
		"will be rented":                   {workshopWith("idle, automatic renting"), supply{OnDemand: true}, "on-demand", ""},
	} {
		stop, standby := attention.Stopped(tc.view, tc.supply)
		got, advice := string(standby), ""
		if stop != nil {
			got, advice = got+string(stop.Cause), stop.Cure
		}
		if got != tc.want || !strings.Contains(advice, tc.advice) {
			t.Errorf("%s: got %q with advice %q; want %q with %q", name, got, advice, tc.want, tc.advice)
		}
	}
}
