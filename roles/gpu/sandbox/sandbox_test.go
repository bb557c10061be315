package sandbox_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// actsKey tells this test's own binary to be another program than a test.
const actsKey = "SANDBOX_TEST_ACTS"

func TestMain(m *testing.M) {
	sandbox.Main()
	if act := acts[os.Getenv(actsKey)]; act != nil {
		act(os.Args[1:])
		return
	}
	os.Exit(m.Run())
}

// acts are the programs that this binary can be.
var acts = map[string]func(args []string){
	// agent starts a program in a home and lives until it is killed.
	"agent": func(args []string) {
		p, err := sandbox.Start(sandbox.Config{Name: "t", Args: []string{"sh", "-c", args[1]}, Home: args[0], User: userOf(args[0]), Env: plain, Out: io.Discard})
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println("started")
		_ = p.Wait()
	},
	// listener holds a port.
	"listener": func(args []string) {
		ln, err := net.Listen("tcp", args[0])
		if err != nil {
			os.Exit(1)
		}
		_, _ = ln.Accept()
		time.Sleep(time.Hour)
	},
	// first is the first process of a container, to which three orphans come.
	"first": func([]string) {
		dead := func() (n int) {
			paths, _ := filepath.Glob("/proc/[0-9]*/status")
			for _, path := range paths {
				if raw, _ := os.ReadFile(path); bytes.Contains(raw, []byte("State:\tZ")) {
					n++
				}
			}
			return n
		}
		own := make(chan error, 1)
		if err := exec.Command("sh", "-c", "for i in 1 2 3; do (sleep 0.1 &); done").Run(); err != nil {
			fmt.Println(err)
		}
		for _, n := range []int{3, 0} {
			for dead() != n {
				time.Sleep(5 * time.Millisecond)
			}
			fmt.Println("dead:", n)
			if n > 0 { // reap only once all three have been counted
				go func() { _ = sandbox.Reap(context.Background(), 300*time.Millisecond) }()
				go func() { own <- exec.Command("sh", "-c", "sleep 1; exit 7").Run() }()
			}
		}
		fmt.Println("its own child:", <-own)
	},
	// concealer shows what others can read of it.
	"concealer": func(args []string) {
		err := sandbox.Conceal()
		fmt.Println(os.Getenv("ADMIN_PASSWORD"), args[0], err)
		_, _ = io.Copy(io.Discard, os.Stdin)
	},
}

var plain = []string{"PATH=" + os.Getenv("PATH")}

// everyone runs a test as whoever runs it, and once more as an ordinary user if
// that is root: agents run as both.
func everyone(t *testing.T, test func(t *testing.T)) {
	test(t)
	if os.Geteuid() != 0 || t.Failed() {
		return
	}
	dir := openFolder(t)
	self := copySelf(t, dir)
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$", "-test.timeout=2m", "-test.v")
	cmd.Dir, cmd.Env = dir, append(plain, "TMPDIR="+dir, "HOME="+dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: ordinary, Gid: ordinary}}
	if err := os.Chown(dir, ordinary, ordinary); err != nil {
		t.Fatal(err)
	}
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name())) {
		t.Errorf("as an ordinary user: %v\n%s", err, out)
	} else {
		t.Logf("as an ordinary user: %s", out)
	}
}

// ordinary is a user who may do nothing special.
const ordinary = 54321

// openFolder is one that every user of this machine may go through.
func openFolder(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "sandbox-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

func copySelf(t *testing.T, dir string) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "self")
	if err := errors.Join(os.WriteFile(path, raw, 0o700), os.Chmod(path, 0o755)); err != nil { //nolint:gosec // others run it
		t.Fatal(err)
	}
	return path
}

// home is a program's own folder.
func home(t *testing.T, dir, name string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(path, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := userOf(path).Own(path); err != nil {
		t.Fatal(err)
	}
	return path
}

var (
	usersMu sync.Mutex
	users   = map[string]*sandbox.User{} // by home
)

// userOf is the user of a home, chosen as an agent does it.
func userOf(home string) *sandbox.User {
	usersMu.Lock()
	defer usersMu.Unlock()
	if u, ok := users[home]; ok {
		return u
	}
	all, err := sandbox.FindUsers("")
	if err != nil {
		panic(err)
	}
	u, err := all.For(home)
	if err != nil {
		panic(err)
	}
	users[home] = u
	return u
}

// run starts a script of the shell in a home.
func run(t *testing.T, home, script string, out io.Writer) *sandbox.Program {
	t.Helper()
	if out == nil {
		out = io.Discard
	}
	p, err := sandbox.Start(sandbox.Config{Name: t.Name(), Args: []string{"sh", "-c", script}, Dir: "/", Home: home, User: userOf(home), Env: append(plain, "HOME="+home), Out: out})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Kill(); _ = p.Wait() })
	return p
}

// until waits for something to be so.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: not within 30 s", what)
		}
	}
}

// pids are those that a script has written into its home, once there are n.
func pids(t *testing.T, home string, n int) (out []int) {
	t.Helper()
	until(t, "the script has started "+strconv.Itoa(n), func() bool {
		raw, _ := os.ReadFile(filepath.Join(home, "pids"))
		out = nil
		for _, f := range strings.Fields(string(raw)) {
			pid, err := strconv.Atoi(f)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, pid)
		}
		return len(out) >= n
	})
	return out
}

func alive(pid int) bool {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err == nil && !bytes.Contains(raw, []byte("State:\tZ")) && !bytes.Contains(raw, []byte("State:\tX"))
}

