package attention_test

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestRentingThatGoesToPlanRaisesNoAlarm(t *testing.T) {
	for _, gpu := range []string{"being set up", "booting", "waiting for ComfyUI", "idle, automatic renting", "silent, automatic renting"} {
		v := workshopWith(gpu)
		v.Head.Renting, v.Nodes[0].State = true, v.Workers[0].State
		v.Attention = attention.List(attention.Facts{}, v)
		attention.AddStop(&v, attention.Supply{OnDemand: true}, func(string) bool { return true })
		if v.Head.Stopped != nil || len(v.Attention)+len(v.Unlisted) > 0 {
			t.Errorf("%s: %+v %+v", gpu, v.Head.Stopped, v.Attention)
		}
	}
}

func TestReleasedAlertsStillSeeThatNoGPUWorks(t *testing.T) {
	v := workshopWith("crash loop")
	attention.AddStop(&v, attention.Supply{}, nil)
	if len(v.Attention) != 1 || len(v.Unlisted) != 1 || v.Unlisted[0].Cause != status.NoGPU {
		t.Errorf("got %+v and %+v", v.Attention, v.Unlisted)
	}
}

func TestAWorkshopWithOnlyItsInstructorIsNotReady(t *testing.T) {
	v := workshopWith("idle")
	v.People = []status.Person{{Name: "admin", Instructor: true}}
	attention.AddStop(&v, attention.Supply{}, nil)
	if !slices.ContainsFunc(v.Readiness, condition.EmptyClass.Is) {
		t.Errorf("got %+v", v.Readiness)
	}
}

func TestAMissingGPUIsTheNextStepUntilOneIsNeeded(t *testing.T) {
	for _, c := range []struct {
		unplanned, want bool
		waiting         int
	}{{unplanned: true, want: true}, {unplanned: true, waiting: 1}, {}} {
		v := workshopWith()
		v.Counts.Waiting = c.waiting
		attention.AddStop(&v, attention.Supply{Unplanned: c.unplanned}, nil)
		counted := slices.Concat(v.Attention, v.Unlisted)
		if v.Head.Stopped.NextStep != c.want || (len(v.Attention) == 0) != c.want || len(counted) != 1 || counted[0].Cause != status.NoGPU {
			t.Errorf("%+v: got %+v and %+v", c, v.Head.Stopped, counted)
		}
	}
}

func TestOvernightRendersWithoutANightNeedAttention(t *testing.T) {
	for name, c := range map[string]struct {
		waiting    int
		until      int64
		afterClass bool
		cause      string
	}{
		"no night":             {3, 0, false, "overnight-unscheduled"},
		"the night is over":    {3, 99, false, "overnight-unscheduled"},
		"class has ended":      {3, 0, true, "overnight-unscheduled#class-ended"},
		"a night is scheduled": {3, 101, true, ""},
		"nothing is waiting":   {0, 0, true, ""},
	} {
		v := workshopWith("idle")
		v.Now, v.Classroom.Dailies = 100, status.Dailies{Waiting: c.waiting, Night: status.Night{Until: c.until}}
		attention.AddStop(&v, attention.Supply{AfterClass: c.afterClass}, nil)
		var got status.Problem
		if i := slices.IndexFunc(v.Attention, condition.OvernightUnscheduled.Is); i >= 0 {
			got = v.Attention[i]
		}
		if got.Cause != c.cause || c.cause != "" && got.Summary != "No night is scheduled for 3 overnight renders." {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestJobsThatWaitForMoneyAfterClassHaveOneReason(t *testing.T) {
	v := workshopWith()
	v.Head.Renting, v.Counts.Waiting = true, 2
	v.Attention = []status.Problem{condition.PracticeWaiting.New(condition.Args{Value: "the budget is reserved", Label: "raise the budget"})}
	attention.AddStop(&v, attention.Supply{OnDemand: true, AfterClass: true}, nil)
	rows := slices.Concat(v.Attention, v.Readiness)
	if slices.ContainsFunc(rows, condition.BetweenClasses.Is) || v.Head.Stopped.Code != condition.PracticeWaiting.Code {
		t.Errorf("stopped by %+v, with the rows %+v", v.Head.Stopped, rows)
	}
}
