//go:build !linux

package sandbox

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"time"
)

// canOwn is false: a program without a user that the system knows has no GPU here.
const canOwn = false

func itself() string {
	path, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return path
}

func maySwitch() bool { return os.Geteuid() == 0 }

func reserve(uint32) (io.Closer, error) { return nil, errors.New("not supported on this system") }

func rename(string) {}

// closeOnExec has nothing to do: what Go opens closes itself.
func closeOnExec() {}

func renounce(bool) error { return nil }

// attributes put the program into a session and a group of its own.
func attributes(who *syscall.Credential) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true, Credential: who}
}

func limit(int) {}

// processes are not listed here: what leaves the program's group stays.
func processes() []process { return nil }

func markOf(int) string { return "" }

func listeners(int) []uint32 { return nil }

func tellsListeners() bool { return false }

// group stands for what other systems have not: a group that nothing leaves.
type group struct{}

func groupOf(string) *group          { return nil }
func newGroup(_, _ string) *group    { return nil }
func (*group) enter() (leave func()) { return func() {} }
func (*group) kill()                 {}
func (*group) empty()                {}
func (*group) members() []int        { return nil }
func (*group) remove()               {}

func ownGroup() string { return "" }

// Conceal hides what this process was started with, where the system lets it.
func Conceal() error { return nil }

// Reap has nothing to do: the system's own first process does it.
func Reap(ctx context.Context, _ time.Duration) error {
	<-ctx.Done()
	return nil
}
