package dashboard

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
)

// Who fails again and again is stuck. A job that went well ends that, one that was cancelled
// does not.
func TestFailuresInARowAreCounted(t *testing.T) {
	var rows []jobs.Job
	for u, ends := range map[cluster.User][]jobs.State{
		"ann": {jobs.Failed, jobs.Done, jobs.Failed, jobs.Cancelled, jobs.Failed, jobs.Cancelled},
		"bob": {jobs.Failed, jobs.Failed, jobs.Done},
		"eve": {jobs.Cancelled},
	} {
		for i, s := range ends {
			j := jobs.Job{ID: jobs.ID{User: u, Prompt: string(u) + string(rune('a'+i))}, Seq: uint64(len(rows) + 1), EndNumber: int64(i + 1), State: s, Ended: int64(i+1) * 1000}
			if s == jobs.Failed {
				j.Failure = &jobs.Failure{Type: "torch.OutOfMemoryError", Message: jobs.Because(jobs.WhySays, "verda", "no room")}
			}
			rows = append(rows, j)
		}
	}
	known := []people.Person{{Name: "ann", Title: "Ann Lee"}, {Name: "bob"}, {Name: "eve"}}
	got := grid(known, nil, nil, streaks(jobs.Restore(jobs.Snapshot{Rows: rows}), known))
	if a := got[0]; a.Failures != 2 || a.FailedAt != 5000 || a.Error == "" || a.Cure == "" || a.Title != "Ann Lee" {
		t.Errorf("ann, who failed twice: %+v", a)
	}
	for _, p := range got[1:] {
		if p.Failures != 0 || p.Error != "" || p.FailedAt != 0 || p.Title != string(p.Name) {
			t.Errorf("%s is said to fail: %+v", p.Name, p)
		}
	}
}

// GPUs stand in the order of their numbers, whatever their machines are called.
func TestGPUsAreCalledByTheirNumbers(t *testing.T) {
	workers := []status.Worker{{ID: "a/0"}, {ID: "a/1"}, {ID: "b/0"}, {ID: "new/0"}}
	called(workers, map[cluster.WorkerID]string{"b/0": "GPU 1", "a/0": "GPU 3", "a/1": "GPU 4"}, []reports.Lack{{Template: "rain", What: "x.safetensors", Worker: "a/0"}})
	want := []status.Worker{{ID: "b/0", Name: "GPU 1"}, {ID: "a/0", Name: "GPU 3", Lacks: []string{"rain: x.safetensors"}}, {ID: "a/1", Name: "GPU 4"}, {ID: "new/0", Name: "new/0"}}
	if d := cmp.Diff(want, workers); d != "" {
		t.Error(d)
	}
}

func TestAnyPageOrJobCountsAsSigningIn(t *testing.T) {
	job := jobs.Job{ID: jobs.ID{User: "api", Prompt: "a"}, Seq: 1, EndNumber: 1, State: jobs.Done, Ended: 3}
	known := []people.Person{{Name: "never"}, {Name: "desk", SignedIn: 1}, {Name: "comfyui", Visited: 2}, {Name: "api"}}
	for i, p := range grid(known, nil, nil, streaks(jobs.Restore(jobs.Snapshot{Rows: []jobs.Job{job}}), known)) {
		if p.Visited != int64(i) {
			t.Errorf("%s was first seen at %d, want %d", p.Name, p.Visited, i)
		}
	}
}

func TestKeyProblemsAreExplainedToTheInstructor(t *testing.T) {
	if got := Row(&jobs.Job{State: jobs.Held, Reason: jobs.Because(jobs.WhySignIn)}).Reason; !strings.Contains(got, "its owner") {
		t.Errorf("a held job says %q", got)
	}
	rejected := &jobs.Failure{Type: "Exception", Message: jobs.Because(jobs.WhySays, "spare", "Unauthorized: Please login first to use this node.")}
	if got := Row(&jobs.Job{State: jobs.Failed, Failure: rejected}).Cure; !strings.Contains(got, "participant's API key") {
		t.Errorf("a rejected key has the advice %q", got)
	}
}

func TestFailedJobsHaveAdviceForTheInstructorButNotForGPUMachines(t *testing.T) {
	tooLarge := jobs.Because(jobs.WhyInputTooLarge, "clip.mov")
	for _, failure := range []jobs.Failure{
		{Type: "out_of_system_memory"},
		{Type: "model_permissions"},
		{Type: "gpu_disk_full"},
		{Type: "input_refused", Message: tooLarge},
		{Type: "input_refused", Message: jobs.Because(jobs.WhySays, "verda", tooLarge)},
	} {
		job := jobs.Job{ID: jobs.ID{User: "ann", Prompt: "a"}, Seq: 1, EndNumber: 1, State: jobs.Failed, Failure: &failure}
		last := streaks(jobs.Restore(jobs.Snapshot{Rows: []jobs.Job{job}}), []people.Person{{Name: "ann"}})
		v := status.View{Recent: []status.Job{Row(&job)}, People: grid([]people.Person{{Name: "ann"}}, nil, nil, last)}
		if advice := v.Recent[0].Advice; advice == "" || advice != v.People[0].Advice {
			t.Errorf("%+v: got %+v and %+v", failure, v.Recent, v.People)
		}
		if v = forGPUOnly(v); v.Recent[0].Advice+v.People[0].Advice != "" {
			t.Errorf("a GPU machine sees %+v and %+v", v.Recent, v.People)
		}
	}
}
