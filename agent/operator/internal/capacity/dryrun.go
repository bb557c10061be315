package capacity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// VerbDryRun checks the stored settings. Its answer is "" if they rent no machines, and what it
// finds is among the plan's renting problems.
const VerbDryRun = "renting/dry-run"

// dryRunResult records whether each chosen type could be ordered now, regardless of stock.
type dryRunResult struct {
	at       int64
	orders   []string // the types that could be ordered, each with its image
	problems []status.Problem
}

func rentsMachines(s operations.RentingSettings) bool { return s.On && s.Deployment == "" }

// tryOrders prepares an order for each type, and sends none. It returns an error only if a failure
// that may pass kept it from finishing.
func (c *Controller) tryOrders(ctx context.Context, s operations.RentingSettings) (result dryRunResult, err error) {
	result.at = world.Now()
	describe := func(subject, label string, failure error) condition.Args {
		what, args := "renting "+subject, condition.Args{Name: subject, Label: label, Value: explainRefusal(failure)}
		switch {
		case verda.Temporary(failure) || errors.Is(failure, verda.ErrUnauthorized) || cluster.CodeOf(failure) == cluster.Unavailable || ctx.Err() != nil:
			err = failure
		case errors.Is(failure, verda.ErrNoImage):
			what, args.Cure = "renting", cure.NameImage.Say() // the error names the type
		}
		args.Detail = fmt.Sprintf("%s would fail: %s", what, strings.TrimSuffix(failure.Error(), "."))
		return args
	}
	if failure := c.tryAnyOrder(ctx, s); failure != nil {
		result.problems = append(result.problems, condition.DryRunFailed.New(describe("a machine", "", failure)))
		return result, err
	}
	var failures []condition.Args
	types := slices.Clone(s.Types)
	for _, offer := range c.account.choice(operations.Renting{Settings: s}).Order() {
		if !slices.Contains(s.Types, offer.Type) {
			types = append(types, offer.Type)
		}
	}
	if len(types) == 0 {
		failures = append(failures, describe("a machine", "", c.account.whyNoType(s)))
	}
	for i, name := range types {
		if i >= len(s.Types) && len(result.orders) > 0 { // The workshop's own choices only need to include one that works.
			break
		}
		image, failure := c.tryType(ctx, s, name)
		if failure == nil {
			result.orders = append(result.orders, name+" with the image "+image)
			continue
		}
		failures = append(failures, describe(name, c.account.typeLabel(name), failure))
		if err != nil {
			return result, err
		}
	}
	for i, args := range failures {
		kind := condition.DryRunTypeFailed
		if i == 0 && len(result.orders) == 0 {
			kind = condition.DryRunFailed
		} else if !slices.Contains(s.Types, args.Name) {
			continue
		}
		result.problems = append(result.problems, kind.New(args))
	}
	return result, nil
}

// whyNoType explains why no type is within the highest price.
func (a *account) whyNoType(s operations.RentingSettings) error {
	var cheapest int64
	choice := a.choice(operations.Renting{Settings: s})
	for _, offer := range a.workload.Rank(choice.Offers, s.Spot, s.MaxMachines) {
		if hourly := choice.LowestPrice(offer); cheapest == 0 || hourly < cheapest {
			cheapest = hourly
		}
	}
	if cheapest == 0 {
		return errors.New("no GPU type appears to fit your templates, so you need to choose a preferred type")
	}
	return fmt.Errorf("the cheapest GPU that fits your templates costs %s per hour, which is %w", a.workload.Money(cheapest, a.currency), errOverPrice)
}

// typeLabel names a GPU type as the renting settings do.
func (a *account) typeLabel(name string) string {
	if t, known := findType(slices.Concat(a.types, a.containerTypes), name); known {
		return fmt.Sprintf("%d × %s", t.GPUs, t.Model)
	}
	return "one of your GPU types"
}

