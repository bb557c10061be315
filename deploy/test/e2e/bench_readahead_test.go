//go:build real && linux

package e2e_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestBenchReadAhead measures, inside ComfyUI, how long a job waits for a model on a throttled
// volume: on an idle GPU, and behind a job that takes longer than reading the model.
func TestBenchReadAhead(t *testing.T) {
	const modelMiB, mibPerSecond, renderSeconds = 256, 32, 12
	if os.Getenv("COMFYUME_BENCH") != "1" || os.Geteuid() != 0 {
		t.Skip("optional: a measurement that needs root and COMFYUME_BENCH=1")
	}
	fixture := newGPUTimeFixture(t)
	fixture.Routes.HandleFunc("GET /vram", func(http.ResponseWriter, *http.Request) {})
	volume := filepath.Join(fixture.Root, "volume")
	throttle := mountThrottledVolume(t, volume)
	current, next := filepath.Join(volume, "loras", "current.safetensors"), filepath.Join(volume, "loras", "next.safetensors")
	sums := []string{writeModel(t, current, 32<<20), writeModel(t, next, modelMiB<<20)}
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true, GPUArgs: []string{"--models-dir", volume}})
	e2e.Until(t, jobDeadline, "the agent has hashed the models, which also reads them", func() bool {
		known, _ := os.ReadFile(filepath.Join(workshop.GPU.StateDir, "model-digests.json"))
		return strings.Contains(string(known), sums[0]) && strings.Contains(string(known), sums[1])
	})
	throttle(mibPerSecond << 20)

	first, second, seed := workshop.Client("user001"), workshop.Client("user002"), 0
	submit := func(c *e2e.Client, model string, seconds int) (wait func() float64) {
		seed++
		id := mustSubmitJob(t, c, e2e.Graph{"show": graphNode("TimedModel", nodeInputs{"lora_name": filepath.Base(model), "seconds": seconds, "seed": seed})}, "")
		return func() float64 {
			waited, err := strconv.ParseFloat(awaitSuccess(t, c, id).text("show"), 64)
			if err != nil {
				t.Fatal(err)
			}
			return waited
		}
	}
	var full, behind, alone, ahead []float64
	for range 3 {
		evict(t, current, next)
		alone = append(alone, submit(first, current, 0)())
		full = append(full, submit(second, next, 0)())
		evict(t, current, next)
		long, queued := submit(first, current, renderSeconds), submit(second, next, 0)
		ahead, behind = append(ahead, long()), append(behind, queued())
	}
	fmt.Printf("classroom readahead model_mib=%d volume_mib_s=%d render_s=%d full_read_s=%.2f wait_s=%.2f percent=%.1f goal_percent=20 own_load_alone_s=%.2f own_load_s=%.2f\n",
		modelMiB, mibPerSecond, renderSeconds, at(full, 50), at(behind, 50), 100*at(behind, 50)/at(full, 50), at(alone, 50), at(ahead, 50))
	if at(full, 50) < 0.8*modelMiB/mibPerSecond {
		t.Error("the volume was not throttled")
	}
	if at(behind, 50) > at(full, 50)/5 {
		t.Error("the wait is above the goal")
	}
}

// mountThrottledVolume mounts a new loop device, and moves the test into a control group that its
// processes inherit. throttle limits their reads from that device.
func mountThrottledVolume(t *testing.T, dir string) (throttle func(bytesPerSecond int)) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	check(os.Mkdir(dir, 0o755))
	run("mkfs.ext4", "-q", dir+".img", "512M")
	run("mount", "-o", "loop", dir+".img", dir)
	t.Cleanup(func() { run("umount", "--lazy", dir) })
	check(os.Remove(filepath.Join(dir, "lost+found")))
	var stat unix.Stat_t
	check(unix.Stat(dir, &stat))

	root, controller, file, format := "/sys/fs/cgroup/blkio", ":blkio:", "blkio.throttle.read_bps_device", "%d:%d %d"
	if _, err := os.Stat(root); err != nil {
		root, controller, file, format = "/sys/fs/cgroup", "0::", "io.max", "%d:%d rbps=%d"
	}
	groups, err := os.ReadFile("/proc/self/cgroup")
	check(err)
	_, home, _ := strings.Cut(string(groups), controller)
	home, _, _ = strings.Cut(home, "\n")
	enter := func(group string) error {
		return os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(os.Getpid())), 0o600)
	}
	group, err := os.MkdirTemp(root, "comfyume-bench-")
	check(err)
	t.Cleanup(func() {
		check(enter(filepath.Join(root, home)))
		e2e.Until(t, jobDeadline, "the control group is empty", func() bool { return os.Remove(group) == nil })
	})
	check(enter(group))
	return func(bytesPerSecond int) {
		check(os.WriteFile(filepath.Join(group, file), fmt.Appendf(nil, format, unix.Major(stat.Dev), unix.Minor(stat.Dev), bytesPerSecond), 0o600))
	}
}

// writeModel writes a safetensors file with one tensor, and returns its digest.
func writeModel(t *testing.T, path string, size int) string {
	t.Helper()
	content := weightstest.File(fmt.Sprintf(`{"weights":{"dtype":"U8","shape":[%d],"data_offsets":[0,%[1]d]}}`, size), weightstest.Noise(1, size))
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644)); err != nil {
		t.Fatal(err)
	}
	return weightstest.Sum(content)
}

// evict drops files from the page cache.
func evict(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		f, err := os.Open(path)
		if err == nil {
			err = errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
