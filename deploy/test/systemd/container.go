//go:build linux && real

package systemd

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// Container is a blank Debian host without systemd, whose first process is a replica's start command.
type Container struct{ machine *Machine }

// ContainerOptions describe what the platform gives a container.
type ContainerOptions struct {
	// User runs the command instead of root.
	User string
	// NoApt leaves the container without a package source.
	NoApt bool
}

// StartContainer does Verda's part for a replica: it runs the command in a new root, with the
// replica's variables and persistent disks. The only additions make ComfyUI use the CPU and the uv cache.
func (n *Network) StartContainer(t testing.TB, r verdamock.Replica, o ContainerOptions) *Container {
	t.Helper()
	m := n.createMachine(t, "container", MachineOptions{Blank: true})
	sources := "deb [trusted=yes] copy:/debs ./\n" // Unlike file:, this uses apt's download folder.
	if o.NoApt {
		sources = ""
	}
	writeFile(t, m.root+"/etc/apt/sources.list", sources, 0o644)
	var args []string
	if o.User != "" {
		args = append(args, "--user="+o.User)
	}
	for path, id := range r.Mounts {
		disk := n.path("disks", id)
		if _, err := os.Stat(disk); err != nil {
			must(t, os.MkdirAll(disk, 0o755))
			must(t, os.Chmod(disk, 0o777)) //nolint:gosec // as platforms do for images without root
		}
		args = append(args, "--bind="+disk+":"+path)
	}
	for _, variable := range slices.Concat(r.Env, []string{
		"COMFYUME_COMFYUI_ARGS=--cpu", "OMP_NUM_THREADS=1", "UV_OFFLINE=1", "UV_CACHE_DIR=" + uvCache, "UV_LINK_MODE=symlink", "UV_COMPILE_BYTECODE=0",
	}) {
		args = append(args, "--setenv="+variable)
	}
	m.start(t, m.nspawn(t, slices.Concat(args, []string{"--"}, r.Command)...))
	c := &Container{m}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the output of replica %s:\n%s", r.ID, c.Log(t))
		}
	})
	return c
}

// Log returns all that the start command has printed.
func (c *Container) Log(t testing.TB) string {
	t.Helper()
	return readFile(t, c.machine.root+".console")
}

// Run runs a script as root in `bash -e`, and returns its output. The script must succeed.
func (c *Container) Run(t testing.TB, script string) string {
	t.Helper()
	cmd := exec.Command("nsenter", "--target", strconv.Itoa(c.pid(t)), "--mount", "--pid", "--net", "bash", "-ec", script)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin"}
	return output(t, cmd)
}

// Stop sends SIGTERM, and waits until the container has exited.
func (c *Container) Stop(t testing.TB) {
	t.Helper()
	must(t, syscall.Kill(c.pid(t), syscall.SIGTERM))
	c.machine.awaitOff(t)
}

func (c *Container) pid(t testing.TB) int {
	t.Helper()
	pid := firstChild(c.machine.process.Process.Pid)
	if pid == 0 {
		t.Fatal("the container has exited")
	}
	return pid
}
