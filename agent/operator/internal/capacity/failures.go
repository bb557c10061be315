package capacity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	// A machine is deleted if it has not joined or become ready this long after its order, or if
	// its ComfyUI has stopped answering for silenceLimit.
	joinLimit    = 20 * minute
	readyLimit   = hour
	silenceLimit = 10 * minute
	// Outside a class, a machine that is offline is deleted once it has had no job for
	// offlineIdleLimit, provided that this leader has missed it for offlineGrace. A new leader
	// starts the grace again, so the two plus an election and the deletion must fit into ten minutes.
	offlineIdleLimit = 6 * minute
	offlineGrace     = 3 * minute
	// driverLimit allows for a GPU driver that is still loading after the first boot.
	driverLimit = 4 * minute

	// After maxFailures machines in a row have failed, none is rented automatically for failurePause.
	// A class has been budgeted for, so it tries one machine again after classRetryPause.
	maxFailures     = 3
	failurePause    = 12 * hour
	classRetryPause = 15 * minute
)

// failure returns why an active machine must be released, or "".
func (c *Controller) failure(o *observation, row operations.Rented, member world.Machine) operations.Reason {
	if row.Container && member.Host.KeyExposed != "" {
		return releasedKeyExposed
	}
	if _, failed := failedGPUCheck(member); failed && !row.Adopted {
		return operations.ReleasedGPUCheck
	}
	if o.Now-c.began < reportTime || c.connectivity.cutOff(o.Now) || row.Adopted && row.KeepUntil > o.Now {
		return ""
	}
	// Time during an outage of the server does not count.
	elapsed := func(since int64) int64 { return o.Now - max(since, c.connectivity.outageEnded) }
	resumedSetup := o.Now-c.began < readyLimit && c.began > row.Requested && c.Host != nil && c.Host.SettingUp(member.Name)
	silence := elapsed(c.lastWorked[row.Name])
	unneeded := !o.InClass && row.KeepUntil <= o.Now && !member.Here && slices.ContainsFunc(o.Machines, func(m Machine) bool {
		return m.Name == row.Name && elapsed(m.IdleSince) >= offlineIdleLimit
	})
	why, since := operations.Reason(""), row.Requested
	switch {
	case ownDiskFull(member) && min(silence, elapsed(row.Joined)) >= idleLimit:
		why = releasedOwnDiskFull
	case row.Joined == 0 && elapsed(since) >= joinLimit:
		why = operations.ReleasedNotJoined
	case row.Ready == 0 && elapsed(since) >= readyLimit && !resumedSetup:
		why = operations.ReleasedNotReady
	case row.Ready == 0 && o.unresponsive(row) && elapsed(max(member.Seen, c.began)) >= silenceLimit:
		why, since = operations.ReleasedSilent, member.Seen
	case row.Ready != 0 && (silence >= silenceLimit || unneeded && silence >= offlineGrace):
		why, since = operations.ReleasedSilent, c.lastWorked[row.Name]
	}
	if why != "" && !member.Here && c.interrupted(since) {
		return operations.ReleasedInterrupted
	}
	return why
}

// failedGPUCheck returns why none of a machine's GPUs can compute, which includes having no driver.
func failedGPUCheck(m world.Machine) (operations.GPUCheck, bool) {
	if setup := m.Report.Tasks[operations.SetUp]; setup.Phase == operations.Driver && setup.Failed && setup.Seconds*second >= driverLimit {
		return operations.GPUCheck{Cause: "No working GPU driver was found.", Lines: setup.Lines}, true
	}
	return m.Report.FailedGPUCheck()
}

// recordFailure copies a machine's own account of its failure into its row, which outlives it.
func (o *observation) recordFailure(row *operations.Rented) {
	member, _ := o.member(row.Name)
	setup := member.Report.Tasks[operations.SetUp]
	if row.Reason == releasedKeyExposed {
		row.Failure = "It can't run jobs safely, so rent machines instead. " + member.Host.KeyExposed
	} else if check, failed := failedGPUCheck(member); failed {
		row.Failure, row.Log = strings.TrimSpace(check.Cause+" "+check.Fix), strings.Join(check.Lines, "\n")
	} else if setup.Failed && row.Ready == 0 { // a machine that was never ready has seen no participant's job
		row.Failure, row.Log = fmt.Sprintf("Setup failed at the %s step.", setup.Phase), strings.Join(setup.Lines, "\n")
	}
}

