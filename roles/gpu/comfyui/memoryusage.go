package comfyui

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// memoryMeter reads Linux's memory figures from a root file system. It never counts the page cache,
// which holds the model files and which the kernel can reclaim.
type memoryMeter struct{ root fs.FS }

// MachineMemory returns the memory that the agent and its children can have, and how much of it is
// free or page cache. Both are 0 on systems other than Linux.
func MachineMemory() (total, available int64) { return memoryMeter{os.DirFS("/")}.machine() }

// sum adds up the named counters of a file that has one "name value [kB]" on each line.
func (m memoryMeter) sum(file string, names ...string) (total int64, found bool) {
	raw, _ := fs.ReadFile(m.root, file) // A missing file has no counters.
	for line := range strings.Lines(string(raw)) {
		fields := strings.Fields(line)
		if len(fields) < 2 || !slices.Contains(names, fields[0]) {
			continue
		}
		n, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil {
			continue
		}
		if len(fields) > 2 {
			n <<= 10
		}
		total, found = total+n, true
	}
	return total, found
}

// process returns the memory of one process, or 0 if it has exited.
func (m memoryMeter) process(pid int) int64 {
	n, _ := m.sum("proc/"+strconv.Itoa(pid)+"/status", "RssAnon:", "RssShmem:", "VmSwap:")
	return n
}

// group returns the memory of a control group of either version.
func (m memoryMeter) group(dir string) (int64, bool) {
	file := path.Join(strings.TrimPrefix(dir, "/"), "memory.stat")
	if n, found := m.sum(file, "total_rss", "total_shmem"); found {
		return n, true
	}
	return m.sum(file, "anon", "shmem")
}

// kernelKills counts the processes that the kernel has killed for lack of memory.
func (m memoryMeter) kernelKills() int64 {
	n, _ := m.sum("proc/vmstat", "oom_kill")
	return n
}

// machine returns the memory that this process and its children can have, and how much of it is
// available, by the tightest of the machine's RAM and the limits of its service or container.
func (m memoryMeter) machine() (total, available int64) {
	total, _ = m.sum("proc/meminfo", "MemTotal:")
	available, found := m.sum("proc/meminfo", "MemAvailable:")
	if !found {
		available = total
	}
	groups, _ := fs.ReadFile(m.root, "proc/self/cgroup") // Without it, there are no limits.
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 || parts[1] != "" && parts[1] != "memory" {
			continue
		}
		tree, file := "sys/fs/cgroup", "memory.max"
		if parts[1] == "memory" {
			tree, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		}
		for dir := path.Join(tree, parts[2]); strings.HasPrefix(dir, tree); dir = path.Dir(dir) {
			raw, _ := fs.ReadFile(m.root, path.Join(dir, file)) // Most groups have no limit.
			limit, err := strconv.ParseInt(strings.TrimSpace(string(raw)), 10, 64)
			if err != nil || limit >= 1<<60 {
				continue
			}
			used, _ := m.group(dir)
			total, available = min(total, limit), min(available, limit-used)
		}
	}
	return total, available
}
