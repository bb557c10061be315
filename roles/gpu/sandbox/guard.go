package sandbox

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
)

// guardName is how a guard is called, by us and in the list of processes. It is
// not the agent's name: who kills all of that name shall not kill the guards.
const guardName = "comfyui-guard"

// mark is the key that all processes of a program have in their environment,
// with its home, and its guard as well.
const mark = "SANDBOX_HOME"

// Main must be called first of all by every binary that starts programs here.
// In a process that was started as a guard it never returns.
func Main() {
	if len(os.Args) > 0 && os.Args[0] == guardName {
		os.Exit(guard())
	}
	for i, arg := range os.Args {
		os.Args[i] = strings.Clone(arg) // they lie where Conceal writes
	}
	prepared.Store(true)
}

// guard starts a program and stays until nothing of it is left.
func guard() int {
	runtime.LockOSThread() // The process is listed under this thread's name.
	rename(guardName)
	closeOnExec()
	deaf := make(chan os.Signal, 1) // caught and not ignored: the program would inherit that
	signal.Notify(deaf, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGPIPE)

	says := os.NewFile(3, "answer")
	in := bufio.NewReader(os.Stdin)
	var o order
	if raw, err := in.ReadBytes('\n'); err != nil || json.Unmarshal(raw, &o) != nil {
		return 1
	}
	g := newGroup(o.Home, o.Group)
	pid, err := o.start(g)
	a := answer{PID: pid}
	if err != nil {
		a.Text = err.Error()
		if errors.Is(err, exec.ErrNotFound) {
			err = syscall.ENOENT
		}
		errors.As(err, &a.Errno)
	}
	if json.NewEncoder(says).Encode(a) != nil || says.Close() != nil || a.PID == 0 {
		g.remove()
		return 1
	}

	over := make(chan struct{}) // closed when the agent wants an end, or is gone
	go func() { _, _ = io.Copy(io.Discard, in); close(over) }()
	code := 0
	ended, all := make(chan struct{}), make(chan struct{}) // closed by reap
	go func() { code = reap(pid, ended); close(all) }()
	select {
	case <-ended:
	case <-over:
	}
	_ = syscall.Kill(-pid, syscall.SIGKILL) // its group; most systems offer no more
	g.kill()
	end(func() []int { return append(strays(nil, o.alone(), os.Getpid()), g.members()...) })
	<-all
	g.remove()
	return code
}

// alone is the user of whom all processes are the program's, 0 = there is none.
func (o *order) alone() uint32 {
	if o.Own {
		return o.UID
	}
	return 0
}

// start starts the program as it was ordered, in a session and a group of its own.
func (o *order) start(g *group) (pid int, err error) {
	cmd := exec.Command(o.Args[0], o.Args[1:]...) //nolint:gosec // the admin's own settings
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	var who *syscall.Credential
	if o.Other {
		who = &syscall.Credential{Uid: o.UID, Gid: o.GID, Groups: o.Groups}
	}
	cmd.SysProcAttr = attributes(who)
	raiseOpenFileLimit()
	defer g.enter()()
	// The program inherits the restrictions of the thread that starts it, and dies with that thread.
	// The guard's other threads stay unrestricted, so that they can clean up afterwards.
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		started <- o.startRestricted(cmd)
		select {}
	}()
	if err := <-started; err != nil {
		return 0, err
	}
	limit(cmd.Process.Pid)
	return cmd.Process.Pid, nil
}

// raiseOpenFileLimit passes a high limit of open files on to the program. Go raises its own limit, but
// gives children the original one, often 1024, unless it is set explicitly.
func raiseOpenFileLimit() {
	const enough = 1 << 16 // Some programs close every possible descriptor when they start a child.
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		limit.Cur = min(limit.Cur, enough)
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) // The program also runs with the original limit.
	}
}

// startRestricted permanently restricts the calling thread, then starts the program from it.
func (o *order) startRestricted(cmd *exec.Cmd) error {
	if o.LowPriority {
		const niceness = 10                                        // about a tenth of a contended CPU, so that the program still finishes
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, niceness) // It fails if the priority is already lower.
	}
	if err := renounce(o.Other); err != nil {
		return err
	}
	if o.Access != nil {
		if err := o.Access.restrictThread(); err != nil {
			return err
		}
	}
	if o.Offline && !blockSockets() {
		return ErrOfflineUnsupported
	}
	return cmd.Start()
}

// reap takes the ends of the program and of all that it left to this process,
// until there is none. It returns the program's exit code.
func reap(program int, ended chan<- struct{}) (code int) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil: // no child is left
			return code
		case pid == program:
			if code = status.ExitStatus(); status.Signaled() {
				code = bySignal + int(status.Signal())
			}
			close(ended)
		}
	}
}
