//go:build e2e

package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestBenchModels fetches 2 GiB: with a machine that is killed 20 times, beside curl and aria2c, and onto
// three machines at once. Its short form is the kills alone.
func TestBenchModels(t *testing.T) {
	benchOnly(t)
	size, kills := int64(sized(2<<30, 32<<20)), int64(sized(20, 2))
	o := newOrigin(t, weightstest.Noise(1, int(size)))
	s := newModelShop(t, o)
	gpu, path := s.gpu(t, "verda-1", "--comfyui-url", "sketch")
	sent := func(n int64) {
		e2e.Until(t, 2*time.Minute, "bytes travel", func() bool { return o.sent.Load() >= n })
	}
	forget := func() {
		does(t, s.Agent, "model", "rm", "tint", "--force")
		s.says(t, "not on any machine", "model", "ls")
		o.sent.Store(0)
	}

	o.pace.Store(int64(sized(6e6, 1e6)))
	does(t, s.Agent, "model", "fetch", "tint", "--no-wait")
	for n := range kills {
		sent((n + 1) * size / (kills + 1))
		gpu.Kill()
		gpu.Launch(t)
	}
	s.says(t, "verda-1: verified", "model", "ls")
	fmt.Printf("models kills=%d bytes=%d resumed_pct=%.1f\n", kills, size, 100*float64(2*size-o.sent.Load())/float64(size))
	if kills < 20 {
		return
	}

	for _, pace := range []int64{60e6, 0} { // as a hub gives one connection, and loopback's own
		forget()
		o.pace.Store(pace)
		before, most := rss(t, gpu.PID()), watchRSS(t, gpu.PID())
		does(t, s.Agent, "model", "fetch", "tint", "--no-wait")
		sent(2)
		began := time.Now()
		e2e.Until(t, 5*time.Minute, "it has its name", func() bool { _, err := os.Stat(path); return err == nil })
		line := fmt.Sprintf("models connection_mbs=%d ours_mbs=%d rss_more_mb=%.0f", pace/1e6, size/time.Since(began).Microseconds(), most()-before)
		fmt.Println(line + beside(t, size, "curl", "-sfo", "model", o.link) + beside(t, size, "aria2c", "-q", "-x8", "-s8", "--file-allocation=falloc", "-o", "model", o.link))
	}

	forget()
	s.gpu(t, "verda-2", "--comfyui-url", "sketch")
	s.gpu(t, "verda-3", "--comfyui-url", "sketch")
	began := time.Now()
	s.says(t, "verda-1, verda-2, verda-3: verified", "model", "fetch", "tint")
	fmt.Printf("models nodes=3 bytes=%d origin_sent=%d seconds=%.0f\n", size, o.sent.Load(), time.Since(began).Seconds())
}

// beside is another program's speed: until it ends, and until its file is flushed and hashed, as ours is.
func beside(t *testing.T, size int64, program string, args ...string) string {
	if _, err := exec.LookPath(program); err != nil {
		return " " + program + "=not-installed"
	}
	cmd, began := exec.Command(program, args...), time.Now()
	cmd.Dir = t.TempDir()
	defer os.RemoveAll(cmd.Dir)
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v, %s", program, err, said)
	}
	alone := time.Since(began)
	f, err := os.Open(filepath.Join(cmd.Dir, "model"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if digestOf(t, f.Name()); f.Sync() != nil {
		t.Fatal("it is not flushed")
	}
	return fmt.Sprintf(" %s_mbs=%d %[1]s_verified_mbs=%[3]d", program, size/alone.Microseconds(), size/time.Since(began).Microseconds())
}
