package sandbox

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// descendants lists the running processes below a guard, which adopts its program's orphans. It
// runs between jobs, so it avoids reading the whole process table where the kernel allows.
func descendants(guard, _ int) []int {
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		return strays(nil, 0, guard)
	}
	var found []int
	for parents := []int{guard}; len(parents) > 0; parents = parents[1:] {
		tasks := fmt.Sprintf("/proc/%d/task", parents[0])
		threads, _ := os.ReadDir(tasks) // The process may have exited.
		for _, thread := range threads {
			list, _ := os.ReadFile(filepath.Join(tasks, thread.Name(), "children"))
			for field := range strings.FieldsSeq(string(list)) {
				if pid, err := strconv.Atoi(field); err == nil && isRunning(pid) {
					found, parents = append(found, pid), append(parents, pid)
				}
			}
		}
	}
	return found
}

// isRunning reports whether a process exists and is not a zombie.
func isRunning(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	// The state follows the name, which is in parentheses and may itself contain any.
	state := bytes.LastIndexByte(stat, ')') + 2
	return err == nil && state < len(stat) && stat[state] != 'Z' && stat[state] != 'X'
}
