package rehearsal

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
)

// A job of a minute comes every half minute: one GPU falls behind, two keep up, and so does one that is twice as fast.
func TestReplay(t *testing.T) {
	var class []played
	for i := range int64(100) {
		class = append(class, played{user: cluster.User(fmt.Sprint("user", i%20)), at: 5000 + i*30_000, run: 59_999})
	}
	for _, c := range []struct {
		gpus            int
		pace            float64
		median, minutes int64
	}{{1, 1, 25 * 60_000, 100}, {2, 1, 0, 50}, {1, 0.5, 0, 50}} {
		if s, length := replay(class, c.gpus, c.pace, policy.FIFO); s.Median != c.median || length/60_000 != c.minutes {
			t.Errorf("%+v: %+v in %d ms", c, s, length)
		}
	}
}

func TestReplayLeavesOutJobsThatUsedNoGPU(t *testing.T) {
	tables, index := state.New(slog.New(slog.DiscardHandler)), uint64(0)
	apply := func(cmds ...cluster.Command) {
		for _, c := range cmds {
			raw, err := state.Encode(c, "", "test")
			if index++; err == nil {
				_, err = state.DecodeAnswer(tables.Apply(index, int64(index)*1000, [][]byte{raw})[0])
			}
			if err != nil {
				t.Fatalf("%T: %v", c, err)
			}
		}
	}
	apply(&state.SetLevel{Level: state.Level})
	for i := range fewestJobs + 5 {
		lease := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: fmt.Sprint(i)}, Worker: "studio/0", Epoch: 1}
		apply(&jobs.Submit{ID: lease.Job, BodyHash: "h", Body: []byte("b"), Priority: jobs.Normal}, &jobs.Assign{Lease: lease, NoGPU: i < 5},
			&jobs.Started{Lease: lease}, &jobs.Finish{Lease: lease, State: jobs.Done, History: cluster.Ref(strings.Repeat("a", 64))})
	}
	tables.Jobs(func(all *jobs.Table) {
		if got := len(lastClass(all, int64(index)*1000)); got != fewestJobs {
			t.Errorf("%d jobs are replayed, want %d", got, fewestJobs)
		}
	})
}

func BenchmarkReplayOfALongDay(b *testing.B) {
	var class []played
	for i := range int64(mostJobs) {
		class = append(class, played{user: cluster.User(fmt.Sprint("user", i%20)), models: fmt.Sprint(i % 3), at: i * 15_000, run: 40_000})
	}
	for b.Loop() {
		replay(class, 1, 1, policy.Default)
	}
}
