package capacity

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	// tagKey marks an instance as rented by a workshop. The value is the row's name.
	tagKey = "comfyume"
	// orderDeadline limits the time from committing a row to the end of its order. It must be well
	// below searchTime, after which a leader concludes that the order had no effect.
	orderDeadline = time.Minute
	// shortestRental is how long the money must last for a machine to be worth starting.
	shortestRental = 15 * minute
	// refusalFresh is how long the offer that the spending rule refused is assumed to be the best one.
	refusalFresh = 15 * minute

	taskRent = "rent"
)

var errNoStock = errors.New("every GPU that your renting settings allow is sold out")

// request asks for one machine.
type request struct {
	name       string
	typeName   string // "" for the best that the settings allow
	forClass   bool   // a class needs it, so it may be on demand or in another location
	replaces   string
	spot       bool
	reason     operations.Reason
	purpose    spending.Purpose
	keepUntil  int64
	lastResort bool // the timetable has no other machine, so a cheaper offer will do if money is short
	rehearsal  bool // it gets what a whole class would
	checkOnly  bool // see Invitation
	history    history.History
}

func machineName(seed string) string {
	return fmt.Sprintf("comfyume-gpu-%.4x", sha256.Sum256([]byte(seed)))
}

// request returns an automatic request without a name.
func (o *observation) request(why operations.Reason) request {
	r := request{spot: o.Renting.Spot, reason: why, purpose: o.purpose(), replaces: o.nextToReplace(), history: o.history()}
	r.forClass = why == operations.ForClass || why == operations.ForJobs && o.InUnwarmedClass
	if why == operations.ForWait {
		r.purpose = spending.Extra
	}
	r.lastResort = r.purpose == spending.Timetable && !slices.ContainsFunc(o.Machines, func(m Machine) bool { return m.Available || m.Kind == Rented && !m.Leaving })
	return r
}

// rentWanted rents at most one machine. The next round sees its row and decides again.
func (c *Controller) rentWanted(ctx context.Context, o *observation, d Decision) {
	i := slices.IndexFunc(d.Wanted, func(w Choice) bool { return w.Name == "" })
	if i < 0 || o.Renting.Deployment != "" || o.history().KeyExposed() {
		delete(c.attempts, taskRent)
		return
	}
	r := o.request(d.Wanted[i].Reason)
	if brake := o.brake(&c.account, r); !brake.Allows(o.Now) {
		if brake.Engaged() || brake.Trial.Name != "" {
			delete(c.attempts, taskRent)
		}
		return
	}
	if last := c.attempts[taskRent]; errors.Is(last.err, verda.ErrNoImage) && o.Now-last.at < minute {
		return // This usually affects every type, and trying them all must stay within Verda's rate limit.
	}
	interval := int64(0)
	if c.attempts[taskRent].err != nil {
		interval = retryAfter
	}
	c.try(taskRent, interval, func() error {
		// A refusal can last for days, so it is first checked again without asking Verda.
		var refusal error
		last, refused := errors.AsType[spending.Refusal](c.attempts[taskRent].err)
		if refused {
			refusal = c.outlookFor(r.purpose, o.table, &c.account).Recheck(r.purpose, last)
		}
		if refusal != nil && o.Now-last.Since < refusalFresh && !r.lastResort {
			return refusal
		}
		r.name = machineName(rand.Text())
		row, err := c.rent(ctx, o.table, r)
		if refusal != nil && row.Revision == 0 && verda.Temporary(err) {
			return refusal
		}
		return err
	})
}

// rent records the intent and then orders one machine. table is the state on which the decision was
// based: if another row has been added since, the commit is refused and nothing is ordered.
func (c *Controller) rent(ctx context.Context, table operations.Table, r request) (operations.Rented, error) {
	p, err := c.prepareOrder(ctx, table, r)
	if err != nil {
		return p.row, err
	}
	ordering, cancel := context.WithTimeout(ctx, orderDeadline)
	defer cancel()
	p.row.Requested, p.row.After = world.Now(), table.Renting.Newest()
	if err := c.put(ordering, &p.row); err != nil {
		return p.row, err
	}
	c.expire(readInstances, readVolumes, readScripts, readBalance)
	refusal := c.providerOf(p.row).start(ordering, &p)
	// Record the answer even if whoever asked has gone.
	err = c.put(cluster.ActedBy(context.WithoutCancel(ctx), ""), &p.row)
	return p.row, errors.Join(refusal, err)
}

