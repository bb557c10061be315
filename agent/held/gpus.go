package held

import (
	"github.com/ahelme/comfyume/cluster/status"
)

// GPU is a GPU that is online or starting.
type GPU struct {
	DrainedBy string // as in status.Node.Drained
	Paused    bool
}

// GPUs tells participants, in a clause, why none of the GPUs may start a job. It returns "" if one
// may, or if there is simply none online. budgetSpent is only called when that matters.
func GPUs(all []GPU, budgetSpent func() bool) string {
	var byPerson, byTimetable, byBudget bool
	for _, g := range all {
		switch {
		case g.DrainedBy == "" && !g.Paused:
			return ""
		case g.DrainedBy == status.DrainedByTimetable:
			byTimetable = true
		case g.DrainedBy == status.DrainedByBudget, g.DrainedBy == status.DrainedByRenting:
			byBudget = true
		default:
			byPerson = true
		}
	}
	switch {
	case (byBudget || !byPerson) && budgetSpent():
		return "the workshop's GPU budget has been spent"
	case byPerson:
		return "the instructor has paused the GPUs"
	case byTimetable:
		return "the class has ended, so the GPUs aren't starting new jobs"
	}
	return ""
}
