package policy_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

func TestNextStartIsNeverInThePastOrUnderAPause(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v, _ := drawView(t)
		if at := policy.NextStart(v); at != 0 && (at < v.Now || v.Paused.All) {
			t.Fatalf("the estimate is %d at %d, paused: %t", at, v.Now, v.Paused.All)
		}
	})
}

func TestNextStartWhenTheSchedulerWillStopTheRunningJob(t *testing.T) {
	const minute = 60_000
	running := func(p jobs.Priority) jobs.Job {
		return jobs.Job{ID: jobs.ID{User: "bob", Prompt: "long"}, Seq: 5, Order: 5, State: jobs.Running, Worker: "a", Epoch: 1, Form: "long", Priority: p, Started: now - minute}
	}
	short := with(running(jobs.Normal), func(j *jobs.Job) { j.ID.Prompt, j.Seq, j.Order, j.Form, j.Worker = "short", 6, 6, "short", "paused" })
	for name, tt := range map[string]struct {
		running []jobs.Job
		class   policy.Class
		want    int64
	}{
		"an idle GPU":                {nil, policy.Class{}, now},
		"a regular job":              {[]jobs.Job{running(jobs.Normal)}, policy.Class{}, now + 59*minute},
		"an overnight render yields": {[]jobs.Job{running(jobs.Overnight)}, policy.Class{}, now},
		"a wind-down stops the job":  {[]jobs.Job{running(jobs.Normal), short}, policy.Class{Mode: policy.WindDown, Until: now + 30*minute}, now + 20*minute},
	} {
		past := with(ran(1, "a", "long", "", 1, 60*minute), func(j *jobs.Job) { j.Models = nil })
		v := policy.View{Jobs: queue(append(tt.running, past)...), Now: now, Mode: policy.Fair, Class: tt.class, Busy: []jobs.Claim{worker("a")}}
		if got := policy.NextStart(v); got != tt.want {
			t.Errorf("%s: starts in %d ms, want %d", name, got-now, tt.want-now)
		}
	}
	if got := policy.NextStart(policy.View{Jobs: queue(), Now: now}); got != 0 {
		t.Errorf("without a GPU the estimate is %d", got)
	}
}
