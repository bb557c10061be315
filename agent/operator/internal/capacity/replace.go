package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// VerbReplace replaces a rented machine that isn't responding. Without room for another machine, it is
// refused with the code Quota unless the order is confirmed.
const VerbReplace = "renting/replace"

const (
	// replaceAfter is how long a machine may be silent during a class before another is ordered.
	replaceAfter = 2 * minute
	// maxProbes is how many machines in a row may fail to join, while no other can be reached,
	// before renting stops. One could be bad luck, and three outlast an outage of about an hour.
	maxProbes = 3
	// falseAlarmPause is how long early replacements stop for once one has proved unnecessary, so that an
	// unstable network can't cause a rental each time that it drops.
	falseAlarmPause = 3 * hour

	// releasedRecovered is the end of a replacement whose original responded again.
	releasedRecovered operations.Reason = "recovered"
)

// unresponsive reports whether a machine that had joined is offline, or its ComfyUI has stopped
// answering and isn't restarting.
func (o *observation) unresponsive(row operations.Rented) bool {
	member, _ := o.member(row.Name)
	if !row.Stage.Active() || row.Joined == 0 {
		return false
	}
	return !member.Here || row.Ready != 0 && !works(member) && len(member.Available()) == 0
}

// findSilent names the machines that have been unresponsive for replaceAfter while this server could
// have heard them.
func (c *Controller) findSilent(o *observation) (names []string) {
	if c.connectivity.cutOff(o.Now) {
		return nil
	}
	for _, row := range o.table.Renting.Machines {
		if !o.unresponsive(row) {
			continue
		}
		member, _ := o.member(row.Name)
		since := member.Seen
		if member.Here || row.Container && member.Seen == 0 {
			since = cmp.Or(c.lastWorked[row.Name], o.Now)
		}
		restarting := func(r verda.Replica) bool { return r.Started.UnixMilli() >= since-minute }
		if row.Container && slices.ContainsFunc(c.account.managed.replicas, restarting) {
			continue // Verda is already replacing it.
		}
		if o.Now-max(since, c.began, c.connectivity.outageEnded, c.connectivity.offTailnetAt) >= replaceAfter {
			names = append(names, row.Name)
		}
	}
	return names
}

// replacementOf returns the active machine that was rented in another's place.
func (o *observation) replacementOf(name string) (operations.Rented, bool) {
	for _, row := range o.table.Renting.Machines {
		if row.Replaces == name && row.Stage.Active() {
			return row, true
		}
	}
	return operations.Rented{}, false
}

// markSilent sets each machine's Silent and Redundant.
func (o *observation) markSilent(silent []string) {
	renting := o.table.Renting
	falseAlarm := slices.ContainsFunc(renting.Machines, func(row operations.Rented) bool {
		return row.Reason == releasedRecovered && o.Now-row.Released < falseAlarmPause
	})
	for i := range o.Machines {
		m := &o.Machines[i]
		row, rented := renting.Machine(m.Name)
		if !rented || m.Kind != Rented {
			continue
		}
		_, replaced := o.replacementOf(m.Name)
		due := o.InClass && !falseAlarm && !m.SettingUp && slices.Contains(silent, m.Name)
		m.Silent = o.unresponsive(row) && (replaced || due)
		original, _ := renting.Machine(row.Replaces)
		m.Redundant = original.Stage.Active() && !o.unresponsive(original)
	}
}

// nextToReplace names a silent machine that has no replacement yet, or returns "".
func (o *observation) nextToReplace() string {
	for _, m := range o.Machines {
		if _, replaced := o.replacementOf(m.Name); m.Silent && !replaced {
			return m.Name
		}
	}
	return ""
}

// probes counts the machines that were ordered since all of a class's machines went silent or
// failed to join, and that have not joined either. A tailnet outage looks the same as dead machines, so
// they are ordered one at a time. A machine that the admin rents by hand starts the count again.
func (o *observation) probes() (pending, failed int) {
	if !o.InClass || slices.ContainsFunc(o.members, func(m world.Machine) bool { return m.Here && o.isRented(m) }) {
		return 0, 0
	}
	var lastJoin, lastLoss, firstTimeout int64
	for _, row := range o.rowsOfKind() {
		lastJoin = max(lastJoin, row.Joined)
		switch {
		case o.unresponsive(row):
			lastLoss = o.Now
		case row.Reason == operations.ReleasedSilent && row.Released >= o.classFrom:
			lastLoss = max(lastLoss, row.Released)
		}
		if row.Joined != 0 || row.KeepUntil != 0 {
			failed, firstTimeout = 0, 0
		}
		switch {
		case row.Joined != 0, row.Adopted:
		case row.Stage.Active():
			pending++
		case row.Reason != operations.ReleasedNotJoined, row.Released < o.classFrom:
		case lastLoss > lastJoin, firstTimeout != 0 && row.Requested >= firstTimeout:
			failed++
		default: // one of the class's first machines
			firstTimeout = cmp.Or(firstTimeout, row.Released)
		}
	}
	if max(lastLoss, firstTimeout) <= lastJoin {
		return 0, 0
	}
	return pending, failed
}

