package capacity

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// This file gathers the inputs of the spending rule, and reports what it decides.

const (
	// balanceFresh is how long the last balance applies while it can't be read.
	balanceFresh = 15 * minute
	// overrideNotice is how long before a class or night the admin can override a low balance.
	overrideNotice = 24 * hour
	// A class opens with its expected machines, so that its first exercise doesn't wait for them. They are
	// ready openingMargin before its usual start, and are kept for openingTime after it even if idle.
	usualWarmUp   = 30 * minute
	openingMargin = 5 * minute
	openingTime   = 20 * minute

	zeroBalanceWarning = "At zero, Verda deletes every volume and instance in the project"

	releasedBalance  operations.Reason = "balance"
	releasedReserved operations.Reason = "reserved"
)

// Funds returns the part of an outlook that needs no prices or forecast.
func Funds(t operations.Table) spending.Outlook {
	now := world.Now()
	o := spending.Outlook{Now: now, Ledger: t.Ledger, Settings: t.Renting.Settings, NoGPU: t.Timetable.NoGPU}
	o.Classes = slices.DeleteFunc(Classes(t.Timetable), func(class operations.Class) bool { return class.Until <= now })
	class, _ := ClassAt(t.Timetable, now)
	for _, row := range t.Renting.Machines {
		if row.Stage.Active() && row.Price.Hour > 0 {
			promised := row.Adopted && row.KeepUntil > now
			o.Rented = append(o.Rented, spending.Machine{Price: row.Price, Until: max(row.KeepUntil, class.Until), Extra: IsExtra(row), Adopted: promised})
		} else if row.Stage == operations.StageDraining && row.Ready != 0 {
			o.Rented = append(o.Rented, spending.Machine{Price: row.Price, Released: row.Released})
		}
	}
	return o
}

// funds adds the balance, and the replicas that have no row.
func (c *Controller) funds(t operations.Table, a *account) spending.Outlook {
	o := Funds(t)
	if rentsMachines(o.Settings) && !o.Settings.Containers {
		o.Disk = a.diskPrice(c.diskGB(o.Settings))
	}
	if t.Renting.Scaled != "" {
		class, _ := ClassAt(t.Timetable, o.Now)
		for range a.containers.scaling.Min {
			o = o.With(spending.Machine{Price: a.containers.price, Until: class.Until})
		}
	}
	if o.Settings.On {
		c.Dailies(func(renders *dailies.Table, _ *jobs.Table) {
			night := renders.Night(o.Now)
			o.Night = operations.Class{From: night.From, Until: night.Until, Machines: 1}
		})
	}
	o.Balance.Own = spending.OwnGPUs{}
	var standing int64
	for _, item := range a.items(t.Renting.Machines) {
		switch in, _ := a.instance(item.ID); {
		case item.Machine != "":
		case a.hasGPU(in.Instance) && serverOn(c.Nodes(), in.Hostname) == "":
			item.Price.Hour += o.Balance.Own[item.Name].Hour // Hostnames need not be unique.
			o.Balance.Own[item.Name] = item.Price
		default:
			standing += item.Price.Hour
		}
	}
	if o.Now-a.balanceAt > balanceFresh || a.balance.Currency != a.currency {
		return o
	}
	from, until := classAround(t.Timetable, o.Settings.IgnoreBalanceAt)
	o.Balance.Currency, o.Balance.Amount, o.Balance.Standing = a.currency, a.balance.Amount, standing
	o.Balance.Ignored = o.Now < until && o.Now >= from-a.downloadLead(o.Settings) || o.Night.From <= o.Now && nightOverridden(o, t.Timetable)
	return o
}

func (a *account) hasGPU(in verda.Instance) bool {
	t, _ := findType(a.types, in.Type)
	return max(in.GPUs, t.GPUs) > 0
}

// nightOverridden reports whether Keep renting was chosen for the scheduled night. Each class needs its
// own choice, even if the night runs into it.
func nightOverridden(o spending.Outlook, t operations.Timetable) bool {
	_, inClass := ClassAt(t, o.Now)
	return !inClass && max(o.Now, o.Night.From) < min(o.Night.Until, o.Settings.IgnoreNightUntil)
}

