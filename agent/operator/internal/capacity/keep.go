package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/dustin/go-humanize/english"
)

// keepUntil is when a machine that the admin asked for becomes subject to the usual rules.
func keepUntil(until int64) (int64, error) {
	now := world.Now()
	if until != 0 && (until <= now || until > now+longestKeep) {
		return 0, invalid("Choose an end time within the next seven days.")
	}
	return cmp.Or(until, now+defaultKeep), nil
}

// keepsOSVolume reports whether an adopted instance has gone while its OS volume is still promised.
func keepsOSVolume(row operations.Rented, now int64) bool {
	return row.Adopted && row.Stage == operations.StageCleaning && row.Reason == operations.ReleasedReclaimed && row.KeepUntil > now
}

// hasReplacement reports whether another instance has a row's hostname or OS volume.
func (a *account) hasReplacement(row operations.Rented) bool {
	return slices.ContainsFunc(a.instances, func(in seenInstance) bool {
		return in.ID != row.Instance && in.Billed() && (in.Hostname == row.Name || in.OSVolume != "" && in.OSVolume == row.OSVolume)
	})
}

func (c *Controller) turnOff(ctx context.Context, _ orders.Base) (string, error) {
	settings := c.Operations().Renting.Settings
	settings.On = false
	if err := c.Commit(ctx, &operations.SetRenting{RentingSettings: settings}); err != nil {
		return "", err
	}
	return "Renting is off." + c.describeEffects(), nil
}

// describeEffects names the machines that the renting settings release, and the adopted ones that
// are kept in spite of them. Each sentence begins with a space.
func (c *Controller) describeEffects() (words string) {
	o, d := c.decide()
	var released []string
	for _, choice := range d.Release {
		if choice.Reason == operations.ReleasedRentingOff || choice.Reason == operations.ReleasedOverLimit {
			released = append(released, choice.Name)
		}
	}
	if len(released) > 0 {
		words = fmt.Sprintf(" %s will be deleted once any running jobs have finished.", english.WordSeries(released, "and"))
	}
	if slices.ContainsFunc(o.table.Renting.Machines, func(row operations.Rented) bool {
		return rentsMachines(o.Renting) && row.Stage.Active() && (row.Container || o.Renting.Containers)
	}) {
		words += " GPUs that are already running keep their old settings until they are released."
	}
	allowed := int(o.Renting.MaxMachines)
	if !o.Renting.On || o.Renting.Deployment != "" {
		allowed = 0
	}
	for i, choice := range d.Wanted {
		if row, _ := o.table.Renting.Machine(choice.Name); i >= allowed && row.Adopted {
			words += fmt.Sprintf(" The adopted machine %s is kept, and billed, until %s. Release it to delete it sooner.", row.Name, c.clock(row.KeepUntil))
		}
	}
	return words
}

// findRented returns the row of a machine that has not been deleted, by its hostname or its name in the workshop.
func findRented(renting operations.Renting, name string) (operations.Rented, error) {
	i := slices.IndexFunc(renting.Machines, func(row operations.Rented) bool {
		return row.Stage != operations.StageDeleted && (row.Hosts(name) || row.Number > 0 && name == fmt.Sprint("GPU ", row.Number))
	})
	if i < 0 {
		return operations.Rented{}, cluster.Errorf(cluster.NotFound, "This workshop has no rented or adopted machine named %.60q.", name)
	}
	return renting.Machines[i], nil
}

func (c *Controller) releaseByHand(ctx context.Context, name string) (string, error) {
	row, err := findRented(c.Operations().Renting, name)
	if err != nil {
		return "", err
	}
	if now := world.Now(); keepsOSVolume(row, now) {
		row.KeepUntil = now
		return "The OS volume of " + row.Name + " will be deleted.", c.put(ctx, &row)
	}
	if !row.Stage.Active() {
		return row.Name + " is already being deleted.", nil
	}
	release(&row, operations.ReleasedByAdmin)
	observe(c.World).recordFailure(&row, c.snapshot())
	if err := c.put(ctx, &row); err != nil {
		return "", err
	}
	words := row.Name + " will finish its jobs and then be deleted."
	o, _ := c.decide()
	if _, why := o.demand(); why != "" {
		words += " Another GPU will be rented if needed " + purpose(why) + ". To prevent that, turn renting off."
	}
	return words, nil
}

func (c *Controller) adopt(ctx context.Context, o orders.Adopt) (string, error) {
	until, err := keepUntil(o.Until)
	if err != nil {
		return "", err
	}
	if err := c.refresh(ctx); err != nil {
		return "", err
	}
	matches := slices.DeleteFunc(slices.Clone(c.account.instances), func(in seenInstance) bool { return in.Hostname != o.Name || !in.Billed() })
	if len(matches) != 1 {
		return "", cluster.Errorf(cluster.NotFound, "Your Verda account has %d instances with the hostname %.60q. Enter a hostname that matches exactly one.", len(matches), o.Name)
	}
	in, renting := matches[0], c.Operations().Renting
	old, known := renting.Machine(in.Hostname)
	if known && old.Stage != operations.StageDeleted {
		return in.Hostname + " already belongs to this workshop.", nil
	}
	if in.GPUs == 0 || serverOn(c.Nodes(), in.Hostname) != "" {
		return "", invalid("%s can't be adopted because it has no GPU or is one of the workshop's servers.", in.Hostname)
	}
	if c.isUnrecorded(renting, in) {
		return c.manageAgain(ctx, o.Until)
	}
	if err := checkRoom(renting); err != nil {
		return "", err
	}
	price := c.account.price(in.Instance)
	if err := Funds(c.Operations()).Check(spending.Manual, price, price.Hour*shortestRental/hour); errors.Is(err, spending.BudgetSpent) {
		return "", cluster.Errorf(cluster.Conflict, "%s wasn't adopted: the budget is spent or nearly spent, so the machine and its OS volume would be deleted almost immediately. Raise the budget first, or delete it in the Verda console.", in.Hostname)
	}
	row := operations.Rented{
		Revision: old.Revision, Name: in.Hostname, Stage: operations.StageRunning, Reason: operations.ForAdmin, Adopted: true,
		Type: in.Type, Location: in.Location, Spot: in.Spot, Price: price,
		Instance: in.ID, OSVolume: in.OSVolume, Requested: world.Now(), KeepUntil: until, After: renting.Newest(),
	}
	words := fmt.Sprintf("Adopted %s. It will be kept until %s, unless the budget runs out. After that, the machine and everything on its OS volume will be deleted once it is no longer needed.", row.Name, c.clock(until))
	return words, c.put(ctx, &row)
}

// HandOver gives a rehearsal's machine to a class that is warming up or in progress, and reports whether there is one.
func (c *Controller) HandOver(ctx context.Context, name string) (bool, error) {
	defer c.lock()()
	o, _ := c.decide()
	row, err := findRented(o.table.Renting, name)
	if _, why := o.demand(); err != nil || why != operations.ForClass || !row.Stage.Active() {
		return false, err
	}
	row.Reason, row.KeepUntil = operations.ForClass, 0
	return true, c.put(ctx, &row)
}
