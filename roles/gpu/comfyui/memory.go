package comfyui

import (
	"context"
	_ "embed" // the custom node below
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

//go:embed memory.py
var memoryNodeSource []byte

// The custom node that shows ComfyUI its limit, and the file from which it reads it.
const (
	memoryNode    = "comfyume_memory.py"
	allowanceFile = "memory-allowance"
)

// outOfMemoryError marks the errors that set State.OutOfMemory.
type outOfMemoryError struct{ error }

// memoryKill is a run of ComfyUI that was killed for lack of memory.
type memoryKill struct {
	generation int
	at         time.Time
}

// installMemoryNode puts the custom node beside the workspace's hook.
func (p *Process) installMemoryNode() error {
	node := filepath.Join(p.host.HookDir(), memoryNode)
	err := errors.Join(os.WriteFile(node, memoryNodeSource, 0o600), os.Chmod(node, 0o644), p.writeAllowance(p.cfg.Memory.limit))
	if err != nil {
		return fmt.Errorf("could not set up ComfyUI's memory limit: %w", err)
	}
	return nil
}

// writeAllowance replaces the file atomically. It is not synced, because it is rewritten at every start.
func (p *Process) writeAllowance(allowance int64) error {
	file := filepath.Join(p.host.HookDir(), allowanceFile)
	if err := errors.Join(os.WriteFile(file+".new", fmt.Appendln(nil, p.cfg.Memory.limit, allowance), 0o600), os.Chmod(file+".new", 0o644)); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// joinMemoryPool puts a run of ComfyUI under the limit. Call leave with the result of program.Wait. It
// returns an error if the run was killed for lack of memory.
func (p *Process) joinMemoryPool(ctx context.Context, program *sandbox.Program) (leave func(ended error) error) {
	pool, generation := p.cfg.Memory, p.Generation()
	if pool == nil {
		return func(error) error { return nil }
	}
	p.say("memory limit: " + pool.String())
	recordKill := func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !slices.ContainsFunc(p.memoryKills, func(k memoryKill) bool { return k.generation == generation }) {
			p.memoryKills = append(p.memoryKills[max(0, len(p.memoryKills)-100):], memoryKill{generation, time.Now()})
		}
	}
	m := &poolMember{
		pid: program.PID(), children: program.Children, busy: p.cfg.Busy,
		kill: func() { recordKill(); program.Kill() },
		free: func() {
			go func() {
				ctx, cancel := context.WithTimeout(ctx, answerWithin)
				defer cancel()
				if err := p.client.Free(ctx); err != nil {
					p.log.Debug("could not free the memory of an idle ComfyUI process", "err", err)
				}
			}()
		},
		allow: func(allowance int64) {
			if p.host == nil {
				return
			}
			if err := p.writeAllowance(allowance); err != nil {
				p.log.Debug("could not update ComfyUI's memory allowance", "err", err)
			}
		},
	}
	pool.add(m)
	return func(ended error) error {
		how, ok := errors.AsType[*sandbox.Ended](ended)
		if !pool.remove(m, ok && how.Signal == syscall.SIGKILL && ctx.Err() == nil) {
			return nil
		}
		recordKill()
		return outOfMemoryError{fmt.Errorf("ComfyUI ran out of system memory and was stopped (the limit is %s)", humanize.IBytes(uint64(pool.limit)))}
	}
}

// KilledForMemory reports whether the run with this Generation was killed for lack of memory.
func (p *Process) KilledForMemory(generation int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.memoryKills, func(k memoryKill) bool { return k.generation == generation })
}

// MemoryKills counts the runs that were killed for lack of memory since a time.
func (p *Process) MemoryKills(since time.Time) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range p.memoryKills {
		if k.at.After(since) {
			n++
		}
	}
	return n
}