// whyUnusable says why a machine that is still rented cannot run jobs, or returns "".
func (o *observation) whyUnusable(row operations.Rented) string {
	member, _ := o.member(row.Name)
	if _, failed := failedGPUCheck(member); failed {
		return cause(operations.ReleasedGPUCheck)
	}
	switch {
	case row.Joined == 0 && o.Now-row.Requested >= joinLimit:
		return cause(operations.ReleasedNotJoined)
	case !member.Here && member.Seen != 0 && o.Now-member.Seen >= silenceLimit:
		return cause(operations.ReleasedSilent)
	}
	return ""
}

// rentingPaused reports whether recent failures forbid another automatic rental now.
func (o *observation) rentingPaused() bool {
	if pending, failed := o.probes(); pending > 0 || failed >= maxProbes || o.keyExposed() {
		return true
	}
	rows := o.rowsWithSilentReleased()
	if !keepsFailing(rows, o.Now) {
		return false
	}
	return !o.InClass || slices.ContainsFunc(rows, func(row operations.Rented) bool {
		return row.Stage.Active() && row.Ready == 0 && !row.Adopted || failed(row) && o.Now-row.Released < classRetryPause
	})
}

// rowsOfKind returns the machines or the containers, whichever are rented now. The failures of one kind
// must not pause the other.
func (o *observation) rowsOfKind() []operations.Rented {
	return slices.DeleteFunc(slices.Clone(o.table.Renting.Machines), func(row operations.Rented) bool { return row.Container != o.Renting.Containers })
}

// keyExposed reports whether the last container couldn't hide its key, as the next wouldn't either.
func (o *observation) keyExposed() bool {
	for _, row := range slices.Backward(o.rowsOfKind()) {
		if row.Joined != 0 {
			return row.Reason == releasedKeyExposed && o.Now-row.Released < failurePause
		}
	}
	return false
}

// rowsWithSilentReleased returns the rows as they will be if the silent machines stay silent, so that
// replacing them early can't outrun the count of failures.
func (o *observation) rowsWithSilentReleased() []operations.Rented {
	rows := o.rowsOfKind()
	for i, row := range rows {
		if slices.ContainsFunc(o.Machines, func(m Machine) bool { return m.Name == row.Name && m.Silent }) {
			member, _ := o.member(row.Name)
			rows[i].Reason, rows[i].Released = operations.ReleasedSilent, cmp.Or(member.Seen, o.Now)+silenceLimit
		}
	}
	return rows
}

// keepsFailing reports whether the newest machines were all paid for without being usable. A
// machine that the admin rents by hand, or that worked for an hour, starts the count again.
func keepsFailing(rows []operations.Rented, now int64) bool {
	failures, lastSilent := 0, int64(0)
	for _, row := range slices.Backward(rows) {
		silent := row.Reason == operations.ReleasedSilent
		switch {
		case silent && max(lastSilent-row.Released, row.Released-lastSilent) < reportTime: // machines that go silent together share one cause
		case failed(row) && now-row.Released < failurePause:
			failures++
		case row.Ready != 0:
			return false
		}
		if silent {
			lastSilent = row.Released
		}
		if failures >= maxFailures {
			return true
		}
		if row.KeepUntil != 0 || row.Ready != 0 && row.Released-row.Ready >= hour {
			return false
		}
	}
	return false
}

// failed reports whether a machine was released through its own fault, or Verda's.
func failed(row operations.Rented) bool {
	switch row.Reason {
	case operations.ReleasedNotJoined, operations.ReleasedNotReady, operations.ReleasedSilent, operations.ReleasedFailed, operations.ReleasedGPUCheck, releasedOwnDiskFull, releasedKeyExposed:
		return true
	}
	return row.Reason == operations.ReleasedReclaimed && row.Joined == 0
}

// timedOut reports whether a machine was released only because nothing was heard from it.
func timedOut(row operations.Rented) bool {
	switch row.Reason {
	case operations.ReleasedNotJoined, operations.ReleasedNotReady, operations.ReleasedSilent, operations.ReleasedInterrupted:
		return true
	}
	return false
}