// prepareOrder does everything that precedes the commit of an order's row.
func (c *Controller) prepareOrder(ctx context.Context, table operations.Table, r request) (purchase, error) {
	p, err := c.prepare(ctx, table, r)
	if err == nil {
		err = c.account.checkFunds(c.outlookFor(r.purpose, table, &c.account), r.purpose, table.Renting, p.row)
	}
	if class, on := ClassAt(table.Timetable, world.Now()); err == nil && on && r.reason == operations.ForClass && !r.lastResort && r.replaces == "" {
		err = c.funds(table, &c.account).CheckUntil(p.row.Price, class.Until)
	}
	if err == nil {
		err = c.providerOf(p.row).prepare(ctx, &p)
	}
	return p, err
}

// prepare chooses a type and reads everything that the order needs. It changes nothing.
func (c *Controller) prepare(ctx context.Context, table operations.Table, r request) (p purchase, err error) {
	p.settings = table.Renting.Settings
	if p.settings.Containers {
		err = c.readContainerTypes(ctx)
	} else if err = c.readStock(ctx, r.spot); err == nil && r.spot && r.forClass {
		err = c.readStock(ctx, false)
	}
	if err != nil {
		return p, err
	}
	if hasMaxPrice(p.settings) { // An order names no price, so the list must be current.
		if err := c.readTypes(ctx); err != nil {
			return p, err
		}
		c.readWorkload(ctx)
	}
	var image string
	if p.row, image, err = c.choose(ctx, table, r); err != nil {
		return p, err
	}
	if !p.row.WithoutVolume {
		p.order, p.invitation, err = c.baseOrder(ctx, p.settings, p.row.Name)
		unusable := errors.As(err, new(unusableVolume))
		p.row.WithoutVolume = unusable && r.forClass && c.account.hasTimeToDownload(table, r) && c.account.choice(table.Renting).MayFallBack()
		if unusable {
			c.expire(readVolumes)
		}
	}
	if p.row.WithoutVolume {
		p.settings = c.withoutVolume(p.settings)
		p.order, p.invitation, err = c.baseOrder(ctx, p.settings, p.row.Name)
	}
	p.order.Type, p.order.Image, p.order.Location, p.order.Spot = p.row.Type, image, p.row.Location, p.row.Spot
	p.invitation.CheckOnly = r.checkOnly
	return p, err
}

// unusableVolume says why no machine could mount the shared volume.
type unusableVolume struct{ error }

// baseOrder returns the parts of an order that don't depend on the type.
func (c *Controller) baseOrder(ctx context.Context, s operations.RentingSettings, name string) (verda.Order, Invitation, error) {
	order := verda.Order{Hostname: name, DiskGB: int(c.diskGB(s)), Description: "ComfyuME GPU machine", Tags: c.tags(name)}
	in := Invitation{Hostname: name, Flags: parseFlags(s.Flags)}
	if s.Volume != "" {
		share, err := c.Verda.Volume(ctx, s.Volume)
		switch {
		case errors.Is(err, verda.ErrNotFound):
			return order, in, unusableVolume{errors.New("the shared volume has been deleted")}
		case err != nil:
			return order, in, fmt.Errorf("could not read the shared volume: %w", err)
		case share.Status == "deleted":
			return order, in, unusableVolume{fmt.Errorf("the shared volume %s has been deleted", share.Name)}
		case share.Export == "" && !s.Containers:
			return order, in, unusableVolume{fmt.Errorf("the shared volume %s cannot be mounted, because Verda gives no NFS address for it (its state is %.40q)", share.Name, share.Status)}
		}
		order.Volumes, in.NFS = []string{share.ID}, share.Export
	}
	if s.Containers {
		return order, in, nil
	}
	keys, err := c.Verda.SSHKeys(ctx)
	if err == nil && len(keys) == 0 {
		err = verda.ErrNoSSHKey
	}
	for _, key := range keys {
		order.SSHKeys = append(order.SSHKeys, key.ID)
	}
	return order, in, err
}

