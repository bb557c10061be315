package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// process is a row of the machine's table of processes.
type process struct {
	pid, parent int
	users       []uint32 // real, effective, saved
	gone        bool     // it has ended, and nobody has asked how
}

// end ends all that find names, and what they start meanwhile: first everything
// is made to stand still, for a process that forks faster than it is killed is
// never caught otherwise. It returns when none is left. One that hangs in a driver
// cannot be killed, and its memory and port are not free: it is waited for.
func end(find func() []int) {
	still := map[int]bool{}
	for pause := time.Millisecond; ; pause = min(2*pause, time.Second) {
		all := find()
		if len(all) == 0 {
			return
		}
		moved := false
		for _, pid := range all {
			if !still[pid] {
				still[pid], moved = true, true
				_ = syscall.Kill(pid, syscall.SIGSTOP) // it may have ended
			}
		}
		if moved {
			continue // to those that it had started before it stood still
		}
		for _, pid := range all {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		time.Sleep(pause)
	}
}

// strays are the processes that descend from one of the parents, run as a user who
// is a program's alone (0 = none), or say by their mark that they belong to a home.
func strays(homes []string, user uint32, parents ...int) (out []int) {
	self := os.Getpid()
	all := processes()
	kin := map[int]bool{}
	for _, p := range parents {
		kin[p] = true
	}
	for grown := len(parents) > 0; grown; {
		grown = false
		for _, p := range all {
			if kin[p.parent] && !kin[p.pid] {
				kin[p.pid], grown = true, true
			}
		}
	}
	for _, p := range all {
		if p.gone || p.pid == self || p.pid <= 1 {
			continue
		}
		if kin[p.pid] && !slices.Contains(parents, p.pid) || reserved(user) && slices.Contains(p.users, user) || len(homes) > 0 && slices.Contains(homes, markOf(p.pid)) {
			out = append(out, p.pid)
		}
	}
	return out
}

// Clear ends what programs of an earlier agent have left behind that had their
// homes in dir. Nothing is left of one that ended, and little of one that was
// killed: only if its guards were killed as well.
func Clear(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("could not check for leftover processes: %w", err)
	}
	var homes []string
	for _, e := range entries {
		homes = append(homes, filepath.Join(dir, e.Name()))
	}
	end(func() []int { return strays(homes, 0) })
	for _, home := range homes {
		g := groupOf(home)
		g.empty()
		g.remove()
		if u, err := ownerOf(home); err == nil && reserved(u) {
			end(func() []int { return strays(nil, u) })
		}
	}
	return nil
}