// clingy leaves behind what does not want to end: in the background, deaf, in a
// session of its own with its parents gone, without our environment, renamed.
const clingy = `trap "" TERM HUP INT
note() { echo $$ >> "$HOME/pids"; }
deaf='trap "" TERM HUP INT; echo $$ >> '"$HOME"'/pids; while :; do sleep 1; done'
sh -c "$deaf" &
setsid sh -c "$deaf" &
(setsid sh -c "$deaf" &)
(env -i PATH="$PATH" setsid sh -c "(setsid sh -c '$deaf' &)" &)
note
`

func TestNothingOfAJobIsLeftAfterARestart(t *testing.T) {
	needLinux(t)
	everyone(t, func(t *testing.T) {
		dir := openFolder(t)
		for how, more := range map[string]string{
			"killed":          "while :; do sleep 1; done",
			"ended by itself": "while [ $(wc -l < $HOME/pids) -lt 5 ]; do sleep 0.05; done; exit 3",
		} {
			at := home(t, dir, strings.ReplaceAll(how, " ", "-"))
			p := run(t, at, clingy+more, nil)
			all := pids(t, at, 5)
			if !slices.Contains(all, p.PID()) {
				t.Errorf("the program says that it is one of %v, we say %d", all, p.PID())
			}
			if how == "killed" {
				p.Terminate()
				p.Kill()
			}
			err := p.Wait()
			for _, pid := range all {
				if alive(pid) {
					t.Errorf("%s: process %d of %v still runs", how, pid, all)
				}
			}
			var e *sandbox.Ended
			if !errors.As(err, &e) || how != "killed" && e.Code != 3 || how == "killed" && e.Signal != syscall.SIGKILL {
				t.Errorf("%s: it ended with %v", how, err)
			}
		}
	})
}

// startAgent runs this binary as an agent with a clingy program.
func startAgent(t *testing.T, home string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(os.Args[0], home, "HOME="+home+"\n"+clingy+"while :; do sleep 1; done") //nolint:gosec // ourselves
	cmd.Env = append(plain, actsKey+"=agent")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 100)
	if n, _ := out.Read(line); string(line[:n]) != "started\n" {
		t.Fatalf("the agent says %s", line[:n])
	}
	return cmd
}

func TestNothingIsLeftWhenTheAgentIsKilled(t *testing.T) {
	needLinux(t)
	everyone(t, func(t *testing.T) {
		at := home(t, openFolder(t), "0")
		userOf(at).Release() // it is the other agent's
		cmd := startAgent(t, at)
		all := pids(t, at, 5)
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // killed
		until(t, "all have ended", func() bool { return !slices.ContainsFunc(all, alive) })
	})
}

// TestNextAgentEndsWhatIsLeft: somebody has killed the agent and the guards.
func TestNextAgentEndsWhatIsLeft(t *testing.T) {
	needLinux(t)
	everyone(t, func(t *testing.T) {
		dir := openFolder(t)
		at := home(t, dir, "0")
		userOf(at).Release()
		cmd := startAgent(t, at)
		all := pids(t, at, 5)
		guard := parentOf(t, all[len(all)-1], cmd.Process.Pid)
		for _, pid := range []int{guard, cmd.Process.Pid} {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
		}
		_ = cmd.Wait() // killed
		if err := sandbox.Clear(dir); err != nil {
			t.Fatal(err)
		}
		left := slices.DeleteFunc(all, func(pid int) bool { return !alive(pid) })
		if os.Geteuid() != 0 && len(left) == 1 { // it has given up our mark, and has our user: nobody knows it
			if err := syscall.Kill(left[0], syscall.SIGKILL); err != nil {
				t.Error(err)
			}
			left = nil
		}
		if len(left) > 0 {
			t.Errorf("processes %v still run", left)
		}
	})
}

// parentOf is the guard: the child of the agent that is not the program.
func parentOf(t *testing.T, _, agent int) int {
	t.Helper()
	paths, err := filepath.Glob("/proc/[0-9]*/status")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		raw, _ := os.ReadFile(path)
		if bytes.Contains(raw, fmt.Appendf(nil, "\nPPid:\t%d\n", agent)) {
			if !bytes.HasPrefix(raw, []byte("Name:\tcomfyui-guard\n")) {
				t.Errorf("the guard is called %s", raw[:30])
			}
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			if err != nil {
				t.Fatal(err)
			}
			return pid
		}
	}
	t.Fatal("the agent has no guard")
	return 0
}

func TestForkBombEndsWithItsWorker(t *testing.T) {
	needLinux(t)
	everyone(t, func(t *testing.T) {
		at := home(t, openFolder(t), "0")
		// A tree of 126 shells whose 64 leaves keep forking. Its depth is the only limit: dash has
		// no "ulimit -u".
		p := run(t, at, `b() {
			sh -c 'echo $PPID' >> $HOME/pids
			if [ $1 -gt 1 ]; then b $(($1 - 1)) & b $(($1 - 1)) & wait; else while :; do sleep 0.1; done; fi
		}
		b 6 & b 6 & wait`, nil)
		all := pids(t, at, 126)
		p.Kill()
		_ = p.Wait() // killed
		until(t, "every process has ended", func() bool { return !slices.ContainsFunc(all, alive) })
	})
}

func TestProgramThatDoesNotStartSaysWhy(t *testing.T) {
	everyone(t, func(t *testing.T) {
		dir := openFolder(t)
		at := home(t, dir, "0")
		if err := os.WriteFile(filepath.Join(dir, "closed"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		for path, want := range map[string]error{"/nowhere/python": fs.ErrNotExist, "no-such-python": fs.ErrNotExist, filepath.Join(dir, "closed"): fs.ErrPermission} {
			_, err := sandbox.Start(sandbox.Config{Name: "t", Args: []string{path}, Home: at, User: userOf(at), Env: plain, Out: io.Discard})
			if !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", path, err, want)
			}
		}
	})
}

func needLinux(t *testing.T) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("other systems offer process groups only")
	}
}