// classAround returns the hours of the class at a time, across all its warm-ups, or zeros.
func classAround(t operations.Timetable, at int64) (from, until int64) {
	for _, class := range Classes(t) {
		if class.From <= at && at < class.Until || class.From == until {
			from, until = min(class.From, at), class.Until
		}
	}
	return from, until
}

// Outlook returns the funds, Verda's prices and what a class needs. Package day adds the other costs.
func (c *Controller) Outlook(t operations.Table) spending.Outlook {
	a, s := &c.snapshot().account, t.Renting.Settings
	o := c.funds(t, a)
	o.Incomplete = rentsMachines(s) && a.typesFor(s) == nil || a.listedAt == 0 || a.volumesAt == 0
	o.Unit, o.ExtraPrice = a.unitPrice(t.Renting), a.targetPrice(s)
	if !rentsMachines(s) {
		return o
	}
	choice := a.choice(t.Renting)
	all, expected := choice.Placements("", true), choice.Expected()
	o.Type, o.Cheaper = expected.Type, cheaperOptions(choice, all, o.Classes)
	o.Usual, o.Flexible = usualMachines(choice.Workload.Sizing(expected), s), choosesType(s, o.Classes) && !s.Spot
	if o.FallbackLead = a.downloadLead(s); o.FallbackLead == 0 {
		return o
	}
	o.FallbackDisk = a.diskPrice(c.diskGB(c.withoutVolume(s)))
	if len(all) > 0 && all[0].WithoutVolume {
		return o.WithoutVolume()
	}
	return o
}

// usualMachines returns the number that a class needs to meet the target wait, or 0 without one.
func usualMachines(sizing recommend.Sizing, s operations.RentingSettings) int64 {
	if s.TargetWait == 0 {
		return 0
	}
	return min(s.MaxMachines, sizing.Enough(time.Duration(s.TargetWait)*time.Second))
}

// choosesType reports whether the admin has left both the type and the number of machines to the workshop.
func choosesType(s operations.RentingSettings, classes []operations.Class) bool {
	return s.TargetWait > 0 && len(s.Types) == 0 && !slices.ContainsFunc(classes, func(c operations.Class) bool { return c.Machines > 1 })
}

// cheaperOptions returns what a class may get instead of the first placement.
func cheaperOptions(choice recommend.Choice, all []history.Offer, classes []operations.Class) (options []spending.Option) {
	if !choosesType(choice.Settings, classes) {
		return nil
	}
	for _, p := range choice.Cheaper(all) {
		options = append(options, spending.Option{Type: p.Type, Price: p.Price})
	}
	return options
}

// lastingFirst returns a request's placements. For a class, its extra machines or its rehearsal, a cheaper one
// comes first if the budget pays for every class on that one, but not on the best.
func (c *Controller) lastingFirst(t operations.Table, r request, a *account) []history.Offer {
	all := a.placements(t, r)
	if c.Money == nil || len(all) == 0 || r.reason != operations.ForClass && r.reason != operations.ForWait && !r.rehearsal {
		return all
	}
	o := c.Money.Outlook()
	o.Type, o.Unit, o.Cheaper = all[0].Type, all[0].Price, cheaperOptions(a.choice(t.Renting), all, o.Classes)
	o = o.Affordable()
	i := slices.IndexFunc(all, func(p history.Offer) bool { return p.Type == o.Type && p.Price == o.Unit })
	return slices.Concat(all[i:i+1], all[:i], all[i+1:])
}

// outlookFor only makes a forecast if the purpose needs one.
func (c *Controller) outlookFor(p spending.Purpose, t operations.Table, a *account) spending.Outlook {
	funds := c.funds(t, a)
	if p <= spending.Manual || c.Money == nil {
		return funds
	}
	o := c.Money.Outlook()
	o.Balance = funds.Balance // A round's account is newer than its snapshot.
	return o
}

// purpose says what the machines that the situation calls for are for.
func (o *observation) purpose() spending.Purpose {
	switch {
	case o.forClass():
		return spending.Timetable
	case o.OvernightDue:
		return spending.Night
	}
	return spending.Practice
}

