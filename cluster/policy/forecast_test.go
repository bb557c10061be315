package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// ran is a job of a form that a worker has had, warm if it ran another before.
func ran(n int, w, form, model string, at, took int64) jobs.Job {
	return jobs.Job{
		ID: jobs.ID{User: "zoe", Prompt: fmt.Sprint("r", n)}, Seq: uint64(1000 + n), Order: int64(1000 + n), State: jobs.Done, EndNumber: int64(n),
		Worker: cluster.WorkerID(w), Form: form, Models: []string{model}, Started: at, GpuDone: at + took, Ended: at + took,
	}
}

func formed(form, model string) func(*jobs.Job) {
	return func(j *jobs.Job) { j.Form, j.Models, j.Created = form, []string{model}, now-1000 }
}

func TestForecastSaysWhenWhereAndWhy(t *testing.T) {
	past := []jobs.Job{
		ran(1, "a", "F", "flux", 1, 35_000), ran(2, "a", "F", "flux", 100_000, 10_000), ran(3, "a", "L", "ltx", 200_000, 65_000),
		ran(4, "a", "L", "ltx", 300_000, 40_000), ran(5, "a", "F", "flux", 400_000, 35_000),
	}
	runs := jobs.Job{ID: jobs.ID{User: "bob", Prompt: "now"}, Seq: 5, Order: 5, State: jobs.Running, Worker: "a", Epoch: 1, Form: "F", Models: []string{"flux"}, Created: now - 9000, Started: now - 4000}
	rows := append(past, runs, with(waitingOf("ann", 6), formed("F", "flux")), with(waitingOf("ann", 7), formed("L", "ltx")), with(waitingOf("ann", 8, "Missing"), formed("F", "flux")))
	tab := queue(rows...)
	f := policy.Look(policy.View{Jobs: tab, Mode: policy.FIFO, Now: now, Busy: []jobs.Claim{worker("a", "KSampler")}, Names: map[cluster.WorkerID]string{"a": "GPU 1"}})
	var got []string
	for _, w := range f.Told {
		got = append(got, fmt.Sprintf("%s #%d in %d load %d run %d: %s", w.Job.Prompt, w.Position, (w.Start-now)/1000, w.Load/1000, w.Run/1000, w.Reason))
	}
	want := []string{
		"p6 #1 in 6 load 0 run 10: Next on GPU 1. Starts in about 6 s.",
		"p7 #2 in 16 load 25 run 40: 1 job ahead. Starts in about 16 s. GPU 1 will then need to load ltx (about 25 s).",
		fmt.Sprintf("p8 #3 in %d load 0 run 10: waiting for a GPU that has the node Missing", -now/1000),
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("forecast:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if want := []policy.End{{Job: runs.ID, At: now + 6000}}; !slices.Equal(f.Ends, want) {
		t.Errorf("what runs ends as %+v, want %+v", f.Ends, want)
	}
	if late := policy.Look(policy.View{Jobs: tab, Mode: policy.FIFO, Now: now + 60_000, Busy: []jobs.Claim{worker("a", "KSampler")}}); len(late.Ends) > 0 {
		t.Errorf("a job that should be done by now still ends as %+v", late.Ends)
	} else if in := late.Told[0].Start - now - 60_000; in != 54_000 {
		t.Errorf("behind a job that is 54 s late the next one begins in %d ms", in)
	}
}

func TestAssignedJobIsAboutToStartOnlyOnAnIdleGPU(t *testing.T) {
	past := []jobs.Job{ran(1, "a", "F", "flux", 1, 35_000), ran(2, "a", "F", "flux", 100_000, 10_000)}
	running := jobs.Job{ID: jobs.ID{User: "bob", Prompt: "now"}, Seq: 5, Order: 5, State: jobs.Running, Worker: "a", Epoch: 1, Form: "F", Models: []string{"flux"}, Created: now - 9000, Started: now - 1000}
	assigned := with(waitingOf("ann", 6), formed("F", "flux"))
	assigned.State, assigned.Worker, assigned.Epoch = jobs.Assigned, "a", 1
	for want, open := range map[string][]jobs.Job{
		"Next on GPU 1. About to start.":  {assigned},
		"Next on GPU 1. Starts in about ": {running, assigned},
	} {
		f := policy.Look(policy.View{Jobs: queue(slices.Concat(past, open)...), Mode: policy.FIFO, Now: now, Busy: []jobs.Claim{worker("a")}, Names: map[cluster.WorkerID]string{"a": "GPU 1"}})
		if got := f.Turns()[assigned.ID].Reason; !strings.HasPrefix(got, want) {
			t.Errorf("reason = %q, want prefix %q", got, want)
		}
	}
}

func TestWhatHoldsAJobUpIsSaid(t *testing.T) {
	all := []jobs.Claim{worker("a")}
	for _, tt := range []struct {
		view policy.View
		want string
	}{
		{policy.View{Idle: all, Paused: policy.Pause{All: true}}, "the queue is paused"},
		{policy.View{Idle: all, Paused: policy.Pause{Users: map[cluster.User]bool{"user001": true}}}, "jobs are paused for this account"},
		{policy.View{Idle: all, Paused: policy.Pause{Workers: map[cluster.WorkerID]bool{"a": true}}}, "all GPUs are paused"},
		{
			policy.View{Idle: all, Class: policy.Class{Mode: policy.WindDown, Until: 42 * 60_000, TimeZone: cluster.TimeZoneNamed("Australia/Sydney")}},
			"On hold: this won't finish before class ends at 10:42.",
		},
		{policy.View{}, "No GPU is online. This job will start when one connects."},
	} {
		tt.view.Jobs, tt.view.Now = queue(waiting(1)), now
		f := policy.Look(tt.view)
		if len(f.Told) != 1 || f.Told[0].Reason != tt.want || f.Told[0].Start != 0 {
			t.Errorf("%+v, want %q", f.Told, tt.want)
		}
	}
}

func TestAJobThatNeedsARestartIsNotToldThatNoGPUIsOnline(t *testing.T) {
	reason := jobs.Because(jobs.WhyFreshStart)
	job := with(waiting(1), func(j *jobs.Job) { j.Reason = reason })
	if f := policy.Look(policy.View{Jobs: queue(job), Now: now}); len(f.Told) != 1 || f.Told[0].Reason != reason.Say() {
		t.Errorf("got %+v, want %q", f.Told, reason.Say())
	}
}

// Whatever is held up, and by what: everybody keeps the place that they will have when it
// goes on.
func TestPlacesDoNotChangeWhileSomethingIsHeldUp(t *testing.T) {
	var rows []jobs.Job
	for i := range 24 { // ann came first with many, as somebody always does
		u := cluster.User("ann")
		if i >= 12 {
			u = cluster.User(fmt.Sprint("user", i%4))
		}
		rows = append(rows, with(waitingOf(u, i), func(j *jobs.Job) { j.Created = now - 1000 }))
	}
	all := []jobs.Claim{worker("a"), worker("b")}
	order := func(change func(*policy.View)) (out []string) {
		v := policy.View{Jobs: queue(rows...), Now: now, Mode: policy.Fair, Busy: all}
		change(&v)
		for i, told := range policy.Look(v).Told {
			if told.Position != i+1 {
				t.Fatalf("the %dth has place %d", i+1, told.Position)
			}
			out = append(out, told.Job.Prompt)
		}
		return out
	}
	want := order(func(*policy.View) {})
	for name, hold := range map[string]func(*policy.View){
		"the queue is paused":      func(v *policy.View) { v.Paused.All = true },
		"a person is paused":       func(v *policy.View) { v.Paused.Users = map[cluster.User]bool{"user2": true} },
		"every GPU is paused":      func(v *policy.View) { v.Paused.Workers = map[cluster.WorkerID]bool{"a": true, "b": true} },
		"every GPU is drained":     func(v *policy.View) { v.Draining = map[cluster.NodeID]bool{"": true} },
		"no GPU is there":          func(v *policy.View) { v.Busy = nil },
		"hands off":                func(v *policy.View) { v.Class.Mode = policy.HandsOff },
		"a sprint of one job each": func(v *policy.View) { v.Class = policy.Class{Mode: policy.Sprint, N: 1} },
		"one job at work for each": func(v *policy.View) { v.Limits = func(cluster.User) policy.Limits { return policy.Limits{Running: 1} } },
	} {
		if got := order(hold); strings.Join(got, " ") != strings.Join(want, " ") {
			t.Errorf("%s:\n%v, want\n%v", name, got, want)
		}
	}
}

// TestWhatPassesAPauseIsToldOnce: a job has to pause, and the one behind it is
// given out now.
func TestWhatPassesAPauseIsToldOnce(t *testing.T) {
	rows := []jobs.Job{waiting(1), waiting(2), waiting(3)}
	rows[0].NotBefore = now + 5000
	f := policy.Look(policy.View{Jobs: queue(rows...), Now: now, Mode: policy.Fair, Idle: []jobs.Claim{{Worker: "a", Node: "n"}}})
	if len(f.Told) != len(rows) || len(f.Turns()) != len(rows) {
		t.Errorf("%d jobs were told of %d times: %+v", len(f.Turns()), len(f.Told), f.Told)
	}
}

// TestForecastFollowsPick: whatever waits is told of once, never with less than a
// second to wait, and what Pick would give out now begins now.
func TestForecastFollowsPick(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v, rows := drawView(t)
		for i := range rows[min(1, len(rows)):] { // whatever the instructor put after whatever
			if rapid.IntRange(0, 3).Draw(t, "placed") == 0 {
				rows[i+1].Behind = rows[rapid.IntRange(0, i).Draw(t, "after")].ID
			}
		}
		v.Jobs = jobs.Restore(jobs.Snapshot{Rows: rows})
		f := policy.Look(v)
		told := f.Turns()
		waits := 0
		for _, j := range rows {
			if j.State != jobs.Pending && j.State != jobs.Assigned {
				continue
			}
			waits++
			turn, ok := told[j.ID]
			if !ok || turn.Position < 1 || turn.Reason == "" || turn.Start != 0 && (turn.Start < v.Now+1000 || turn.Wait(v.Now) < 1000) {
				t.Fatalf("%s: %+v", j.ID, turn)
			}
		}
		if waits != len(f.Told) || len(told) != waits {
			t.Fatalf("%d jobs wait and %d were told of", waits, len(f.Told))
		}
		for _, a := range policy.Pick(v) {
			if turn := told[a.Lease.Job]; turn.Start > v.Now+1000 && len(rows) < 3 {
				t.Fatalf("%s is given out now and told %+v", a.Lease.Job, turn)
			}
		}
	})
}

