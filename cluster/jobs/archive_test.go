package jobs_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

func runJob(t *testing.T, tab *jobs.Table, u cluster.User, prompt string) {
	t.Helper()
	lease := jobs.Lease{Job: jobs.ID{User: u, Prompt: prompt}, Worker: "w", Epoch: 1}
	for i, c := range []cluster.Command{
		&jobs.Submit{ID: lease.Job, BodyHash: "h", Body: []byte("b"), Form: "f", Models: []string{"m"}}, &jobs.Assign{Lease: lease},
		&jobs.Started{Lease: lease, Price: jobs.Price{Hour: 1e6, Currency: "EUR"}}, &jobs.GpuDone{Lease: lease}, &jobs.Finish{Lease: lease, State: jobs.Done, History: ref("a")},
	} {
		mustApply(t, tab, c, int64(i+1)*1000)
	}
}

func TestUnarchivedJobsAreOnlyHistory(t *testing.T) {
	old, tab := jobs.New(), jobs.New()
	runJob(t, old, "ann", "p")
	invalid := []jobs.Job{{ID: jobs.ID{Prompt: "waiting"}, State: jobs.Pending, Body: []byte("b")}, {ID: jobs.ID{Prompt: "../x"}, State: jobs.Failed}}
	tab.Unarchive("ann2", append(old.Archive("ann"), invalid...))
	for _, tab := range []*jobs.Table{tab, jobs.Restore(tab.Snapshot())} {
		if got := tab.Archive("ann2"); !reflect.DeepEqual(got, old.Archive("ann")) || len(tab.History("ann")) > 0 {
			t.Errorf("history: %+v", got)
		}
		if tab.Count() != (jobs.Counts{}) || len(tab.Recent(9, nil))+tab.Remaining("ann2")+tab.Served("ann2", 5000)+len(tab.Runs("f")) > 0 || tab.Loaded("w") != "" {
			t.Errorf("the job counts as current work: %+v", tab.Snapshot())
		}
	}
	mustApply(t, tab, &jobs.Clear{User: "ann2", All: true}, 9000)
	if len(tab.Snapshot().Rows) > 0 || tab.Count() != (jobs.Counts{}) {
		t.Errorf("after removing the user: %+v", tab.Count())
	}
}

// The user runs jobs before and between the parts of a restore, which is then repeated.
func TestNewJobsAreNumberedAfterUnarchivedOnes(t *testing.T) {
	old, tab := jobs.New(), jobs.New()
	var want []string
	for i := range jobs.HistoryPerUser {
		want = append(want, fmt.Sprint("old", i))
		runJob(t, old, "ann", want[i])
	}
	rows := old.Archive("ann")
	runJob(t, tab, "ann", "before")
	tab.Unarchive("ann", rows[:400])
	runJob(t, tab, "ann", "between")
	mustApply(t, tab, &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: "waiting"}, BodyHash: "h", Body: []byte("b")}, 9000)
	tab.Unarchive("ann", rows[400:])
	tab.Unarchive("ann", rows)
	runJob(t, tab, "ann", "after")

	want = append(want[3:], "before", "between", "after")
	history := tab.History("ann")
	if !slices.EqualFunc(history, want, func(j jobs.Job, prompt string) bool { return j.ID.Prompt == prompt }) {
		t.Fatalf("history: %v", ids(history))
	}
	var numbers [][2]int64
	for _, j := range append(history[len(history)-4:], tab.Open("ann")...) {
		numbers = append(numbers, [2]int64{j.Number, j.EndNumber})
	}
	if want := [][2]int64{{1000, 1000}, {1001, 1001}, {1002, 1002}, {1004, 1003}, {1003, 0}}; !slices.Equal(numbers, want) {
		t.Errorf("numbers: %v, want %v", numbers, want)
	}
	if got := tab.Count(); got != (jobs.Counts{Waiting: 1, Done: 3}) {
		t.Errorf("counts: %+v", got)
	}
	if !reflect.DeepEqual(jobs.Restore(tab.Snapshot()).History("ann"), tab.History("ann")) {
		t.Error("the history is different after a snapshot")
	}
}