// applySpendingRule sets the fields of the situation that depend on money.
func (c *Controller) applySpendingRule(o *observation, a *account) {
	if !o.Renting.On {
		return
	}
	funds := c.funds(o.table, a)
	o.Unfunded, o.BalanceExhausted = funds.Unfunded(spending.Timetable), funds.Unfunded(spending.Manual) > 0
	if p := o.purpose(); p != spending.Timetable && len(funds.Rented) > 0 {
		outlook := c.outlookFor(p, o.table, a)
		o.OnlyClassMoney = !outlook.Incomplete && outlook.Allowance(p) < 0
	}
	if o.Renting.TargetWait == 0 || o.ClassUntil == 0 {
		return
	}
	outlook := c.outlookFor(spending.Extra, o.table, a)
	price := outlook.ExtraUnit()
	if outlook.Incomplete { // as in a new leader's first round
		o.Expected = int(o.Renting.MaxMachines)
		return
	}
	if price.Hour <= 0 || price.Currency != o.table.Ledger.Budget.Currency {
		return
	}
	o.SpareHours, o.ShareUsed = float64(outlook.Allowance(spending.Extra))/float64(price.Hour+outlook.Disk), outlook.ShareUsed()
	class, _ := ClassAt(o.table.Timetable, o.Now)
	if o.ClassStart = class.From + usualWarmUp; o.InClass {
		o.expectMachines(outlook, a, class)
	}
}

// expectMachines sets the numbers that a class opens with, and keeps through a talk. Nothing is rented or
// kept on a guess, such as the time of paid jobs.
func (o *observation) expectMachines(outlook spending.Outlook, a *account, class operations.Class) {
	paid, usual := outlook.Affordable(), int64(0)
	if sizing := a.workload.WithoutPaidJobs().Sizing(a.choice(o.table.Renting).Offer(outlook.Type)); sizing.Measured() {
		usual = min(paid.Usual, usualMachines(sizing, o.Renting))
	}
	if o.Now >= o.ClassStart-openingMargin-o.Load.Setup && o.Now < o.ClassStart+openingTime && o.LastRelease < class.From {
		o.Opening = int(usual)
	}
	if paid.Usual < outlook.Usual || paid.Type != outlook.Type {
		return
	}
	if o.Expected = int(usual); usual > 0 && !o.ShareUsed {
		o.Expected = max(o.Expected, int(math.Round(o.Load.PeakRate/float64(max(1, o.Load.Size)))))
	}
}

// refusal returns the spending rule's reason for refusing the machine that is needed now, if any.
func (s *snapshot) refusal() spending.Refusal {
	r, _ := errors.AsType[spending.Refusal](errors.Join(s.attempts[taskRent].err, s.attempts[taskScale].err))
	return r
}

// fundsProblems reports what the rule has refused, and a balance that won't last.
func fundsProblems(outlook spending.Outlook, refusal spending.Refusal, t operations.Timetable, zone cluster.TimeZone) (out []status.Problem) {
	switch refusal.Limit {
	case spending.BudgetSpent:
		out = append(out, condition.RentingUnaffordable.New(condition.Args{}))
	case spending.BudgetReserved:
		out = append(out, condition.PracticeWaiting.New(condition.Args{Value: refusal.Error(), Label: "raise the budget"}))
	case spending.BalanceReserved:
		p := condition.PracticeWaiting.New(condition.Args{Value: refusal.Error(), Label: "add at least " + outlook.Describe(refusal.Missing) + " at Verda"})
		p.Button = condition.VerdaBalanceLow.Button
		out = append(out, p)
	}
	out = append(out, balanceProblems(outlook, refusal, t, zone)...)
	for i := range out {
		out[i] = WithSentences(out[i], outlook.DescribeOwn(zone))
	}
	return out
}

// WithSentences appends sentences, which begin with a space, to a problem's texts.
func WithSentences(p status.Problem, sentences string) status.Problem {
	if sentences != "" {
		p.Summary, p.What = p.Summary+sentences, strings.TrimSuffix(p.What, ".")+"."+strings.TrimSuffix(sentences, ".")
	}
	return p
}

