package sandbox

import "golang.org/x/sys/unix"

// descendants lists the running processes below a program. macOS hands orphans to launchd, so they
// are recognised by their process group. An orphan that has left the group is not found.
func descendants(_, program int) []int {
	const zombie = 5 // SZOMB in sys/proc.h
	table, err := unix.SysctlKinfoProcSlice("kern.proc.all")
	if err != nil {
		return nil
	}
	related := map[int]bool{program: true}
	var found []int
	for grown := true; grown; {
		grown = false
		for i := range table {
			p := &table[i]
			pid := int(p.Proc.P_pid)
			if !related[pid] && p.Proc.P_stat != zombie && (related[int(p.Eproc.Ppid)] || int(p.Eproc.Pgid) == program) {
				related[pid], grown = true, true
				found = append(found, pid)
			}
		}
	}
	return found
}
