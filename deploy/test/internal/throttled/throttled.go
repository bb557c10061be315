//go:build linux && real

// Package throttled provides a slow volume of models for benchmarks. It needs root.
package throttled

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Mount mounts a new loop device, and moves the test into a control group that its
// processes inherit. throttle limits their reads from that device.
func Mount(t *testing.T, dir string) (throttle func(bytesPerSecond int)) {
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
		e2e.Until(t, 5*time.Minute, "the control group is empty", func() bool { return os.Remove(group) == nil })
	})
	check(enter(group))
	return func(bytesPerSecond int) {
		check(os.WriteFile(filepath.Join(group, file), fmt.Appendf(nil, format, unix.Major(stat.Dev), unix.Minor(stat.Dev), bytesPerSecond), 0o600))
	}
}

// WriteModel writes a safetensors file with one tensor, and returns its digest.
func WriteModel(t *testing.T, path string, size int) string {
	t.Helper()
	content := weightstest.File(fmt.Sprintf(`{"weights":{"dtype":"U8","shape":[%d],"data_offsets":[0,%[1]d]}}`, size), weightstest.Noise(1, size))
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644)); err != nil {
		t.Fatal(err)
	}
	return weightstest.Sum(content)
}

// Evict drops files from the page cache.
func Evict(t *testing.T, paths ...string) {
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
