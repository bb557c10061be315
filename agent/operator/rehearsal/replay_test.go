package rehearsal

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/policy"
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

func BenchmarkReplayOfALongDay(b *testing.B) {
	var class []played
	for i := range int64(mostJobs) {
		class = append(class, played{user: cluster.User(fmt.Sprint("user", i%20)), models: fmt.Sprint(i % 3), at: i * 15_000, run: 40_000})
	}
	for b.Loop() {
		replay(class, 1, 1, policy.Default)
	}
}
