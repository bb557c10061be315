package jobs_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestRecentReturnsTheNewestWithoutExaminingAll(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	rows := make([]jobs.Job, 10_000)
	for i := range rows {
		id := jobs.ID{User: cluster.User(fmt.Sprint("user", r.IntN(200))), Prompt: fmt.Sprint(i)}
		rows[i] = jobs.Job{ID: id, Seq: uint64(i + 1), EndNumber: int64(i + 1), Ended: int64(i / 3), State: jobs.Done}
	}
	table := jobs.Restore(jobs.Snapshot{Rows: slices.Clone(rows)})
	slices.Reverse(rows)
	for _, n := range []int{0, 1, 50} {
		examined := 0
		got := table.Recent(n, func(*jobs.Job) bool { examined++; return true })
		if !slices.EqualFunc(got, rows[:n], func(a, b jobs.Job) bool { return a.ID == b.ID }) || examined > len(rows)/4 {
			t.Errorf("Recent(%d) examined %d jobs and returned %v", n, examined, got)
		}
	}
}
