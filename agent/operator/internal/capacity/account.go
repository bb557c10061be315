package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// account caches the latest data from Verda. Its slices and maps are replaced, never changed.
type account struct {
	currency  string // in which costs are counted: the budget's if Verda has it, or else the account's
	balance   verda.Balance
	balanceAt int64
	types     []verda.Type
	stock     verda.Stock
	spotStock verda.Stock
	scripts   []verda.Script

	instances     []seenInstance
	listedAt      int64 // when the list of instances was last read
	volumes       []verda.Volume
	volumesAt     int64
	attachments   attachments
	deletedVolume verda.Volume // the settings' shared volume, if it is gone

	workload   recommend.Workload
	workloadAt int64
	accounts   int   // that were enabled then
	rehearsed  int64 // when the last rehearsal had ended then
	dryRun     dryRunResult

	containers     containers   // the deployment that the admin named
	managed        []deployment // changed in place, so a snapshot copies it
	containerTypes []verda.Type
	containerStock verda.Stock
}

type seenInstance struct {
	verda.Instance
	at int64
}

// The tasks that read the account.
const (
	readBalance   = "read balance"
	readTypes     = "read types"
	readInstances = "read instances"
	readVolumes   = "read volumes"
	readScripts   = "read scripts"
	readStock     = "read stock"
	readReplicas  = "read replicas"
	readManaged   = "read containers"

	readContainerTypes = "read container prices"
)

func readTasks() []string {
	return []string{readInstances, readBalance, readTypes, readVolumes, readScripts, readStock, readReplicas, readManaged, readContainerTypes}
}

// readAccount reads the parts of the account that are due, or all of them.
func (c *Controller) readAccount(ctx context.Context, all bool) {
	table, a := c.Operations(), &c.account
	if all {
		c.expire(readTasks()...)
	}
	balanceInterval := int64(10 * minute)
	if table.Renting.Settings.On {
		balanceInterval = minute
	}
	c.try(readBalance, balanceInterval, func() error { return a.readBalance(ctx, c.Verda) })
	currency := cmp.Or(a.balance.Currency, "EUR")
	if own := table.Ledger.Budget.Currency; own == "EUR" || own == "USD" {
		currency = own
	}
	if currency != a.currency {
		a.currency, a.types, a.containerTypes = currency, nil, nil
		c.expire(readTypes, readContainerTypes)
	}
	priceInterval, stockInterval := int64(hour), int64(30*minute)
	if c.watchesMarket(table) {
		priceInterval, stockInterval = minute, minute
	}
	c.try(readTypes, priceInterval, func() error { return c.readTypes(ctx) })

	rows, interval := table.Renting.Machines, int64(minute)
	if slices.ContainsFunc(rows, func(r operations.Rented) bool { return r.Stage.Billable() && r.Stage != operations.StageRunning }) {
		interval = 10 * second
	}
	c.try(readInstances, interval, func() error { return c.readInstances(ctx, rows) })
	c.try(readVolumes, 10*minute, func() error { return c.readVolumes(ctx) })
	c.watchAttachments(ctx)
	c.followDeployment(ctx, followedDeployment(c.World, table.Renting))
	c.readManaged(ctx)
	if all || table.Renting.Settings.Containers {
		c.try(readContainerTypes, stockInterval, func() error { return c.readContainerTypes(ctx) })
	}

	recent := slices.ContainsFunc(rows, func(r operations.Rented) bool {
		return r.Stage != operations.StageDeleted || world.Now()-r.Released < 24*hour
	})
	if all || recent {
		c.try(readScripts, 10*minute, func() error { return update(&a.scripts)(c.Verda.Scripts(ctx)) })
	} else {
		delete(c.attempts, readScripts)
	}
	if all || rentsMachines(table.Renting.Settings) {
		if all || world.Now()-a.workloadAt >= minute || a.accounts != c.enabledAccounts() || a.rehearsed != table.Rehearsal.Ended {
			c.readWorkload(ctx)
		}
		c.try(readStock, stockInterval, func() error { return errors.Join(c.readStock(ctx, false), c.readStock(ctx, true)) })
	} else {
		delete(c.attempts, readStock)
	}
	if !all {
		c.repeatDryRun(ctx, table.Renting.Settings)
	}
}