func balanceProblems(o spending.Outlook, refusal spending.Refusal, t operations.Timetable, zone cluster.TimeZone) []status.Problem {
	date := func(at int64) string { return zone.In(time.UnixMilli(at)).Format("Mon 2 Jan") }
	soon := func(at int64) bool { return at != 0 && at <= o.Now+spending.Notice }
	advice, next := o.AdviseBalance(), o.Before(o.Now+overrideNotice).Classes
	_, inClass := ClassAt(t, o.Now)
	_, until := classAround(t, o.Settings.IgnoreBalanceAt)
	classOverridden := len(next) > 0 && next[0].Until <= until
	kind, effect := condition.VerdaBalanceLow, "it won't last"
	switch stopsAt := advice.StopsAt; {
	case refusal.Limit == spending.BalanceLow:
		kind, advice.Missing, effect = condition.RentingNoFunds, max(advice.Missing, refusal.Missing), "no more GPUs can be rented"
	case advice.Missing <= 0 && !inClass && soon(o.OwnEmptyAt()):
	case advice.Missing <= 0, !soon(stopsAt) && !soon(advice.EmptyAt) && !(advice.ClassesCovered && o.Night.Until > o.Now) && !soon(o.OwnEmptyAt()):
		return nil
	case classOverridden, nightOverridden(o, t):
		effect = "it may run out, because you chose to keep renting"
	case advice.ClassesCovered && o.Night.Until > o.Now:
		effect = "overnight renders may stop early, or classes may get fewer GPUs"
	case advice.ClassesCovered:
		effect = "the class may get fewer GPUs, and wait longer"
	case stopsAt == o.Now:
		effect = "it won't cover running jobs and four days of storage and servers"
	case stopsAt > o.Now+overrideNotice:
		effect = "on " + date(stopsAt) + ", GPUs will be released or not rented"
	case stopsAt != 0:
		effect = "from about " + zone.Stamp(time.UnixMilli(stopsAt-stopsAt%(5*minute)), "Mon 15:04") + ", GPUs will be released or not rented"
	}
	detail := fmt.Sprintf("the Verda balance is %s, so %s. ", world.InBothCurrencies(max(0, o.Balance.Amount), o.Balance.Currency, o.Ledger.Display), effect)
	if advice.Missing > 0 {
		detail += "Add at least " + o.Describe(advice.Missing)
		if len(advice.Delete) > 0 {
			detail += " and delete " + english.WordSeries(advice.Delete, "and")
		}
		if advice.Class.Until != 0 {
			detail += " to reach the end of the class on " + date(advice.Class.Until)
		}
		detail += ". "
	}
	detail += zeroBalanceWarning
	if !inClass && advice.EmptyAt != 0 && o.OwnEmptyAt() == 0 {
		detail += ". That could happen on " + date(advice.EmptyAt)
	}
	p := kind.New(condition.Args{Detail: detail})
	nightOpen := o.Night.Until > max(o.Now, o.Settings.IgnoreNightUntil) && o.Night.From <= o.Now+overrideNotice
	if o.Settings.On && advice.Missing > 0 && (len(next) > 0 && !classOverridden || nightOpen) {
		p.Alternative = status.Button{Action: "ignore-balance", Operation: "renting.ignore-balance", Label: "Keep renting"}
	}
	return []status.Problem{p}
}

// balanceOverride carries out renting/ignore-balance. A GPU-only node lists the verbs with a nil controller.
type balanceOverride struct{ *Controller }

func (w balanceOverride) set(ctx context.Context, _ orders.Base) (string, error) {
	o := w.funds(w.Operations(), &w.snapshot().account).Before(world.Now() + overrideNotice)
	hasNight := o.Night.Until > o.Now && o.Night.From <= o.Now+overrideNotice
	switch {
	case w.Level() < operations.SpendingRuleLevel:
		return "", cluster.Errorf(cluster.Conflict, "This needs every server to be upgraded. Until then, top up your Verda balance.")
	case !o.Settings.On || len(o.Classes) == 0 && !hasNight:
		return "", cluster.Errorf(cluster.Conflict, "This only applies while renting is on, to a class or night that has started or starts within a day.")
	}
	if hasNight {
		o.Settings.IgnoreNightUntil = o.Night.Until
	}
	if len(o.Classes) > 0 {
		o.Settings.IgnoreBalanceAt = max(o.Now, o.Classes[0].From)
	}
	words := "GPUs will be rented for this class and any night that is already scheduled, whatever the balance. " + zeroBalanceWarning + "."
	return words, w.Commit(ctx, &operations.SetRenting{RentingSettings: o.Settings})
}