func TestReasonsShowAQualifiedModelAsAPath(t *testing.T) {
	const model = "checkpoints//ltx.safetensors"
	tab := queue(
		ran(1, "a", "L", model, 1, 65_000), ran(2, "a", "L", model, 100_000, 40_000), ran(3, "a", "F", "flux", 200_000, 35_000),
		with(waitingOf("ann", 7), formed("L", model)),
	)
	without := worker("a", "KSampler")
	without.Models = map[string]bool{"flux": true}
	for want, gpu := range map[string]jobs.Claim{"need to load ": worker("a", "KSampler"), policy.LacksModel: without} {
		f := policy.Look(policy.View{Jobs: tab, Mode: policy.FIFO, Now: now, Busy: []jobs.Claim{gpu}, Listed: func(string) bool { return true }})
		if want += "checkpoints/ltx.safetensors ("; !strings.Contains(f.Told[0].Reason, want) {
			t.Errorf("the reason is %q, want it to contain %q", f.Told[0].Reason, want)
		}
	}
}

func TestForecastCountsANewWorkersFirstLoad(t *testing.T) {
	first := ran(1, "old", "F", "flux", 1, 307_000)
	first.Phases.Loading = 100_000
	later := []jobs.Job{
		first, ran(2, "old", "F", "flux", 400_000, 18_000), ran(3, "old", "L", "ltx", 500_000, 65_000), ran(4, "old", "L", "ltx", 600_000, 40_000),
	}
	running := jobs.Job{ID: jobs.ID{User: "bob", Prompt: "now"}, Seq: 5, Order: 5, State: jobs.Running, Worker: "new", Epoch: 1, Form: "L", Models: []string{"ltx"}, Started: now - 9000}
	for name, c := range map[string]struct {
		past []jobs.Job
		want string // each waiting job's start and load, in seconds
	}{
		"nothing is known":                {nil, "1+25 55+25 110+25"},
		"only the loading phase is known": {[]jobs.Job{first}, "1+100 130+25 185+25"},
		"later jobs show the whole load":  {later, "1+289 329+25 384+25"},
		"the first job is running":        {append(slices.Clone(later), running), "320+0 360+25 415+25"},
	} {
		tab := queue(slices.Concat(c.past, []jobs.Job{
			with(waitingOf("ann", 6), formed("L", "ltx")), with(waitingOf("ann", 7), formed("W", "wan")), with(waitingOf("ann", 8), formed("L", "ltx")),
		})...)
		var got []string
		for _, turn := range policy.Look(policy.View{Jobs: tab, Mode: policy.FIFO, Now: now, Busy: []jobs.Claim{worker("new")}}).Told {
			got = append(got, fmt.Sprintf("%d+%d", (turn.Start-now)/1000, turn.Load/1000))
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestEstimatesScaleWithTheSettings(t *testing.T) {
	var past []jobs.Job
	for i, took := range []int64{70_000, 20_000} {
		j := ran(i+1, "a", "draft", "ltx", int64(1+i*100_000), took)
		j.Recipe.Work, j.Phases = jobs.Work{Family: "ltx", Pixels: 100, Steps: 8}, jobs.Phases{TextEncoding: 5000, Sampling: took - 10_000, Decoding: 5000}
		past = append(past, j)
	}
	for work, want := range map[jobs.Work]int64{
		{Family: "ltx", Pixels: 400, Steps: 8}:  65_000,
		{Family: "ltx", Pixels: 100, Steps: 24}: 40_000,
		{Family: "ltx", Pixels: 50, Steps: 8}:   12_500,
		{Family: "wan", Pixels: 400, Steps: 8}:  0,
	} {
		first := with(waitingOf("ann", 6), formed("other", "ltx"))
		first.Recipe.Work = work
		tab := queue(append(past, first, with(waitingOf("ann", 7), formed("draft", "ltx")))...)
		if got := policy.Estimate(tab, "other", work); got != want {
			t.Errorf("%+v is estimated at %d ms, want %d", work, got, want)
		}
		told := policy.Look(policy.View{Jobs: tab, Mode: policy.FIFO, Now: now, Busy: []jobs.Claim{worker("a", "KSampler")}}).Told
		if got := told[1].Start - now; want > 0 && got != want {
			t.Errorf("%+v delays the next job by %d ms, want %d", work, got, want)
		}
	}
}

func TestCachedRunsDoNotChangeAnEstimate(t *testing.T) {
	work := jobs.Work{Family: "ltx", Pixels: 100, Steps: 8}
	for name, cache := range map[string]func(*jobs.Job){
		"all of it":           func(j *jobs.Job) { j.Cached, j.Phases = true, jobs.Phases{} },
		"its first stage":     func(j *jobs.Job) { j.Cached = true },
		"on an older machine": func(j *jobs.Job) { j.Phases = jobs.Phases{Saving: 18} },
	} {
		var past []jobs.Job
		for i, took := range []int64{9000, 1657, 18, 18, 18} {
			j := ran(i+1, "a", "klein", "ltx", int64(1+i*100_000), took)
			j.Recipe.Work, j.Phases = work, jobs.Phases{Sampling: took}
			if took == 18 {
				cache(&j)
			}
			past = append(past, j)
		}
		for _, form := range []string{"klein", "another form of its family"} {
			if got := policy.Estimate(queue(past...), form, work); got != 1657 {
				t.Errorf("%s: %s is estimated at %d ms, want 1657", name, form, got)
			}
		}
	}
}