// watchesMarket reports whether stock and prices must be current: while everything is sold out, and
// while a class uses another location or may have to start early in one.
func (c *Controller) watchesMarket(table operations.Table) bool {
	lead := c.account.downloadLead(table.Renting.Settings)
	_, soon := upcomingClass(table.Timetable, world.Now(), lead+leadMargin)
	return lead > 0 && soon || slices.ContainsFunc(table.Renting.Machines, activeWithoutVolume) || errors.Is(c.attempts[taskRent].err, errNoStock)
}

func (a *account) readBalance(ctx context.Context, client *verda.Client) error {
	balance, err := client.Balance(ctx)
	if err == nil {
		a.balance, a.balanceAt = balance, world.Now()
	}
	return err
}

func (c *Controller) readTypes(ctx context.Context) error {
	return update(&c.account.types)(c.Verda.Types(ctx, c.account.currency))
}

func (c *Controller) readContainerTypes(ctx context.Context) error {
	types, stock, err := c.Verda.ContainerTypes(ctx, c.account.currency)
	if err == nil {
		c.account.containerTypes, c.account.containerStock = types, stock
	}
	return err
}

// update returns a function that stores the result of a call, unless the call failed.
func update[T any](to *T) func(T, error) error {
	return func(value T, err error) error {
		if err == nil {
			*to = value
		}
		return err
	}
}

func (c *Controller) readStock(ctx context.Context, spot bool) error {
	if spot {
		return update(&c.account.spotStock)(c.Verda.Stock(ctx, true))
	}
	return update(&c.account.stock)(c.Verda.Stock(ctx, false))
}

// readVolumes asks by ID for the shared volume if the list lacks it.
func (c *Controller) readVolumes(ctx context.Context) error {
	volumes, err := c.Verda.Volumes(ctx)
	if err != nil {
		return err
	}
	var deleted verda.Volume
	if id := c.Operations().Renting.Settings.Volume; id != "" && !slices.ContainsFunc(volumes, func(v verda.Volume) bool { return v.ID == id }) {
		switch share, err := c.Verda.Volume(ctx, id); {
		case errors.Is(err, verda.ErrNotFound), share.Status == "deleted":
			deleted = verda.Volume{ID: id, Name: cmp.Or(share.Name, id)}
		case err != nil:
			return err
		default:
			volumes = append(volumes, share)
		}
	}
	c.account.volumes, c.account.volumesAt, c.account.deletedVolume = volumes, world.Now(), deleted
	return nil
}

func (a *account) volumeDeleted(s operations.RentingSettings) bool {
	return s.Volume != "" && a.deletedVolume.ID == s.Volume
}

// creationLag is how long a new instance may be unknown to Verda's other routes.
const creationLag = 2 * minute

// readInstances reads the list, and then asks by ID for each instance that should be in it and is not.
func (c *Controller) readInstances(ctx context.Context, rows []operations.Rented) error {
	listed, err := c.Verda.Instances(ctx)
	a, now := &c.account, world.Now()
	var found []seenInstance
	for _, in := range listed {
		found = append(found, seenInstance{in, now})
	}
	lookUp := func(id string, young bool) {
		if slices.ContainsFunc(found, func(in seenInstance) bool { return in.ID == id }) {
			return
		}
		in, failed := c.Verda.Instance(ctx, id)
		switch before, known := a.instance(id); {
		case failed == nil:
			found = append(found, seenInstance{in, now})
		case errors.Is(failed, verda.ErrNotFound) && !young:
			found = append(found, seenInstance{verda.Instance{ID: id, Status: "notfound"}, now})
		case known:
			found = append(found, before)
		}
	}
	for _, row := range rows {
		if row.Stage.Billable() && row.Instance != "" && !row.Container {
			lookUp(row.Instance, now-row.Requested < creationLag)
		}
	}
	for _, in := range a.instances {
		switch {
		case in.Gone():
		case err == nil:
			lookUp(in.ID, false)
		case !slices.ContainsFunc(found, func(other seenInstance) bool { return other.ID == in.ID }):
			found = append(found, in)
		}
	}
	a.instances = found
	if err != nil {
		return err
	}
	a.listedAt = now
	for _, row := range rows {
		if row.Stage.Billable() && row.Instance == "" {
			c.searches[row.Name]++
		}
	}
	return nil
}

