package comfyui

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// MemoryPool limits the total memory of a machine's ComfyUI processes. They share one limit, because
// a video job can need most of the machine while the other processes are idle.
//
// The pool polls, and kills a ComfyUI as soon as the limit is exceeded. The kernel alone would first
// evict the page cache, including the programs' own code, and can thrash for minutes. Where a cgroup
// is delegated, a slightly higher kernel limit catches allocations that outrun the polling.
type MemoryPool struct {
	log   *slog.Logger
	meter memoryMeter
	limit int64                // for all members together
	floor int64                // of the machine's available memory
	group *sandbox.MemoryGroup // nil if there is only polling

	mu           sync.Mutex
	members      []*poolMember
	kernelKills  int64
	kernelKilled time.Time // when that count last rose
}

// poolMember is one run of a ComfyUI. Its functions must not block.
type poolMember struct {
	pid      int
	children func() []int
	busy     func() bool
	kill     func()
	free     func()                // asks it to drop its caches
	allow    func(allowance int64) // tells it the size to which its main process may grow

	// Guarded by MemoryPool.mu.
	size, mainSize, allowance int64
	killed, freed             time.Time
}

const (
	pollMemory = 250 * time.Millisecond
	// releaseWithin is how long a killed or freed ComfyUI has to release its memory before the pool acts again.
	releaseWithin = 30 * time.Second
)

// NewMemoryPool sets up a limit in bytes, or with 0, all the memory but a reserve for the agent and its
// tools. It returns nil on systems other than Linux. Run must be called to enforce the limit.
func NewMemoryPool(limit int64, log *slog.Logger) *MemoryPool {
	p := newMemoryPool(os.DirFS("/"), limit, log)
	if p == nil {
		return nil
	}
	var err error
	if p.group, err = sandbox.NewMemoryGroup(p.limit+2*p.floor, p.floor); err != nil {
		log.Info("ComfyUI's memory limit is enforced by polling only", "limit", humanize.IBytes(uint64(p.limit)), "why", err)
	} else {
		log.Info("ComfyUI's memory limit is enforced by polling and by the kernel", "limit", humanize.IBytes(uint64(p.limit)))
	}
	return p
}

func newMemoryPool(root fs.FS, limit int64, log *slog.Logger) *MemoryPool {
	meter := memoryMeter{root}
	total, _ := meter.machine()
	if total == 0 {
		return nil
	}
	reserve := min(max(total/16, 768<<20), 8<<30, total/2)
	if limit == 0 {
		limit = total - reserve
	}
	return &MemoryPool{log: log, meter: meter, limit: min(limit, total-reserve*3/4), floor: reserve / 4, kernelKills: meter.kernelKills()}
}

// String describes the limit for ComfyUI's log.
func (p *MemoryPool) String() string {
	how := "the agent and the kernel"
	if p.group == nil {
		how = "the agent alone (no delegated cgroup memory controller is available)"
	}
	return fmt.Sprintf("%s for all ComfyUI processes on this machine, enforced by %s", humanize.IBytes(uint64(p.limit)), how)
}

// Run enforces the limit until ctx ends.
func (p *MemoryPool) Run(ctx context.Context) error {
	tick := time.NewTicker(pollMemory)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			p.enforce()
		case <-ctx.Done():
			if p.group != nil {
				if err := p.group.Close(); err != nil {
					p.log.Warn("could not remove ComfyUI's memory limit", "err", err)
				}
			}
			return nil
		}
	}
}

func (p *MemoryPool) add(m *poolMember) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members = append(p.members, m)
}

// remove takes out a member that has exited, and reports whether it was killed for lack of memory.
// sigkill says that it received a SIGKILL that the agent did not ask for.
func (p *MemoryPool) remove(m *poolMember, sigkill bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members = slices.DeleteFunc(p.members, func(other *poolMember) bool { return other == m })
	p.countKernelKills()
	return !m.killed.IsZero() || sigkill && time.Since(p.kernelKilled) < releaseWithin
}

func (p *MemoryPool) countKernelKills() {
	if n := p.meter.kernelKills(); n > p.kernelKills {
		p.kernelKills, p.kernelKilled = n, time.Now()
	}
}

func (p *MemoryPool) enforce() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.members) == 0 {
		return
	}
	p.countKernelKills()
	used, available := p.measure()
	largest := slices.MaxFunc(p.members, func(a, b *poolMember) int { return int(a.size>>10 - b.size>>10) })
	releasing := slices.ContainsFunc(p.members, func(m *poolMember) bool { return time.Since(m.killed) < releaseWithin })
	// If other programs have filled the machine, killing a small ComfyUI would not help.
	exhausted := used > p.limit || available < p.floor && largest.size > p.limit/8
	if exhausted && !releasing {
		largest.killed = time.Now()
		largest.kill()
		p.log.Warn("killed a ComfyUI process that ran out of memory", "pid", largest.pid, "size", humanize.IBytes(uint64(largest.size)), "limit", humanize.IBytes(uint64(p.limit)))
	}

	headroom := min(p.limit-used, available-p.floor)
	scarce := headroom < p.limit/5 && slices.ContainsFunc(p.members, func(m *poolMember) bool { return m.busy() })
	for _, m := range p.members {
		// An idle ComfyUI never looks at the free memory, so it would keep its caches.
		if scarce && m.size > p.limit/10 && time.Since(m.freed) > releaseWithin && !m.busy() {
			m.freed = time.Now()
			m.free()
		}
		if allowance := m.mainSize + headroom; max(allowance-m.allowance, m.allowance-allowance) > p.limit/256 {
			m.allowance = allowance
			m.allow(allowance)
		}
	}
}

// measure updates the members' sizes, and returns their total and the machine's available memory.
func (p *MemoryPool) measure() (used, available int64) {
	for _, m := range p.members {
		m.mainSize = p.meter.process(m.pid)
		m.size = m.mainSize
		for _, child := range m.children() {
			m.size += p.meter.process(child)
		}
		used += m.size
	}
	total, available := p.meter.machine()
	if p.group != nil {
		if exact, found := p.meter.group(p.group.Dir); found {
			return exact, available
		}
	}
	// The sum counts the pages that forked processes share more than once.
	return min(used, total-available), available
}
