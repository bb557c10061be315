package sandbox

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// canOwn says that programs can have users of their own here.
const canOwn = true

// itself is this binary as it runs, also when another has taken its place.
func itself() string { return "/proc/self/exe" }

// maySwitch reports whether this agent can start programs as other users, give
// them folders and end them.
func maySwitch() bool {
	raw, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(string(raw), "\nCapEff:\t")
	line, _, _ := strings.Cut(rest, "\n")
	has, err := strconv.ParseUint(line, 16, 64)
	if err != nil {
		return false
	}
	for _, c := range []int{unix.CAP_SETUID, unix.CAP_SETGID, unix.CAP_CHOWN, unix.CAP_DAC_OVERRIDE, unix.CAP_KILL} {
		if has&(1<<c) == 0 {
			return false
		}
	}
	return mapped("/proc/self/uid_map") && mapped("/proc/self/gid_map")
}

// mapped reports whether the ids of programs' own users exist in this container.
func mapped(path string) bool {
	raw, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(raw)) {
		var inside, outside, count uint64
		if n, _ := fmt.Sscan(line, &inside, &outside, &count); n == 3 && inside <= firstUser && inside+count > lastUser {
			return true
		}
	}
	return false
}

// reserve keeps a user from other agents of this machine for as long as this
// process lives: nobody else can listen at that name.
func reserve(id uint32) (io.Closer, error) {
	return net.Listen("unix", fmt.Sprintf("@comfyume-user-%d", id))
}

// rename sets what the list of processes calls this one.
func rename(name string) { _ = os.WriteFile("/proc/self/comm", []byte(name), 0) } // for people only

// closeOnExec keeps files that this process was given by others from the program.
func closeOnExec() {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return
	}
	for _, e := range open {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
}

// maxTasks bounds the processes and threads of a program's own user: one that only
// starts itself must not take the machine's last.
const maxTasks = 4096

// renounce prepares this thread, whose rights the program inherits: it can never
// get more of them than its user has, by sudo for one, and keeps none of the
// agent's. What the program leaves behind comes to this process.
func renounce(other bool) error {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("could not become the subreaper for child processes: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("could not prevent privilege escalation: %w", err)
	}
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil {
		return fmt.Errorf("could not drop ambient capabilities: %w", err)
	}
	var now unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NPROC, &now); err != nil || !other || now.Max <= maxTasks {
		return err
	}
	return unix.Setrlimit(unix.RLIMIT_NPROC, &unix.Rlimit{Cur: maxTasks, Max: maxTasks}) // this process is root's and not bound by it
}

// attributes put the program into a session of its own, where no terminal can be
// typed into, and let it die with the guard.
func attributes(who *syscall.Credential) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true, Credential: who, Pdeathsig: syscall.SIGKILL}
}

// limit lets a machine that runs out of memory end the program, not the agent.
func limit(pid int) {
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte("500"), 0) // it may have ended
}

// processes are all of the machine.
func processes() (out []process) {
	// With /status in the pattern, Glob would list the folder of every process.
	dirs, _ := filepath.Glob("/proc/[0-9]*") // The pattern is valid.
	for _, dir := range dirs {
		raw, err := os.ReadFile(dir + "/status")
		if err != nil {
			continue
		}
		var p process
		for line := range strings.Lines(string(raw)) {
			key, rest, _ := strings.Cut(line, ":")
			f := strings.Fields(rest)
			switch {
			case len(f) == 0:
			case key == "State":
				p.gone = f[0] == "Z" || f[0] == "X"
			case key == "Pid":
				p.pid, _ = strconv.Atoi(f[0])
			case key == "PPid":
				p.parent, _ = strconv.Atoi(f[0])
			case key == "Uid":
				for _, text := range f[:min(3, len(f))] {
					id, err := strconv.ParseUint(text, 10, 32)
					if err == nil {
						p.users = append(p.users, uint32(id))
					}
				}
			}
		}
		if p.pid > 0 {
			out = append(out, p)
		}
	}
	return out
}

// markOf is the home that a process has in its environment, as far as it may be read.
func markOf(pid int) string {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	if err != nil {
		return ""
	}
	for kv := range bytes.SplitSeq(raw, []byte{0}) {
		if home, ok := bytes.CutPrefix(kv, []byte(mark+"=")); ok {
			return string(home)
		}
	}
	return ""
}
