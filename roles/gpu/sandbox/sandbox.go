package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"
)

// Config of a program.
type Config struct {
	Name string   // for the list of processes
	Args []string // the program and its arguments. Required
	Dir  string   // where it starts
	Env  []string // all of its environment
	// Home is the program's own folder, and tells its processes from all others.
	// No two programs have the same. Required.
	Home string
	User *User // nil = this agent's own
	// Access limits the files that the program can open. With nil, only file permissions do.
	Access *Access
	// Out takes what the program prints. It must take everything.
	Out io.Writer
	// Err takes its standard error instead, if it is not nil.
	Err io.Writer
	// Group is the folder of the MemoryGroup that limits the program; "" for none.
	Group string
	// LowPriority makes the program yield the CPU to others.
	LowPriority bool
	// Offline keeps the program from opening any connection, even to this machine. Where that
	// cannot be enforced, Start returns ErrOfflineUnsupported.
	Offline bool
}

// ErrOfflineUnsupported means that Config.Offline cannot be enforced, so the program was not started.
var ErrOfflineUnsupported = errors.New("blocking network access requires Linux with seccomp filters")

// Program is one that runs, with all that it has started.
type Program struct {
	pid   int
	cfg   *Config
	guard *exec.Cmd
	line  io.Closer // the guard's order to go on: closed, it ends everything
}

// order is what a guard is told, in one line of JSON.
type order struct {
	Args   []string
	Home   string
	Other  bool // UID and the rest count
	Own    bool // all processes of UID are the program's
	UID    uint32
	GID    uint32
	Groups []uint32
	Access *Access
	Group  string

	LowPriority bool
	Offline     bool
}

// answer is what a guard says once: which process is the program, or why none is.
type answer struct {
	PID   int
	Errno syscall.Errno
	Text  string
}

// started bounds how long a guard may take to start the program.
const started = time.Minute

// prepared is set by Main. Without it the binary does not know what to do as a
// guard: a test would run all tests, which would start it again.
var prepared atomic.Bool

var errUnprepared = errors.New("sandbox.Main was not called at startup")

// Prepared reports whether Main was called, without which Start fails.
func Prepared() bool { return prepared.Load() }

// Start starts the program. An error of it tells, as fs.ErrNotExist and
// fs.ErrPermission, why the system did not.
func Start(cfg Config) (*Program, error) {
	if !prepared.Load() {
		return nil, errUnprepared
	}
	o := order{Args: cfg.Args, Home: cfg.Home, Access: cfg.Access, Group: cfg.Group, LowPriority: cfg.LowPriority, Offline: cfg.Offline}
	cfg.User.enter(&o)
	told, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	says, said, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer says.Close()
	cmd := exec.Command(itself())
	cmd.Args = []string{guardName, cfg.Name}
	cmd.Dir, cmd.Env = cfg.Dir, append(append([]string{}, cfg.Env...), mark+"="+cfg.Home)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = cfg.Out, cfg.Out, []*os.File{said}
	if cfg.Err != nil {
		cmd.Stderr = cfg.Err
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // what ends a terminal's processes does not end it
	cmd.WaitDelay = 2 * time.Second
	line, err := cmd.StdinPipe()
	if err != nil {
		return nil, errors.Join(err, said.Close())
	}
	err = cmd.Start()
	_ = said.Close() // the guard has its own
	if err != nil {
		return nil, fmt.Errorf("could not start the sandbox supervisor: %w", err)
	}
	p := &Program{cfg: &cfg, guard: cmd, line: line}
	a, err := p.hear(append(told, '\n'), says)
	if err == nil && a.PID == 0 {
		err = &fs.PathError{Op: "start", Path: cfg.Args[0], Err: a.Errno}
		if a.Text == ErrOfflineUnsupported.Error() {
			err = ErrOfflineUnsupported
		} else if a.Errno == 0 {
			err = errors.New(a.Text)
		}
	}
	if err != nil {
		p.Kill()
		_ = p.Wait() // it says no more than err
		return nil, err
	}
	p.pid = a.PID
	return p, nil
}

// hear tells the guard its order and reads its answer.
func (p *Program) hear(order []byte, from *os.File) (a answer, err error) {
	if _, err := p.line.(io.Writer).Write(order); err != nil {
		return a, fmt.Errorf("could not send the command to the sandbox supervisor: %w", err)
	}
	if err := from.SetReadDeadline(time.Now().Add(started)); err != nil {
		return a, err
	}
	if err := json.NewDecoder(from).Decode(&a); err != nil {
		return a, fmt.Errorf("could not read the sandbox supervisor's response: %w", err)
	}
	return a, nil
}

// PID is the program's own process, which leads a group.
func (p *Program) PID() int { return p.pid }

// Terminate asks the program to end.
func (p *Program) Terminate() { _ = syscall.Kill(-p.pid, syscall.SIGTERM) } // it may have ended already

// Kill ends the program and all that it has started. It does not wait.
func (p *Program) Kill() { _ = p.line.Close() } // closed twice is as good

// Wait returns when nothing of the program is left: an *Ended unless it ended well.
func (p *Program) Wait() error {
	err := p.guard.Wait()
	p.Kill()
	// The guard has done so. One that was killed itself has not.
	end(func() []int { return strays([]string{p.cfg.Home}, p.cfg.User.alone()) })
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return err
	}
	e := &Ended{Code: exit.ExitCode()}
	if w, ok := exit.Sys().(syscall.WaitStatus); ok && w.Signaled() {
		e.Signal = w.Signal() // the guard's own; the program went with it
	} else if e.Code > bySignal {
		e.Signal = syscall.Signal(e.Code - bySignal)
	}
	return e
}

// bySignal is added to the signal that ended a program, to make an exit code of it.
const bySignal = 128

// Ended is how a program ended that did not end well.
type Ended struct {
	Code   int
	Signal syscall.Signal // 0 = none
}

func (e *Ended) Error() string {
	if e.Signal != 0 {
		return fmt.Sprintf("terminated by signal %d (%s)", e.Signal, e.Signal)
	}
	return fmt.Sprintf("exited with code %d", e.Code)
}