// networkProblems reports that renting has stopped because no machine can reach the workshop.
func (o *observation) networkProblems() []status.Problem {
	if _, failed := o.probes(); failed < maxProbes || !o.Renting.On {
		return nil
	}
	return []status.Problem{condition.RentalsUnreachable.New(condition.Args{})}
}

// replaceByHand carries out VerbReplace.
func (c *Controller) replaceByHand(ctx context.Context, order orders.Replace) (string, error) {
	c.readAccount(ctx, false)
	o, _ := c.decide()
	row, err := findRented(o.table.Renting, order.Name)
	if err != nil {
		return "", err
	}
	switch replacement, replaced := o.replacementOf(row.Name); {
	case replaced:
		return fmt.Sprintf("%s is already being replaced by %s.", row.Name, replacement.Name), nil
	case !row.Stage.Active():
		return row.Name + " is already being deleted.", nil
	case !o.unresponsive(row):
		return "", cluster.Errorf(cluster.Conflict, "%s is responding or still starting, so it wasn't replaced. To delete it anyway, release it.", row.Name)
	}

	r := manualRequest(o.table, orders.Rent{})
	needed, reason := o.demand()
	r.name, r.replaces, r.reason = machineName(OrderID(ctx)), row.Name, reason
	if row.KeepUntil > o.Now {
		r.reason, r.keepUntil, r.spot = operations.ForAdmin, row.KeepUntil, row.Spot
	} else if needed == 0 || IsExtra(row) {
		return c.deleteSilent(ctx, o, row, order, "No other machine is needed at present.")
	}
	if err := checkRoom(o.table.Renting); cluster.CodeOf(err) == cluster.Quota {
		why := "You're at your maximum number of machines, so this one must be deleted before another can be rented."
		if r.keepUntil != 0 {
			why += " Unless the class or waiting jobs need it, you'll have to rent that one yourself."
		}
		if _, _, _, err := c.prepare(ctx, o.table, r); err != nil {
			why += " At present, renting would fail, because " + explainRefusal(err) + "."
		}
		return c.deleteSilent(ctx, o, row, order, why)
	} else if err != nil {
		return "", err
	}

	var next operations.Rented
	if order.DryRun {
		if next, _, _, err = c.prepare(ctx, o.table, r); err == nil {
			err = c.checkBudget(o.table, next)
		}
	} else {
		next, err = c.rent(ctx, o.table, r)
	}
	switch ordered := next.Revision != 0 && next.Stage.Active(); {
	case errors.Is(err, errBudgetTooLow):
		return c.deleteSilent(ctx, o, row, order, "The remaining budget doesn't cover another machine while this one is billed.")
	case err != nil && !ordered:
		return "", refused("Couldn't rent a replacement", err)
	}
	action := "Renting"
	if order.DryRun {
		action = "This would rent"
	}
	fate := "It will be deleted unless it responds again."
	if row.Adopted && row.KeepUntil > o.Now {
		fate = "It was adopted, so it is kept, and billed, until the time you chose."
	}
	return fmt.Sprintf("%s %s in %s (%s per hour) to replace %s. %s", action, c.account.typeLabel(next.Type), next.Location,
		world.InBothCurrencies(next.Price.Hour, next.Price.Currency, o.table.Ledger.Display), row.Name, fate), nil
}

// deleteSilent releases an unresponsive machine once the admin has accepted what could be lost.
func (c *Controller) deleteSilent(ctx context.Context, o *observation, row operations.Rented, order orders.Replace, why string) (string, error) {
	if !order.Confirm || order.DryRun {
		loss := "any result that hasn't reached the server. Those jobs will run again"
		if row.Adopted {
			loss = "any of your own files on it, and " + loss
		}
		return "", cluster.Errorf(cluster.Quota, "%s Deleting %s permanently erases its disk, with %s. Stored takes and the shared volume are kept.", why, row.Name, loss)
	}
	release(&row, operations.ReleasedSilent)
	o.recordFailure(&row)
	return "Deleting " + row.Name + ". Another machine will then be rented if the class or waiting jobs need one.", c.put(ctx, &row)
}
