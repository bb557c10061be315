package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The two control groups that NewMemoryGroup creates. Version 2 only lets a group limit its
// children if it has no processes of its own, so the agent moves into one of them.
const (
	agentGroup    = "comfyume-agent"
	programsGroup = "comfyui"
)

// MemoryGroup is a control group in which the kernel limits the total memory of several programs.
type MemoryGroup struct {
	// Dir is the group's folder, for Config.Group.
	Dir string
}

// NewMemoryGroup creates a group whose programs may use limit bytes and no swap, and protects
// reserved bytes of this process's memory from them. It needs a control group with the memory
// controller that holds nothing but this process and its children, as systemd's Delegate= provides.
func NewMemoryGroup(limit, reserved int64) (*MemoryGroup, error) {
	own := ownGroup()
	if own == "" {
		return nil, errors.New("this system does not use cgroup v2")
	}
	return newMemoryGroup(own, limit, reserved)
}

func newMemoryGroup(root string, limit, reserved int64) (*MemoryGroup, error) {
	if filepath.Base(root) == agentGroup { // This process has been moved before.
		root = filepath.Dir(root)
	}
	if !slices.Contains(readWords(root, "cgroup.controllers"), "memory") {
		return nil, errors.New("the agent's cgroup has no memory controller")
	}
	members, ours := readWords(root, "cgroup.procs"), append(strays(nil, 0, os.Getpid()), os.Getpid())
	for _, member := range members {
		if pid, err := strconv.Atoi(member); err != nil || !slices.Contains(ours, pid) {
			return nil, errors.New("the agent shares its cgroup with other programs")
		}
	}
	agent, programs := filepath.Join(root, agentGroup), filepath.Join(root, programsGroup)
	for _, dir := range []string{agent, programs} {
		if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("cgroup delegation is not enabled for the agent: %w", err)
		}
	}
	if err := writeControl(agent, "cgroup.procs", os.Getpid()); err != nil {
		return nil, err
	}
	for _, child := range readWords(root, "cgroup.procs") {
		_ = writeControl(agent, "cgroup.procs", child) // It may have exited. Otherwise the next step fails.
	}
	if err := writeControl(root, "cgroup.subtree_control", "+memory"); err != nil {
		return nil, err
	}
	g := &MemoryGroup{Dir: programs}
	if err := errors.Join(writeControl(programs, "memory.max", limit), writeControl(agent, "memory.min", reserved)); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	_ = writeControl(programs, "memory.swap.max", 0) // A kernel without swap accounting lacks this file.
	return g, nil
}

// Close removes the limit. While it is set, no process can be started in the agent's original group.
func (g *MemoryGroup) Close() error {
	return writeControl(filepath.Dir(g.Dir), "cgroup.subtree_control", "-memory")
}

func readWords(dir, name string) []string {
	raw, _ := os.ReadFile(filepath.Join(dir, name)) // A missing file lists nothing.
	return strings.Fields(string(raw))
}

func writeControl(dir, name string, value any) error {
	return os.WriteFile(filepath.Join(dir, name), fmt.Append(nil, value), 0o600)
}
