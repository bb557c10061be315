package attention_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestBarStopsOnlyIfNoWaitingJobCanRun(t *testing.T) {
	model := catalogue.ID{Folder: "vae", Name: "video.safetensors"}
	models := catalogue.Restore(catalogue.Snapshot{Models: []catalogue.Model{{ID: model}}})
	blocked := func(kinds ...policy.ObstacleKind) (all []policy.Told) {
		for _, kind := range kinds {
			all = append(all, policy.Told{Job: jobs.ID{User: "ann"}, Obstacle: policy.Obstacle{Kind: kind, Name: model.Name, Lasting: true}})
		}
		return all
	}
	licence := condition.ModelLicenceNeeded.Required
	for name, c := range map[string]struct {
		jobs    []policy.Told
		rows    []status.Problem
		standby status.Standby
		want    *condition.Kind
		silent  bool
	}{
		"the model has a row": {jobs: blocked(policy.ModelDenied), rows: []status.Problem{licence.New(condition.Args{Model: model.String()})}, want: licence},
		"the machine is gone": {jobs: blocked(policy.ModelDenied), standby: status.StandbyOnDemand, want: condition.JobsNeedModelAccess},
		"corrupt":             {jobs: blocked(policy.ModelUnusable), want: condition.JobsNeedModel},
		"mostly a node":       {jobs: blocked(policy.ModelFailed, policy.NeedsNode, policy.NeedsNode), want: condition.JobsNeedNode},
		"memory":              {jobs: blocked(policy.NeedsMemory), want: condition.JobsNeedMemory},
		"paid":                {jobs: blocked(policy.NeedsSafeComfyUI), want: condition.JobsNeedSafeComfyUI},
		"bucket":              {jobs: blocked(policy.InputUnreachable), want: condition.JobsNeedBucket},
		"a newer kind":        {jobs: blocked("unknown"), want: condition.JobsNeedOtherGPU},
		"GPU time":            {jobs: blocked(policy.GPUTimeSpent), want: condition.GPUTimeReached, silent: true},
		"paused":              {jobs: blocked(policy.OwnerPaused), rows: []status.Problem{condition.PersonPaused.New(condition.Args{User: "ann"})}, want: condition.PersonPaused, silent: true},
		"one can run":         {jobs: append(blocked(policy.ModelDenied), policy.Told{Turn: jobs.Turn{Start: 1}})},
		"downloading":         {jobs: []policy.Told{{Obstacle: policy.Obstacle{Kind: policy.ModelDownloading}}}},
		"a GPU is starting":   {jobs: blocked(policy.NeedsNode), standby: status.StandbyStarting},
		"empty":               {},
	} {
		v := status.View{Head: status.Head{NextStart: 1, Standby: c.standby}, Attention: c.rows, Counts: status.Counts{Waiting: len(c.jobs)}}
		attention.AddBlockedJobs(&v, &policy.Forecast{Told: c.jobs}, models)
		switch stop := v.Head.Stopped; {
		case (stop == nil) != (c.want == nil), (stop == nil) != (v.Head.NextStart == 1):
			t.Errorf("%s: the stop is %+v, and the next start %d", name, stop, v.Head.NextStart)
		case stop == nil:
		case stop.Code != c.want.Code || stop.Button.Action == "" || v.Head.Standby != "":
			t.Errorf("%s: got %+v", name, stop)
		case len(v.Attention) != 1 || !c.want.Is(v.Attention[0]) || (v.Attention[0].Cause == "") != c.silent:
			t.Errorf("%s: the rows are %+v", name, v.Attention)
		}
	}
}

func TestBarStopsIfEveryWaitingJobIsOnHold(t *testing.T) {
	held, models := status.Job{User: "ann", State: jobs.Held}, catalogue.Restore(catalogue.Snapshot{})
	v := status.View{Queue: []status.Job{held}}
	attention.AddBlockedJobs(&v, &policy.Forecast{}, models)
	stop := v.Head.Stopped
	if stop == nil || stop.Cause != status.StopPeopleHeld || stop.Code != condition.JobsOnHold.Code || stop.Button.Page != "queue" || len(v.Attention) != 1 {
		t.Errorf("the stop is %+v, and the rows are %+v", stop, v.Attention)
	}

	v = status.View{Queue: []status.Job{held, {User: "bob", State: jobs.Pending}}, Counts: status.Counts{Waiting: 1}}
	attention.AddBlockedJobs(&v, &policy.Forecast{Told: []policy.Told{{Turn: jobs.Turn{Start: 1}}}}, models)
	if v.Head.Stopped != nil || len(v.Attention) != 0 {
		t.Errorf("with a job that can run, the stop is %+v, and the rows are %+v", v.Head.Stopped, v.Attention)
	}
}
