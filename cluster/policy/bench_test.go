package policy_test

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// TestHundredThousandQueued prints what 100,000 queued jobs of 8 kB of 200 users
// cost: a decision, the memory, and the pause of a snapshot. That takes seconds and
// 1.5 GB: unless COMFYUME_BENCH=1 it is 2,000, which only shows that it works.
func TestHundredThousandQueued(t *testing.T) {
	queued, picks, measured := 2000, 100, os.Getenv("COMFYUME_BENCH") == "1"
	if measured {
		queued, picks = 100_000, 1000
	}
	before := heap()
	tab := jobs.New()
	for n := range queued {
		body := bytes.Repeat([]byte{byte(n)}, 8<<10)
		model := fmt.Sprintf("m%d.safetensors", n%3)
		c := &jobs.Submit{
			ID: jobs.ID{User: cluster.User(fmt.Sprintf("user%03d", n%200)), Prompt: fmt.Sprintf("p%d", n)}, BodyHash: "h", Body: body, Priority: jobs.Normal,
			Classes: []string{"CLIPTextEncode", "KSampler", "SaveImage", "UNETLoader"}, Models: []string{model}, Form: model,
		}
		mutate, _, err := tab.Plan(c, now)
		if err != nil {
			t.Fatal(err)
		}
		mutate()
	}
	used := heap() - before
	workers := []jobs.Claim{worker("a"), worker("b"), worker("c")}
	for _, mode := range policy.Modes() {
		var took []time.Duration
		cpu := processTime(t)
		for range picks {
			at := time.Now()
			if len(policy.Pick(policy.View{Jobs: tab, Idle: workers, Mode: mode, Now: now})) != 3 {
				t.Fatal("not all workers have work")
			}
			took = append(took, time.Since(at))
		}
		cpu = processTime(t) - cpu
		slices.Sort(took)
		at := time.Now()
		policy.Look(policy.View{Jobs: tab, Busy: workers, Mode: mode, Now: now})
		t.Logf("pick mode=%s jobs=%d users=200 cpu_mean=%s p50=%s p99=%s max=%s forecast=%s", mode, queued, cpu/time.Duration(picks), took[picks/2], took[picks*99/100], took[picks-1], time.Since(at))
		if measured && cpu/time.Duration(picks) > time.Millisecond {
			t.Errorf("a decision takes %s of a processor", cpu/time.Duration(picks))
		}
	}
	at := time.Now()
	s := tab.Snapshot()
	t.Logf("table jobs=%d body=8kB heap=%dMB per_job=%dB snapshot_pause=%s rows=%d", queued, used>>20, used/uint64(queued), time.Since(at), len(s.Rows))
}

func heap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// processTime is what this process has had of the processors: on a machine that
// is shared, the clock on the wall measures the others.
func processTime(t *testing.T) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkForecast measures the two simulations that the scheduler runs under its lock, with 2,000
// waiting jobs of 20 participants.
func BenchmarkForecast(b *testing.B) {
	tab := jobs.New()
	for n := range 2000 {
		model := fmt.Sprintf("m%d.safetensors", n%3)
		mutate, _, err := tab.Plan(&jobs.Submit{
			ID: jobs.ID{User: cluster.User(fmt.Sprintf("user%03d", n%20)), Prompt: fmt.Sprintf("p%d", n)}, BodyHash: "h", Body: []byte("b"),
			Priority: jobs.Normal, Classes: []string{"KSampler"}, Models: []string{model}, Form: model,
		}, now)
		if err != nil {
			b.Fatal(err)
		}
		mutate()
	}
	for _, mode := range policy.Modes() {
		v := policy.View{Jobs: tab, Busy: []jobs.Claim{worker("a"), worker("b"), worker("c")}, Mode: mode, Now: now}
		b.Run("Look/"+string(mode), func(b *testing.B) {
			for b.Loop() {
				policy.Look(v)
			}
		})
		b.Run("NextStart/"+string(mode), func(b *testing.B) {
			for b.Loop() {
				policy.NextStart(v)
			}
		})
	}
}