// tryAnyOrder checks what the orders of all types have in common.
func (c *Controller) tryAnyOrder(ctx context.Context, s operations.RentingSettings) error {
	if currency := c.account.balance.Currency; currency != "" && verda.PriceCurrency(currency) != currency {
		return fmt.Errorf("your Verda account is in %.10q, but this version can only keep a budget for accounts in EUR or USD", currency)
	}
	_, in, err := c.baseOrder(ctx, s, machineName(""))
	if err != nil {
		return err
	}
	in.CheckOnly = true
	if s.Containers {
		err = c.dryRunContainer(ctx, c.Verda.WithDryRun(func(string) {}), purchase{settings: s})
	} else {
		_, err = c.Host.Invite(ctx, in)
	}
	if err != nil {
		return fmt.Errorf("it wouldn't be able to join: %w", err)
	}
	return nil
}

func (c *Controller) tryType(ctx context.Context, s operations.RentingSettings, name string) (image string, err error) {
	switch t, known := c.account.typeFor(s, name); {
	case !known || !t.Rentable():
		return "", fmt.Errorf("it isn't a GPU type that Verda offers for rent. Verda offers %s", c.account.typeNames(s))
	case t.Price(s.Location, s.Spot) <= 0:
		return "", errors.New("there is no price for it in Verda's list, so the budget couldn't limit it")
	}
	if err := c.account.checkType(s, name, s.Spot); err != nil {
		return "", err
	}
	return c.image(ctx, s, name)
}

// repeatDryRun finds a change at Verda before a class does.
func (c *Controller) repeatDryRun(ctx context.Context, s operations.RentingSettings) {
	last, now, interval := &c.account.dryRun, world.Now(), int64(hour)
	if len(last.problems) > 0 {
		interval = 5 * minute
	}
	if !rentsMachines(s) || c.account.typesFor(s) == nil || now-c.began < reportTime || now-last.at < interval {
		return
	}
	last.at = now
	_ = update(last)(c.tryOrders(ctx, s)) // callProblems reports it if Verda stays unreachable
}

// dryRunNow carries out VerbDryRun.
func (c *Controller) dryRunNow(ctx context.Context, _ orders.Base) (string, error) {
	s := c.Operations().Renting.Settings
	if !rentsMachines(s) {
		return "", nil
	}
	if err := c.refresh(ctx); err != nil {
		return "", err
	}
	if err := update(&c.account.dryRun)(c.tryOrders(ctx, s)); err != nil {
		return "", refused("Couldn't finish the dry run", err)
	}
	return c.describeOrders(s, c.account.dryRun), nil
}

// dryRunSettings refuses settings with which renting would fail. While renting is on, it only warns
// unless the machines themselves change, so that nothing keeps the admin from lowering a limit.
func (c *Controller) dryRunSettings(ctx context.Context, s operations.RentingSettings, brief bool) (dryRunResult, string, error) {
	if !rentsMachines(s) {
		return dryRunResult{}, "", nil
	}
	was := c.Operations().Renting.Settings
	same := was.On && was.Containers == s.Containers && slices.Equal(was.Types, s.Types) && was.Image == s.Image && was.Volume == s.Volume && was.DiskGB == s.DiskGB
	result, err := c.tryOrders(ctx, s)
	problems := slices.Concat(result.problems, c.spaceProblems(s, &c.account))
	switch {
	case err != nil && same:
		return c.account.dryRun, "", nil
	case err != nil:
		return result, "", refused("Couldn't finish the dry run", err)
	case len(problems) == 0 && brief:
		return result, "", nil
	case len(problems) == 0:
		return result, " " + c.describeOrders(s, result), nil
	case same:
		return result, fmt.Sprintf(" However, %s. %s", problems[0].What, problems[0].Cure), nil
	}
	return result, "", invalid("The settings weren't saved, because %s. %s", problems[0].What, problems[0].Cure)
}