func (a *account) instance(id string) (seenInstance, bool) {
	if i := slices.IndexFunc(a.instances, func(in seenInstance) bool { return in.ID == id }); i >= 0 {
		return a.instances[i], true
	}
	return seenInstance{}, false
}

func findType(types []verda.Type, name string) (verda.Type, bool) {
	if i := slices.IndexFunc(types, func(t verda.Type) bool { return t.Name == name }); i >= 0 {
		return types[i], true
	}
	return verda.Type{}, false
}

// typesFor lists the types of machines or of containers, whichever the settings rent.
func (a *account) typesFor(s operations.RentingSettings) []verda.Type {
	if s.Containers {
		return a.containerTypes
	}
	return a.types
}

func (a *account) typeFor(s operations.RentingSettings, name string) (verda.Type, bool) {
	return findType(a.typesFor(s), name)
}

// typeNames lists the types that can be rented, for an error message.
func (a *account) typeNames(s operations.RentingSettings) string {
	var names []string
	for _, t := range a.typesFor(s) {
		if t.Rentable() {
			names = append(names, t.Name)
		}
	}
	return fmt.Sprintf("%.1500s", cmp.Or(strings.Join(names, ", "), "none"))
}

func (a *account) volume(id string) (verda.Volume, bool) {
	if i := slices.IndexFunc(a.volumes, func(v verda.Volume) bool { return v.ID == id }); i >= 0 {
		return a.volumes[i], true
	}
	return verda.Volume{}, false
}

// location returns Verda's spelling of a location.
func (a *account) location(name string) (string, bool) {
	for location := range a.stock {
		if strings.EqualFold(location, name) {
			return location, true
		}
	}
	return "", false
}

func (a *account) locationNames() string {
	return strings.Join(slices.Sorted(maps.Keys(a.stock)), ", ")
}

// price is an instance's own, or the list price if costs are not counted in the account's currency.
func (a *account) price(in verda.Instance) jobs.Price {
	if in.Price > 0 && a.balance.Currency == a.currency {
		return jobs.Price{Hour: in.Price, Currency: a.currency}
	}
	t, _ := findType(a.types, in.Type)
	return jobs.Price{Hour: t.Price(in.Location, in.Spot), Currency: cmp.Or(t.Currency, a.currency)}
}

func (a *account) stockOf(s operations.RentingSettings, spot bool) verda.Stock {
	if s.Containers {
		return a.containerStock
	}
	if spot {
		return a.spotStock
	}
	return a.stock
}

// locations lists where a type is in stock, within the settings' location and outside it.
func (a *account) locations(s operations.RentingSettings, name string, spot bool) (home, elsewhere []string) {
	home = []string{}
	for _, location := range a.stockOf(s, spot).Locations(name) {
		if a.isHome(s, location) {
			home = append(home, location)
		} else {
			elsewhere = append(elsewhere, location)
		}
	}
	return home, elsewhere
}

// isHome reports whether a location is the settings' own, or they have none.
func (a *account) isHome(s operations.RentingSettings, location string) bool {
	only := a.onlyLocation(s)
	return only == "" || strings.EqualFold(location, only)
}

// onlyLocation is where machines are rented first, or "". It follows the shared volume if Verda renames its location.
func (a *account) onlyLocation(s operations.RentingSettings) string {
	if s.Containers {
		return ""
	}
	share, _ := a.volume(s.Volume)
	return cmp.Or(share.Location, s.Location)
}