func (c *Controller) image(ctx context.Context, s operations.RentingSettings, typeName string) (string, error) {
	if s.Containers {
		return cmp.Or(s.ContainerImage, defaultContainerImage), nil
	}
	if s.Image != "" {
		return c.Verda.NamedImage(ctx, typeName, s.Image)
	}
	return c.Verda.Image(ctx, typeName)
}

// choose returns the row and image for the first placement that has an image and was not refused just now.
func (c *Controller) choose(ctx context.Context, table operations.Table, r request) (_ operations.Rented, image string, why error) {
	renting, withoutImage := table.Renting, map[string]bool{}
	all := c.lastingFirst(table, r, &c.account)
	if r.lastResort {
		funds := c.outlookFor(r.purpose, table, &c.account)
		affordable := slices.IndexFunc(all, func(p history.Offer) bool {
			return c.account.checkFunds(funds, r.purpose, renting, operations.Rented{Price: p.Price, WithoutVolume: p.WithoutVolume}) == nil
		})
		all = all[max(0, affordable):]
	}
	for _, p := range all {
		row := operations.Rented{
			Name: r.name, Stage: operations.StageRequested, Reason: r.reason, KeepUntil: r.keepUntil, Replaces: r.replaces,
			Type: p.Type, Location: p.Location, Spot: p.Spot, Price: p.Price, WithoutVolume: p.WithoutVolume, Container: renting.Settings.Containers,
		}
		if r.keepUntil == 0 && r.history.RefusedLately(p) {
			why = cmp.Or(c.attempts[taskRent].err, why, verda.ErrNoCapacity) // keep showing Verda's own reason
			continue
		}
		if withoutImage[row.Type] {
			continue
		}
		image, why = c.image(ctx, renting.Settings, row.Type)
		if why == nil || verda.Temporary(why) {
			return row, image, why
		}
		withoutImage[row.Type] = true
	}
	return operations.Rented{}, "", cmp.Or(why, c.account.whyNoPlacement(renting, r))
}

// checkFunds refuses a machine that the spending rule doesn't allow. For a replacement, or a machine that must
// first download the models, it also counts the machines that are billed meanwhile.
func (a *account) checkFunds(outlook spending.Outlook, p spending.Purpose, renting operations.Renting, row operations.Rented) error {
	s := renting.Settings
	if hasMaxPrice(s) && s.MaxPrice.Currency != row.Price.Currency {
		return fmt.Errorf("your highest hourly price is in %s, but Verda's prices are in %s", s.MaxPrice.Currency, row.Price.Currency)
	}
	var download int64
	if row.WithoutVolume {
		download = a.downloadLead(s)
	}
	committed := row.Price.Hour * (download + shortestRental) / hour
	for _, other := range renting.Machines {
		if (row.Replaces != "" || row.WithoutVolume) && other.Stage.Billable() {
			committed += other.Price.Hour * (download + shortestRental) / hour
		}
	}
	return outlook.Check(p, row.Price, committed)
}

func parseFlags(flags []string) map[string]string {
	out := map[string]string{}
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag, "=")
		out[strings.TrimPrefix(name, "--")] = value
	}
	return out
}

// put commits a row. It fails if somebody else has changed the row or, for a new one, added another.
func (c *Controller) put(ctx context.Context, row *operations.Rented) error {
	if row.Revision == 0 && !row.Adopted && c.Level() >= operations.RentalHistoryLevel {
		var workers []cluster.WorkerID
		c.Machine.Models(func(t *models.Table) { workers = t.Numbers() })
		row.Number = naming.NextNumber(c.Operations().Renting.Machines, workers, world.Now())
	}
	if err := c.Commit(ctx, &operations.PutRented{Rented: *row}); err != nil {
		return err
	}
	row.Revision++
	return nil
}
