//go:build linux && real

package systemd

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/picture"
)

// The outer test process passes these to the isolated one.
const (
	workVariable    = "COMFYUME_SYSTEMD_WORK"
	uvCacheVariable = "COMFYUME_SYSTEMD_UV_CACHE"
)

// Options say what a test needs. The zero value gives containers and a stub ComfyUI.
type Options struct {
	// RealComfyUI makes GitHub serve $COMFYUME_TEST_COMFYUI, whose libraries are then installed
	// offline from the user's uv cache.
	RealComfyUI bool
	// LetsEncrypt makes Pebble answer as Let's Encrypt.
	LetsEncrypt bool
	// R2 starts Network.R2.
	R2 bool
	// VMs allows Machine.BootVM.
	VMs bool
}

// Main is the TestMain of a package that calls Run. The test binary is also the stub ComfyUI.
func Main(m *testing.M) {
	picture.Main()
	if filepath.Base(os.Args[0]) == filepath.Base(stubPath) {
		fmt.Fprintln(os.Stderr, serveStub(os.Args[1:]))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// Run calls test with a new network. It must be called from a top-level test, and that test's code
// outside the call runs twice: once in this process and once in the isolated one.
func Run(t *testing.T, o Options, test func(*Network)) {
	t.Helper()
	if work := os.Getenv(workVariable); work != "" {
		n := newNetwork(t, work, o)
		defer n.holdAfterFailure(t)
		test(n)
		return
	}
	if os.Geteuid() != 0 || runtime.GOARCH != "amd64" {
		t.Skip("optional: test machines with systemd need root on x86 Linux")
	}
	prepareCache(t, o)
	work, err := os.MkdirTemp("", "comfyume-systemd-")
	must(t, err)
	startJanitor(t, work)
	env := []string{
		workVariable + "=" + work, "SSL_CERT_FILE=" + filepath.Join(work, "trusted.pem"), "SSL_CERT_DIR=" + filepath.Join(work, "none"),
		"COMFYUME_AGENT_BIN=" + e2e.Binary(t), "TMPDIR=" + work,
	}
	if o.RealComfyUI {
		env = append(env, uvCacheVariable+"="+fillUVCache(t, work))
	}
	runIsolated(t, env)
}

// runIsolated runs the calling test in new namespaces and relays its output. That process is
// PID 1 there, so the kernel kills every machine and drops every mount when it exits.
func runIsolated(t *testing.T, env []string) {
	t.Helper()
	self, err := os.Executable()
	must(t, err)
	pattern := "^" + regexp.QuoteMeta(t.Name()) + "$"
	if _, subtests, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		pattern += "/" + subtests
	}
	args := []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", self, "-test.v", "-test.run=" + pattern}
	if deadline, ok := t.Deadline(); ok {
		args = append(args, fmt.Sprint("-test.timeout=", time.Until(deadline)*19/20)) // so that its stack traces are relayed
	}
	cmd := exec.Command("unshare", args...)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); !strings.HasSuffix(strings.ToLower(name), "_proxy") {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	cmd.Env = append(cmd.Env, env...)
	output, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout

	// The signal is sent when the starting thread ends, so keep that thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	passed := false
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		switch {
		case strings.HasPrefix(line, "--- PASS: "+t.Name()+" "):
			passed = true
		case strings.HasPrefix(line, figurePrefix):
			fmt.Print(line)
		case line != "" && line != "PASS\n" && !strings.HasPrefix(line, "=== "):
			_, _ = fmt.Fprint(t.Output(), "| ", line) // writing to a test's log cannot fail
		}
		if err != nil {
			break
		}
	}
	if err := cmd.Wait(); err != nil || !passed {
		t.Fatalf("the isolated test did not pass: %v", err)
	}
}

const figurePrefix = "systemd "

// Report prints a measurement on a line that `make test-real` shows.
func Report(format string, args ...any) {
	fmt.Printf(figurePrefix+format+"\n", args...)
}

// janitorScript waits until its input closes, and then deletes a test's cgroups and its folder.
// A cgroup can only be removed once the kernel has finished killing its processes.
const janitorScript = `work=$1; shift
read -r _
for group; do
	tries=0
	while [ -d "$group" ] && ! find "$group" -depth -type d -delete 2>/dev/null; do
		[ $((tries += 1)) -lt 600 ] || exit 1
		sleep 0.1
	done
done
rm -rf --one-file-system "$work"`

// startJanitor cleans up in a process of its own, which also works when this one panics or is killed.
func startJanitor(t *testing.T, work string) {
	t.Helper()
	cmd := exec.Command("sh", append([]string{"-c", janitorScript, "janitor", work}, cgroups(work)...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, input.Close())
		if err := cmd.Wait(); err != nil {
			t.Errorf("clean up %s and its cgroups: %v", work, err)
		}
	})
}

// cgroups returns a test's own group in each hierarchy that systemd-nspawn uses.
func cgroups(work string) (groups []string) {
	for _, hierarchy := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"} {
		if _, err := os.Stat(filepath.Join(hierarchy, "cgroup.procs")); err == nil {
			groups = append(groups, filepath.Join(hierarchy, filepath.Base(work)))
		}
	}
	return groups
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// output runs a program that must succeed, and returns what it printed.
func output(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out[max(0, len(out)-4000):])
	}
	return strings.TrimSpace(string(out))
}

func writeFile(t testing.TB, path, text string, mode os.FileMode) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), mode))
}
