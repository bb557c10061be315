package sandbox

import (
	"context"
	"slices"
)

// Children lists the running processes that the program has started, directly or not.
func (p *Program) Children() []int {
	return slices.DeleteFunc(descendants(p.guard.Process.Pid, p.pid), func(pid int) bool { return pid == p.pid })
}

// EndChildren kills the program's children, except those in keep, and waits until they are gone.
// It returns an error if ctx ends first, as it does when a process hangs in a driver.
func (p *Program) EndChildren(ctx context.Context, keep []int) (err error) {
	end(func() []int {
		left := slices.DeleteFunc(p.Children(), func(pid int) bool { return slices.Contains(keep, pid) })
		if len(left) > 0 && ctx.Err() != nil {
			err = context.Cause(ctx)
			return nil
		}
		return left
	})
	return err
}
