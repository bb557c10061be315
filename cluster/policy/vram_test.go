package policy_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

const vramNow = 1_000_000

var peaks = map[string]int64{"small": 6, "medium": 12, "wide": 16, "large": 20, "huge": 30}

// sharing returns the claim of worker a1, a2 or a3 on GPU a, and likewise for other letters.
func sharing(name string) jobs.Claim {
	c, gpu := worker(name), cluster.WorkerID(name[:1])
	c.Shared = &jobs.SharedGPU{Workers: []cluster.WorkerID{gpu + "1", gpu + "2", gpu + "3"}, Capacity: 24, Peaks: peaks}
	return c
}

func allSharing(names string) (claims []jobs.Claim) {
	for name := range strings.FieldsSeq(names) {
		claims = append(claims, sharing(name))
	}
	return claims
}

func shaped(n int, form string) jobs.Job {
	return with(waiting(n), func(j *jobs.Job) { j.Form = form })
}

// runningOn is a job that will end 20 s from now.
func runningOn(n int, form string, w cluster.WorkerID) jobs.Job {
	return with(shaped(n, form), func(j *jobs.Job) { j.State, j.Worker, j.Epoch, j.Started = jobs.Running, w, 1, vramNow-10_000 })
}

func TestJobsShareAGPUOnlyIfTheirPeaksFit(t *testing.T) {
	stored := with(runningOn(1, "large", "a1"), func(j *jobs.Job) { j.State, j.GpuDone = jobs.Storing, vramNow })
	later := with(runningOn(2, "small", "a1"), func(j *jobs.Job) { j.Started = vramNow })
	for _, c := range []struct {
		name             string
		rows             []jobs.Job
		idle, soon, want string
	}{
		{"as many as fit", []jobs.Job{shaped(1, "medium"), shaped(2, "medium"), shaped(3, "small")}, "a1 a2 a3", "", "p1>a1 p2>a2"},
		{"an unmeasured job runs alone", []jobs.Job{shaped(1, "new"), shaped(2, "small")}, "a1 a2", "", "p1>a1"},
		{"an unmeasured job waits for the whole GPU", []jobs.Job{runningOn(1, "small", "a1"), shaped(2, "new")}, "a2", "", ""},
		{"a job larger than the GPU runs alone", []jobs.Job{shaped(1, "huge"), shaped(2, "small")}, "a1 a2", "", "p1>a1"},
		{"a job that is being stored needs no memory", []jobs.Job{stored, shaped(2, "large")}, "a2", "", "p2>a2"},
		{"another GPU has room", []jobs.Job{runningOn(1, "large", "a1"), shaped(2, "medium")}, "a2 b1", "", "p2>b1"},
		{"a small job does not overtake", []jobs.Job{runningOn(1, "small", "a1"), shaped(2, "large"), shaped(3, "small")}, "a2 a3", "", ""},
		{"only the GPU that empties first is reserved", []jobs.Job{runningOn(1, "small", "b1"), later, shaped(3, "large"), shaped(4, "small")}, "b2 a2", "", "p4>a2"},
		{"the next job may follow on the same worker", []jobs.Job{runningOn(1, "large", "a1"), shaped(2, "large")}, "a2", "a1", "p2>a1"},
		{"nor does a small job overtake by being staged", []jobs.Job{runningOn(1, "small", "a1"), runningOn(2, "small", "a2"), shaped(3, "large"), shaped(4, "small")}, "a3", "a1", ""},
	} {
		v := policy.View{Jobs: queue(c.rows...), Now: vramNow, Idle: allSharing(c.idle), Soon: allSharing(c.soon)}
		if got := told(policy.Pick(v)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestNewestDescriptionOfAGPUCounts(t *testing.T) {
	busy := sharing("a1")
	busy.Shared.Peaks, busy.Shared.Updated = map[string]int64{"new": 5}, 1
	v := policy.View{Jobs: queue(runningOn(1, "new", "a1"), shaped(2, "new")), Now: vramNow, Idle: allSharing("a2"), Busy: []jobs.Claim{busy}}
	if got := told(policy.Pick(v)); got != "p2>a2" {
		t.Errorf("got %q", got)
	}
}

func TestAdmitRespectsGPUMemory(t *testing.T) {
	v := policy.View{Jobs: queue(runningOn(1, "medium", "a1")), Now: vramNow, Idle: allSharing("a2")}
	for form, want := range map[string]bool{"medium": true, "large": false, "new": false} {
		if _, got := policy.Admit(v, shaped(2, form)); got != want {
			t.Errorf("a %s job: admitted = %v", form, got)
		}
	}
	v.Jobs = queue(runningOn(1, "medium", "a1"), shaped(2, "large"))
	if _, got := policy.Admit(v, shaped(3, "small")); got {
		t.Error("a new job took the GPU that is reserved for a large one")
	}
}

func TestForecastExplainsAWaitForGPUMemory(t *testing.T) {
	for form, want := range map[string]string{
		"large": "Waiting for another job to free GPU memory. Starts in about 20 s.",
		"new":   "Waiting for a whole GPU, because this workflow's memory use hasn't been measured yet. Starts in about 20 s.",
	} {
		v := policy.View{Jobs: queue(runningOn(1, "medium", "a1"), shaped(2, form), shaped(3, "small")), Now: vramNow, Idle: allSharing("a2 a3"), Busy: allSharing("a1")}
		f := policy.Look(v)
		if len(f.Told) != 2 || f.Told[0].Reason != want || f.Told[1].Reason != "1 job ahead. Starts in about 50 s." {
			t.Errorf("%s: %+v", form, f.Told)
		}
		if got := policy.NextStart(v) - vramNow; got != 50_000 {
			t.Errorf("%s: a new job would start in %d ms", form, got)
		}
	}
}

func TestUrgentJobStopsAnotherForItsMemory(t *testing.T) {
	for form, want := range map[string]int{"small": 0, "large": 1} {
		urgent := with(shaped(2, form), func(j *jobs.Job) { j.Urgent, j.Order = true, -1 })
		v := policy.View{Jobs: queue(runningOn(1, "medium", "a1"), urgent), Now: vramNow, Idle: allSharing("a2"), Busy: allSharing("a1")}
		if got := policy.Victims(v, 0, nil); len(got) != want {
			t.Errorf("%d jobs are stopped for a %s one, want %d", len(got), form, want)
		}
	}
}

func TestUrgentJobEmptiesOneGPUOrStopsNothing(t *testing.T) {
	small := func(n int, w cluster.WorkerID) jobs.Job { // A higher n has less to lose.
		return with(runningOn(n, "small", w), func(j *jobs.Job) { j.Started += int64(n) })
	}
	overnight := func(j *jobs.Job) { j.Priority = jobs.Overnight }
	protected := with(small(1, "a1"), func(j *jobs.Job) { j.Preempted = true })
	for _, c := range []struct {
		name, form string
		rows       []jobs.Job
		want       string
	}{
		{"a job that cannot be stopped stays", "new", []jobs.Job{protected, small(2, "a2")}, ""},
		{"another GPU can be emptied", "new", []jobs.Job{protected, small(2, "b1"), small(3, "b2"), small(4, "a2")}, "b1 b2"},
		{"one GPU only", "new", []jobs.Job{small(1, "a1"), small(2, "b1"), small(3, "b2"), small(4, "a2")}, "a1 a2"},
		{"the fewest jobs", "new", []jobs.Job{small(1, "b1"), small(2, "a1"), small(3, "a2")}, "b1"},
		{"overnight renders do not count", "new", []jobs.Job{small(1, "b1"), with(small(2, "a1"), overnight), with(small(3, "a2"), overnight)}, "a1 a2"},
		{"it fits beside the job that stays", "wide", []jobs.Job{protected, small(2, "a2"), small(3, "a3")}, "a2 a3"},
	} {
		urgent := with(shaped(9, c.form), func(j *jobs.Job) { j.Urgent, j.Order = true, -1 })
		v := policy.View{Jobs: queue(append(c.rows, urgent)...), Now: vramNow}
		for _, j := range c.rows {
			v.Busy = append(v.Busy, sharing(string(j.Worker)))
		}
		var got []string
		for _, j := range policy.Victims(v, 0, nil) {
			got = append(got, string(j.Worker))
		}
		if slices.Sort(got); strings.Join(got, " ") != c.want {
			t.Errorf("%s: stopped %v, want %q", c.name, got, c.want)
		}
	}
}

func TestNoDecisionOverfillsOrStallsASharedGPU(t *testing.T) {
	forms := []string{"small", "small", "medium", "large", "huge", "new"}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var rows []jobs.Job
		for n := range 1 + random.IntN(12) {
			j := shaped(n+1, forms[random.IntN(len(forms))])
			j.ID.User, j.Models = cluster.User(fmt.Sprint("user", random.IntN(4))), []string{j.Form}
			rows = append(rows, j)
		}
		v := policy.View{Jobs: queue(rows...), Now: vramNow, Mode: []policy.Mode{policy.FIFO, policy.Fair}[seed%2], Idle: allSharing("a1 b1 a2 b2 a3 b3")}
		used := map[byte]int64{}
		for _, a := range policy.Pick(v) {
			j, _ := v.Jobs.Job(a.Lease.Job)
			peak, _ := sharing("a1").Shared.Peak(j.Form)
			used[a.Lease.Worker[0]] += peak
		}
		if used['a'] == 0 || used['a'] > 24 || used['b'] > 24 || len(rows) > 3 && used['b'] == 0 {
			t.Fatalf("seed %d: the GPUs got %v", seed, used)
		}
		for _, turn := range policy.Look(v).Told {
			if turn.Start == 0 {
				t.Fatalf("seed %d: %s has no start: %s", seed, turn.Job, turn.Reason)
			}
		}
	}
}
