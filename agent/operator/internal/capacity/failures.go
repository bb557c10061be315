package capacity

import (
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// After maxFailures machines in a row have failed, none is rented automatically for failurePause.
const (
	maxFailures  = 3
	failurePause = 12 * hour
)

// keepsFailing reports whether the newest machines were all paid for without being usable. A
// machine that the admin rents by hand starts the count again.
func keepsFailing(rows []operations.Rented, now int64) bool {
	failures := 0
	for _, row := range slices.Backward(rows) {
		switch {
		case failed(row) && now-row.Released < failurePause:
			failures++
		case row.Ready != 0:
			return false
		}
		if failures >= maxFailures {
			return true
		}
		if row.KeepUntil != 0 {
			return false
		}
	}
	return false
}

func failed(row operations.Rented) bool {
	switch row.Reason {
	case operations.ReleasedNotJoined, operations.ReleasedNotReady, operations.ReleasedSilent, operations.ReleasedFailed:
		return true
	}
	return row.Reason == operations.ReleasedReclaimed && row.Joined == 0
}

// machineProblems reports rented machines that failed or are not going away.
func machineProblems(o *observation, s *snapshot) (out []status.Problem) {
	rows := o.table.Renting.Machines
	for _, row := range rows {
		if row.Stage.Active() {
			continue
		}
		a, age := s.attempts[deleteTask(row.Name)], o.Now-row.Released
		switch {
		case a.err != nil && o.Now-a.failingSince >= tolerance:
			out = append(out, status.Problem{
				Level: status.Fail, Cause: "still on " + row.Name, Since: a.failingSince, Short: "Can't delete " + row.Name,
				What: fmt.Sprintf("machine %s or its disk couldn't be deleted and may still be billed: %v", row.Name, a.err), Cure: cure.DeleteAtVerda.Say(),
			})
		case row.Stage.Billable() && age > 2*budgetGrace:
			out = append(out, status.Problem{
				Level: status.Warn, Cause: "still on " + row.Name, Since: row.Released, Short: row.Name + " is still being billed",
				What: fmt.Sprintf("machine %s was released %d minutes ago and is still being billed. %s", row.Name, age/minute, describe(row)), Cure: cure.StopItsJobs.Say(),
			})
		case failed(row) && age < hour:
			out = append(out, status.Problem{
				Level: status.Warn, Cause: "rental " + row.Name, Since: row.Released, Short: row.Name + " failed and was released",
				What: fmt.Sprintf("machine %s was released because %s", row.Name, cause(row.Reason)), Cure: cure.TryOneMachine.Say(),
			})
		}
	}
	if o.Renting.On && o.Now-s.replicasFailed < failurePause {
		out = append(out, status.Problem{
			Level: status.Fail, Cause: "renting paused", Since: s.replicasFailed, Short: "Containers are paused",
			What: fmt.Sprintf("no container replica was ready after %d minutes, so containers are paused for %d hours or until you save the renting settings again", joinLimit/minute, failurePause/hour), Cure: cure.CheckScaling.Say(),
		})
	}
	if o.Renting.On && keepsFailing(rows, o.Now) {
		out = append(out, status.Problem{
			Level: status.Fail, Cause: "renting paused", Short: "Automatic renting is paused",
			What: fmt.Sprintf("%d rented machines in a row have failed, so no more will be rented automatically for %d hours", maxFailures, failurePause/hour), Cure: cure.TryOneMachine.Say(),
		})
	}
	return out
}