// Charge is something that Verda bills the account for.
type Charge struct {
	ID, Name    string
	Kind        ChargeKind
	Price       jobs.Price
	Since, Seen int64
	PaidUntil   int64 // the end of its current billing interval, if that is charged in full
}

// ChargeKind says what a Charge is for.
type ChargeKind string

// The kinds of charge.
const (
	InstanceCharge ChargeKind = "instance"
	ReplicaCharge  ChargeKind = "replica"
	VolumeCharge   ChargeKind = "volume"
)

func (a *account) charges() (out []Charge) {
	add := func(kind ChargeKind, id, name string, price jobs.Price, since time.Time, seen int64) {
		if price.Hour <= 0 || price.Currency == "" {
			return
		}
		from := seen
		if !since.IsZero() {
			from = min(since.UnixMilli(), seen)
		}
		out = append(out, Charge{ID: id, Name: name, Kind: kind, Price: price, Since: from, Seen: seen})
	}
	ends := map[string]int64{} // the earliest, by replica
	for _, d := range a.managed {
		for _, r := range d.replicas {
			add(ReplicaCharge, r.ID, d.name, d.price, r.Started, d.at)
			if r.Status != "terminating" {
				ends[r.ID] = d.at + stopTime
			}
		}
	}
	for i, replica := range out {
		end := cmp.Or(ends[replica.ID], replica.Seen)
		out[i].PaidUntil = end + billingInterval - (end-replica.Since)%billingInterval
	}
	for _, in := range a.instances {
		if in.Billed() {
			add(InstanceCharge, in.ID, in.Hostname, a.price(in.Instance), in.Created, in.at)
		}
	}
	for _, r := range a.containers.replicas {
		add(ReplicaCharge, r.ID, a.containers.name, a.containers.price, r.Started, a.containers.at)
	}
	for _, v := range a.volumes {
		if v.Status != "deleted" {
			add(VolumeCharge, v.ID, v.Name, jobs.Price{Hour: v.Price, Currency: cmp.Or(v.Currency, a.balance.Currency)}, v.Created, a.volumesAt)
		}
	}
	return out
}

// Charges lists everything that Verda bills for, whoever created it. ready is false until this
// leader has tried to read the account.
func (c *Controller) Charges() (all []Charge, ready bool) {
	s := c.snapshot()
	return s.account.charges(), !c.connected() || s.at != 0
}

// ListedAt is when Verda's instances were last listed, or 0.
func (c *Controller) ListedAt() int64 { return c.snapshot().account.listedAt }

// UnitPrice is the hourly price at which to forecast a machine or replica, or zero.
func (c *Controller) UnitPrice() jobs.Price {
	return c.snapshot().account.unitPrice(c.Operations().Renting)
}

// unitPrice doesn't count on a cheaper stand-in for a type that has just failed, because the failure is
// forgotten within hours, and later classes get the usual type again.
func (a *account) unitPrice(renting operations.Renting) jobs.Price {
	s := renting.Settings
	if !s.On {
		return jobs.Price{}
	}
	if s.Deployment != "" {
		return a.containers.price
	}
	choice := a.choice(renting)
	next := choice.ExpectedPrice()
	choice.History = history.History{}
	if usual := choice.ExpectedPrice(); usual.Hour > next.Hour {
		return usual
	}
	return next
}

// usualStoragePrice is the hourly price of 1 GB, in millionths, at 0.20 EUR or USD a month.
const usualStoragePrice = 274

// diskPrice estimates the hourly price of an OS volume from the account's dearest storage, or from the
// usual price if there is no volume yet.
func (a *account) diskPrice(gb int64) (hourly int64) {
	for _, v := range a.volumes {
		if v.GB > 0 {
			hourly = max(hourly, v.Price*gb/int64(v.GB))
		}
	}
	return cmp.Or(hourly, usualStoragePrice*gb)
}

// Offer is the lowest on-demand price of a machine with one GPU of a model, or zero.
func (c *Controller) Offer(device string) jobs.Price {
	return verda.Cheapest(c.snapshot().account.types, device)
}
