package capacity

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// Limits of the settings.
const (
	maxMachines    = operations.MaxRentedAtOnce
	maxListed      = 20 // types, and flags
	minDiskGB      = 50 // Verda is reported to refuse less
	maxDiskGB      = 4000
	maxHourlyPrice = 1000 // in whole units of the currency
	defaultKeep    = hour
	longestKeep    = 7 * 24 * hour
)

type orderIDKey struct{}

// WithOrderID names the order that ctx belongs to. An order that is repeated, even at another
// leader, rents only one machine.
func WithOrderID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, orderIDKey{}, id)
}

// Verbs returns the operations for renting.
func (c *Controller) Verbs() api.Table {
	rented := &operations.PutRented{}
	return api.Table{
		orders.Op("renting.turn-on", "renting/on", withAccount(c, c.turnOn), "Replace the renting settings, and the budget if there is an amount.",
			&operations.SetBudget{}, &operations.SetZeroBudget{}, &operations.SetDisplayRate{}, &operations.SetRenting{}).Needs("renting"),
		orders.Op("renting.turn-off", "renting/off", c.turnOff, "Stop renting.", &operations.SetRenting{}),
		orders.Op("renting.ignore-balance", "renting/ignore-balance", balanceOverride{c}.set,
			"Keep renting during the current or next class and a scheduled night, even if the Verda balance could reach zero.", &operations.SetRenting{}),
		orders.Op("renting.remove-deployment", "renting/remove-deployment", withAccount(c, c.removeDeployment),
			"Delete the workshop's own container deployments, with their disks, secrets and keys.", &operations.SetManagedDeployment{}),
		orders.Op("renting.refresh", "renting/refresh", c.Refresh, "Read the Verda account now."),
		orders.Op("renting.dry-run", VerbDryRun, withAccount(c, c.dryRunNow), "List the calls to Verda that renting would make now."),
		orders.Op("renting.rent", "renting/rent", c.Rent, "Rent one machine.", rented),
		orders.Op("renting.adopt", "renting/adopt", withAccount(c, c.adopt), "Manage the Verda instance with this hostname.", rented).Needs("name"),
		orders.Op("renting.replace", VerbReplace, withAccount(c, c.replaceByHand), "Replace a rented machine that isn't responding.", rented).Needs("name"),
		orders.Op("renting.release", "renting/release", c.ReleaseMachine, "Delete a rented machine.", rented).Needs("name"),
	}
}

// withAccount gives a handler sole use of the Verda account.
func withAccount[In any](c *Controller, run func(context.Context, In) (string, error)) func(context.Context, In) (string, error) {
	return func(ctx context.Context, in In) (string, error) {
		if !c.connected() {
			return "", cluster.Errorf(cluster.Conflict, "Verda isn't connected. %s", cure.VerdaCredentials.Say())
		}
		defer c.lock()()
		return run(ctx, in)
	}
}

// Rent orders one machine.
func (c *Controller) Rent(ctx context.Context, in orders.Rent) (string, error) {
	return withAccount(c, c.rentByHand)(ctx, in)
}

// ReleaseMachine deletes a rented machine once it has finished its jobs.
func (c *Controller) ReleaseMachine(ctx context.Context, in orders.Named) (string, error) {
	return withAccount(c, c.releaseByHand)(ctx, in.Name)
}

// Refresh reads the Verda account now.
func (c *Controller) Refresh(ctx context.Context, in orders.Base) (string, error) {
	return withAccount(c, func(ctx context.Context, _ orders.Base) (string, error) {
		return "Verda account details refreshed.", c.refresh(ctx)
	})(ctx, in)
}

func invalid(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}

// refused explains a failure. Its code is one that callers do not retry, since each try calls Verda.
func refused(what string, err error) error {
	return cluster.Errorf(cluster.Conflict, "%s: %s.", what, strings.TrimSuffix(err.Error(), "."))
}

// refresh reads the whole account now.
func (c *Controller) refresh(ctx context.Context) error {
	c.readAccount(ctx, true)
	for _, task := range readTasks() {
		optional := task == readReplicas || task == readManaged || task == readContainerTypes // They must not block a change of settings.
		if err := c.attempts[task].err; err != nil && !optional {
			return refused("Couldn't read the Verda account", err)
		}
	}
	return nil
}