// preferWorking moves the types whose GPU check failed recently behind the others.
func preferWorking(types []string, rows []operations.Rented, now int64) []string {
	failures := map[string]int{}
	for _, row := range rows {
		if row.Reason == operations.ReleasedGPUCheck && now-row.Released < failurePause {
			failures[row.Type]++
		}
	}
	return slices.SortedStableFunc(slices.Values(types), func(a, b string) int { return failures[a] - failures[b] })
}

// machineProblems reports rented machines that failed or are not going away.
func machineProblems(o *observation, s *snapshot) (out []status.Problem) {
	for _, row := range o.table.Renting.Machines {
		if row.Stage.Active() {
			out = append(out, o.adoptedProblems(row)...)
			continue
		}
		a, age := s.attempts[deleteTask(row.Name)], o.Now-row.Released
		switch {
		case a.err != nil && o.Now-a.failingSince >= tolerance:
			out = append(out, condition.RentalNotDeleted.New(condition.Args{
				Name: row.Name, Since: a.failingSince,
				Detail: fmt.Sprintf("machine %s or its disk couldn't be deleted and may still be billed: %v", row.Name, a.err),
			}))
		case row.Stage.Billable() && age > 2*budgetGrace:
			out = append(out, condition.RentalStillBilled.New(condition.Args{
				Name: row.Name, Since: row.Released,
				Detail: fmt.Sprintf("machine %s was released %d minutes ago and is still being billed. %s", row.Name, age/minute, describe(row)),
			}))
		case failed(row) && age < hour:
			args := condition.Args{Name: row.Name, Value: cause(row.Reason), Since: row.Released}
			args.Detail = fmt.Sprintf("machine %s was released because %s%s", row.Name, args.Value, quoteFailure(row))
			if row.Failure != "" {
				args.Cure = cure.SeeRentalLog.Say()
			}
			out = append(out, condition.RentalFailed.New(args))
		}
	}
	return out
}

// quoteFailure returns a machine's own account of its failure as a further sentence, or "".
func quoteFailure(row operations.Rented) string {
	if row.Failure == "" {
		return ""
	}
	return fmt.Sprintf(". It reported: %q", row.Failure)
}

// pauseProblems reports that repeated failures have paused automatic renting.
func pauseProblems(o *observation, s *snapshot) (out []status.Problem) {
	if o.Renting.On && o.Now-s.replicasFailed < o.replicaPause() {
		out = append(out, condition.ContainersPaused.New(condition.Args{
			Since:  s.replicasFailed,
			Detail: fmt.Sprintf("no container replica was ready after %d minutes, so containers are paused for %d hours (%d minutes during a class) or until you save the renting settings again", joinLimit/minute, failurePause/hour, classRetryPause/minute),
		}))
	}
	if o.Renting.On && o.keyExposed() {
		return append(out, condition.ContainersPaused.New(condition.Args{
			Detail: "a container couldn't hide its Tailscale key from ComfyUI, so it took no jobs and containers are paused. Choose Machines in the renting settings",
		}))
	}
	if o.Renting.On && o.networkProblems() == nil && keepsFailing(o.rowsWithSilentReleased(), o.Now) {
		effect := fmt.Sprintf("no more will be rented automatically for %d hours, except during a class", failurePause/hour)
		if o.InClass {
			effect = fmt.Sprintf("only one is tried at a time, %d minutes after the last failure", classRetryPause/minute)
		}
		out = append(out, condition.RentingPaused.New(condition.Args{
			Detail: fmt.Sprintf("%d rented machines in a row have failed, so %s", maxFailures, effect),
		}))
	}
	return out
}

// adoptedProblems asks the admin about an adopted machine that a rented one would have been deleted for.
func (o *observation) adoptedProblems(row operations.Rented) []status.Problem {
	why := o.whyUnusable(row)
	if !row.Adopted || why == "" {
		return nil
	}
	o.recordFailure(&row)
	what := fmt.Sprintf("the adopted machine %s can't run jobs because %s, and is still billed at %s per hour", row.Name, why, status.Money(row.Price.Hour, row.Price.Currency))
	return []status.Problem{condition.AdoptedUnusable.New(condition.Args{
		Name: row.Name, Value: why,
		Detail: what + quoteFailure(row),
	})}
}