func (c *Controller) describeOrders(s operations.RentingSettings, result dryRunResult) string {
	if len(result.orders) == 0 {
		return "The dry run failed."
	}
	space := c.Catalogue().Space()
	storage := fmt.Sprintf("Each machine gets a %d GB disk for %s.", c.diskGB(s), space)
	if s.Containers {
		storage = fmt.Sprintf("Each container gets a %d GB disk for %s.", c.diskGB(s), space)
	}
	if share, ok := c.account.volume(s.Volume); ok {
		storage = fmt.Sprintf("The shared volume has %d GB, and %s need %d GB, including software and free space.", share.GB, space, space.VolumeGB())
	}
	return fmt.Sprintf("The dry run passed for %s. %s", strings.Join(result.orders, " and "), storage)
}

// dryRunProblems lists the last dry run's problems, and those that the cached account shows.
func (c *Controller) dryRunProblems(s operations.RentingSettings, a *account) []status.Problem {
	if !rentsMachines(s) {
		return nil
	}
	out := slices.Concat(a.dryRun.problems, c.spaceProblems(s, a), c.freeSpaceProblems(s, a))
	only := a.onlyLocation(s)
	if _, known := a.location(only); only != "" && len(a.stock) > 0 && !known {
		out = append(out, condition.DryRunNoLocation.New(condition.Args{
			Name:   only,
			Detail: fmt.Sprintf("machines must be rented in %s, but Verda only lists stock for %s", only, a.locationNames()),
		}))
	}
	return out
}

// spaceProblems compares the models with the place that they are downloaded to.
func (c *Controller) spaceProblems(s operations.RentingSettings, a *account) []status.Problem {
	space := c.Catalogue().Space()
	place, have, need, kind := "each machine's disk", c.diskGB(s), space.DiskGB(), condition.DryRunSmallDisk
	if s.Volume != "" {
		if c.Catalogue().Holding(catalogue.SharedVolume).Volume.ID == s.Volume {
			return nil // freeSpaceProblems knows what is on it.
		}
		share, _ := a.volume(s.Volume)
		place, have, need, kind = "the shared volume "+share.Name, int64(share.GB), space.VolumeGB(), condition.DryRunSmallVolume
	}
	if have == 0 || have >= need {
		return nil
	}
	return []status.Problem{kind.New(condition.Args{
		Detail: fmt.Sprintf("%s has %d GB, but %s need %d GB, including software and free space", place, have, space, need),
	})}
}

// freeSpaceProblems uses the files and free space that the last machine found on the shared volume.
// It never refuses settings: only another machine can see that space has been freed.
func (c *Controller) freeSpaceProblems(s operations.RentingSettings, a *account) []status.Problem {
	recorded := c.Catalogue().Holding(catalogue.SharedVolume)
	share, _ := a.volume(s.Volume)
	if share.GB == 0 || recorded.Volume.ID != s.Volume {
		return nil
	}
	recorded.Volume.Spare += max(int64(share.GB)*1e9-recorded.Volume.Capacity, 0) // It may have been enlarged since.
	missing := c.Catalogue().Shortfall(recorded)
	if missing == 0 {
		return nil
	}
	return []status.Problem{condition.DryRunSmallVolume.New(condition.Args{
		Detail: fmt.Sprintf("when it was last mounted, the shared volume %s had %d GB too little free space for the missing models", share.Name, (missing+1e9-1)/1e9),
	})}
}

// diskGB is the size of the next machine's OS volume. Unless the admin chose one, it follows the templates.
func (c *Controller) diskGB(s operations.RentingSettings) int64 {
	switch {
	case s.Containers:
		return verda.ContainerDiskGB
	case s.DiskGB != 0:
		return max(s.DiskGB, minDiskGB) // Stored settings may have less.
	case s.Volume != "":
		return verda.DefaultDiskGB
	}
	return min(max(verda.DefaultDiskGB, c.Catalogue().Space().RoomyDiskGB()), maxDiskGB)
}