func (c *Controller) turnOn(ctx context.Context, o orders.Renting) (string, error) {
	if err := c.Agreed(ctx, operations.KindSetRenting); err != nil {
		return "", err
	}
	if o.Renting == nil {
		return "", invalid("Enter the highest hourly price and the maximum number of machines.")
	}
	s := *o.Renting
	s.On = true
	if err := c.refresh(ctx); err != nil {
		return "", err
	}
	if err := c.checkTarget(s); err != nil {
		return "", err
	}
	if err := c.checkSettings(ctx, &s); err != nil {
		return "", err
	}
	dryRun, outcome, err := c.dryRunSettings(ctx, s, o.Brief)
	if err != nil {
		return "", err
	}
	if err := c.setRentingBudget(ctx, o.Spending); err != nil {
		return "", err
	}
	before := c.Operations()
	s = history.Save(before.Renting.Settings, s, world.Now())
	c.replicasFailed, c.replicasWorked = 0, 0
	unit := "machine"
	if s.Containers {
		unit = "container"
	}
	words := fmt.Sprintf("Renting is on, with a limit of %s and a budget of %s.", english.Plural(int(s.MaxMachines), unit, ""), describeBudget(before.Ledger))
	if hasMaxPrice(s) {
		words += fmt.Sprintf(" Each %s costs up to %s per hour.", unit, world.InBothCurrencies(s.MaxPrice.Hour, s.MaxPrice.Currency, before.Ledger.Display))
	}
	if o.Brief {
		words = "Saved. Renting is on."
	}
	if question := recommend.QuestionRate(before.Ledger.Display); question != "" {
		words += " " + question
	}
	if s.Deployment == "" && s.MaxMachines > max(1, before.Renting.Settings.MaxMachines) {
		words += " " + recommend.QuotaReminder(s.MaxMachines)
	}
	if err := c.Commit(ctx, &operations.SetRenting{RentingSettings: s}); err != nil {
		return "", err
	}
	c.account.dryRun = dryRun
	if past := history.New(c.Operations().Renting, world.Now()); c.Level() < operations.RentalHistoryLevel && (past.MountFailed() || past.Brake(true, true).Engaged()) {
		words += " Saving doesn't clear earlier failures until every server is upgraded. To try again now, add a GPU."
	}
	if hours := Hours(c.Operations(), c.account.unitPrice(c.Operations().Renting), c.TimeZone()); !o.Brief && hours.Millis > 0 {
		words += " " + hours.Words
	}
	for _, p := range priceProblems(observe(c.World), &c.account) {
		words += " " + p.Summary + " It is kept unless you release it."
	}
	if !o.Brief {
		words += c.account.describeTarget(s)
	}
	return words + c.describeEffects() + outcome, nil
}

// checkSettings validates settings against the account, and fills in the shared volume's ID and location.
func (c *Controller) checkSettings(ctx context.Context, s *operations.RentingSettings) error {
	switch {
	case s.MaxMachines < 1 || s.MaxMachines > maxMachines:
		return invalid("The maximum number of machines must be between 1 and %d.", maxMachines)
	case len(s.Types) > maxListed || len(s.Flags) > maxListed || len(strings.Join(s.Flags, "")) > 4000:
		return invalid("Enter at most %d GPU types and %[1]d settings. The settings can total up to 4,000 characters.", maxListed)
	case s.DiskGB != 0 && (s.DiskGB < minDiskGB || s.DiskGB > maxDiskGB):
		return invalid("Enter a disk size from %d to %d GB.", minDiskGB, maxDiskGB)
	case s.Deployment == "" && len(s.Types) == 0 && s.MaxPrice.Hour == 0:
		return invalid("Enter the highest hourly price, or choose either GPU types or a container deployment.")
	case s.Deployment != "" && len(s.Types) > 0:
		return invalid("Choose either GPU types or a container deployment.")
	case s.Deployment != "" && slices.Contains(c.account.deploymentNames(), s.Deployment):
		return invalid("%s is the workshop's own deployment. To use it, choose Containers.", s.Deployment)
	case s.Deployment != "":
		was := c.Operations().Renting.Settings // The volume is kept for a return to machines.
		*s = operations.RentingSettings{On: true, MaxMachines: s.MaxMachines, Deployment: s.Deployment, Volume: was.Volume, Location: was.Location}
		if _, err := c.replicaPrice(ctx, s.Deployment); err != nil {
			return invalid("Couldn't read the container deployment %.60q: %v.", s.Deployment, err)
		}
		return nil
	}
	if err := cmp.Or(c.checkContainerSettings(s), c.checkMaxPrice(&s.MaxPrice)); err != nil {
		return err
	}
	s.Image = strings.TrimSpace(s.Image)
	if s.Image != "" && c.Level() < state.RentalDetailsLevel {
		return cluster.Errorf(cluster.Conflict, "%s", cure.UpgradeForImage.Say())
	}
	if s.Volume != "" {
		if err := c.findSharedVolume(s); err != nil {
			return err
		}
	} else if s.Location != "" {
		location, known := c.account.location(s.Location)
		if !known {
			return invalid("%.20q isn't one of Verda's locations, which are %s.", s.Location, c.account.locationNames())
		}
		s.Location = location
	}
	if _, err := c.Host.Invite(ctx, Invitation{Hostname: machineName(""), Flags: parseFlags(s.Flags), CheckOnly: true}); err != nil {
		return refused("Rented machines wouldn't be able to join", err)
	}
	return nil
}

// checkMaxPrice validates the highest hourly price, whose currency defaults to the account's.
func (c *Controller) checkMaxPrice(price *jobs.Price) error {
	currency := c.account.balance.Currency
	switch {
	case price.Hour == 0:
		currency = ""
	case price.Hour < 0 || price.Hour > maxHourlyPrice*1e6:
		return invalid("Enter a highest hourly price above 0 and up to %d %s.", maxHourlyPrice, currency)
	case price.Currency != "" && !strings.EqualFold(price.Currency, currency):
		return invalid("Enter the highest hourly price in %s, the currency of your Verda account.", currency)
	case c.Level() < operations.MaxPriceLevel:
		return cluster.Errorf(cluster.Conflict, "%s", cure.UpgradeForMaxPrice.Say())
	}
	*price = jobs.Price{Hour: price.Hour, Currency: currency}
	return nil
}

// findSharedVolume replaces the volume's name with its ID, and sets the location to the volume's.
func (c *Controller) findSharedVolume(s *operations.RentingSettings) error {
	named := slices.DeleteFunc(slices.Clone(c.account.volumes), func(v verda.Volume) bool { return v.ID != s.Volume && v.Name != s.Volume })
	shares := slices.DeleteFunc(slices.Clone(named), func(v verda.Volume) bool { return !v.Shared() })
	// The stored location is out of date if Verda has renamed it.
	chosen := s.Location != "" && s.Location != c.Operations().Renting.Settings.Location
	switch {
	case len(shares) == 0 && len(named) > 0:
		return invalid("%.60q isn't a shared volume: its type is %.40q, and Verda gives no NFS address for it.", s.Volume, named[0].Type)
	case len(shares) != 1:
		return invalid("Your Verda account has %d shared volumes with the name or ID %.60q. Enter a name or ID that matches exactly one.", len(shares), s.Volume)
	case chosen && !strings.EqualFold(s.Location, shares[0].Location):
		return invalid("The shared volume is in %s, so machines must be rented there too.", shares[0].Location)
	}
	s.Volume, s.Location = shares[0].ID, shares[0].Location
	return nil
}

// checkRoom refuses one more machine unless instances may be rented and the limit allows it.
func checkRoom(renting operations.Renting) error {
	billed := 0
	for _, row := range renting.Machines {
		if row.Stage.Billable() {
			billed++
		}
	}
	switch s := renting.Settings; {
	case !s.On:
		return cluster.Errorf(cluster.Conflict, "Renting is off. Turn it on first, with a budget and a maximum number of machines.")
	case s.Deployment != "":
		return cluster.Errorf(cluster.Conflict, "This workshop uses the container deployment %s instead of renting machines.", s.Deployment)
	case billed >= int(s.MaxMachines):
		return cluster.Errorf(cluster.Quota, "The limit of %s has been reached. Release a machine or raise the limit.", english.Plural(int(s.MaxMachines), "rented machine", ""))
	}
	return nil
}

// OrderID returns the ID of the order that ctx belongs to, or else a new one.
func OrderID(ctx context.Context) string {
	id, _ := ctx.Value(orderIDKey{}).(string)
	return cmp.Or(id, rand.Text())
}

// manualRequest returns what the admin's order asks for, without a name or a minimum rental time.
func manualRequest(table operations.Table, o orders.Rent) request {
	class, _ := ClassAt(table.Timetable, world.Now())
	r := request{typeName: o.Type, spot: o.Spot || o.Type == "" && table.Renting.Settings.Spot, reason: operations.ForAdmin}
	r.purpose, r.replaces = spending.Manual, o.Replaces
	r.forClass, r.rehearsal, r.history = class.Machines > 0 || o.Rehearsal, o.Rehearsal, history.New(table.Renting, world.Now())
	if o.Extra {
		r.reason, r.forClass = operations.ForWait, false
	}
	return r
}

func (c *Controller) rentByHand(ctx context.Context, o orders.Rent) (string, error) {
	c.readAccount(ctx, false)
	table := c.Operations()
	r := manualRequest(table, o)
	r.name = machineName(OrderID(ctx))
	if row, repeated := table.Renting.Machine(r.name); repeated {
		return fmt.Sprintf("%s: %s.", row.Name, describe(row)), nil
	}
	var err error
	if r.keepUntil, err = keepUntil(o.Until); err != nil {
		return "", err
	}
	if o.DryRun {
		return c.dryRun(ctx, table, r)
	}
	if err := checkRoom(table.Renting); err != nil {
		return "", err
	}
	row, err := c.rent(ctx, table, r)
	switch {
	case row.Revision != 0 && row.Stage == operations.StageRequested:
		return fmt.Sprintf("Requested %s, but Verda hasn't confirmed the order yet. Don't order again. If the order went through, the machine will appear here.", naming.Introduce(row)), nil
	case err != nil && row.Instance == "":
		return "", refused("Couldn't rent a machine", err)
	}
	words := fmt.Sprintf("Renting %s: %s at %s per hour. It will be kept until %s, then deleted once it is idle.",
		naming.Introduce(row), c.account.typeLabel(row.Type), status.MoneyAt(row.Price.Hour, row.Price.Currency, table.Ledger.Display), c.clock(row.KeepUntil))
	if shortfall := c.Money.ShortfallWith(row.Price, 0); shortfall != "" { // Its row already counts.
		words += " With this machine, " + shortfall + "."
	}
	return words, nil
}

func (c *Controller) clock(at int64) string {
	return c.TimeZone().Stamp(time.UnixMilli(at), "Mon 15:04")
}

// dryRun lists the calls that renting and deleting one machine would make. Reads are real.
func (c *Controller) dryRun(ctx context.Context, table operations.Table, r request) (string, error) {
	if s := table.Renting.Settings; r.typeName == "" && len(s.Types) == 0 && !hasMaxPrice(s) {
		return "", invalid("Choose a GPU type.")
	}
	var calls []string
	client := c.Verda.WithDryRun(func(call string) { calls = append(calls, call) })
	r.checkOnly = true
	p, err := c.prepare(ctx, table, r)
	if err == nil && r.rehearsal && p.settings.On {
		err = cmp.Or(checkRoom(table.Renting), c.account.checkFunds(c.outlookFor(r.purpose, table, &c.account), r.purpose, table.Renting, p.row))
	}
	if err == nil && p.row.Container {
		err = c.dryRunContainer(ctx, client, p)
	} else if err == nil {
		if p.script, err = c.Host.Invite(ctx, p.invitation); err == nil {
			err = orderInstance(ctx, client, &p)
		}
	}
	if err == nil && !p.row.Container {
		err = errors.Join(client.Delete(ctx, p.row.Instance), deleteRemains(ctx, client, p.row))
	}
	if err != nil {
		return "", refused("Dry run failed", err)
	}
	return strings.Join(calls, "\n"), nil
}
