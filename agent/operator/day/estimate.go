package day

import (
	"cmp"
	"context"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// estimate forecasts the costs as if an order for class days had been carried out. It returns nil
// for any other order, and for one that would be refused. An order without a verb may also propose
// renting settings and a budget.
func (d *Money) estimate(o status.Order, current status.Costs, t operations.Table, b bills) *status.TimetableEstimate {
	if o.Verb == "" && o.Renting != nil {
		return d.estimateProposal(o, t, b)
	}
	var revised *draft
	preview := func(_ context.Context, offset int, change func(*draft) error) (_ string, err error) {
		revised, err = revise(d.World, t.Timetable, offset, change)
		return "", err
	}
	if _, err := orders.Run(context.Background(), edits(preview), o); err != nil || !revised.dryRun {
		return nil
	}
	e := &status.TimetableEstimate{
		Summary: revised.subject, Notes: revised.notes, Maximum: exceededMaximum(t.Renting.Settings, revised.machines),
		Display: current.Display, Budget: current.Budget,
	}
	if revised.forCourse {
		e.Changes, e.Key = revised.changes, revised.key()
		for _, p := range d.misplacedDays(t, b) {
			e.Misplaced = append(e.Misplaced, p.Summary)
		}
	} else if !t.Renting.Settings.On && !t.Timetable.NoGPU {
		e.Notes = append(e.Notes, "Renting is off, so start the GPU machines yourself, or turn on renting under Setup > Machines.")
	}
	before := d.outlook(t, b)
	t.Timetable = revised.Timetable
	e.Notes = append(e.Notes, outsideCourse(revised, d.Course(), o)...)
	assumed := d.outlook(t, b)
	if assumed.StandingMachines > 0 {
		e.Notes = append(e.Notes, "The cost counts machines that you started yourself day and night until the last class, because they aren't deleted automatically.")
	}
	if assumed.Unit.Hour == 0 {
		return e
	}
	const cent = 10_000
	after := current
	d.addForecast(&after, assumed, t.Renting)
	e.Forecast, e.MaxForecast, e.Added = after.Forecast, after.MaxForecast, status.Sums{}
	e.ForecastAtMaxPrice, e.Costs = after.ForecastAtMaxPrice, &after
	if shortfall := balanceShortfall(assumed); shortfall != "" && assumed.Settings.On {
		note := "With this change, " + shortfall + "." + assumed.DescribeOwn(d.TimeZone())
		if after.Course != nil && after.Course.BalanceLow { // She must be asked for only one amount.
			note = after.Course.Payment // Dialogs that show the payment leave out a note that equals it.
		}
		e.Notes = append(e.Notes, note)
	}
	if slices.ContainsFunc(t.Renting.Machines, isKept) {
		e.Notes = append(e.Notes, "The total assumes that currently rented machines run until their time limit. The cost may be lower if one is released sooner, such as after a rehearsal.")
	}
	committed := before.Committed(after.Until) // Without a timetable, there is no current forecast.
	for currency, total := range after.Forecast {
		if added := total - max(current.Forecast[currency], current.Spent[currency]+committed[currency]); added >= cent {
			e.Added[currency] = added
		}
	}
	if e.Budget.IsSet() && e.Budget.Currency == assumed.Unit.Currency {
		left := assumed.Planned(spending.Timetable).Affordable().Forecast().Left
		e.BudgetLeft = &left
	}
	return e
}

// estimateProposal describes the course with the order's settings, further days, exchange rate and budget, which is
// in the billing currency. If the days would be refused, it has only a note that says why.
func (d *Money) estimateProposal(o status.Order, t operations.Table, b bills) *status.TimetableEstimate {
	e := &status.TimetableEstimate{}
	if len(o.Days) > 0 {
		revised, err := revise(d.World, t.Timetable, o.Zone, func(days *draft) error { return days.addDays(orders.Days{Days: o.Days, Machines: o.N}) })
		if err != nil {
			e.Notes = []string{cluster.MessageOf(err)}
			return e
		}
		days := status.Order{Days: o.Days} // o.At is the budget's start, and no class day.
		t.Timetable, e.Summary, e.Notes = revised.Timetable, revised.subject, append(revised.notes, outsideCourse(revised, d.Course(), days)...)
		e.Maximum = exceededMaximum(*o.Renting, o.N)
	}
	amount, err := typed.Amount(o.Amount, typed.Currencies{})
	if err != nil {
		return e
	}
	midnight := zoneOfDays(d.World, o.Zone).StartOfDay(cluster.Now(), 0).UnixMilli()
	t.Renting.Settings, t.Ledger.Display = *o.Renting, operations.DisplayRate{}
	t.Ledger.Budget = operations.Budget{Amount: amount.Micros, Currency: amount.Currency, From: cmp.Or(o.At, midnight), Zero: amount.Micros == 0}
	if rate, err := typed.Rate(o.Rate, typed.Currencies{}); err == nil {
		t.Ledger.Display = operations.DisplayRate{From: amount.Currency, Currency: rate.Currency, Rate: rate.Micros}
	}
	if outlook := d.outlook(t, b); len(outlook.Classes) > 0 && outlook.Unit.Hour > 0 {
		e.Course, e.Suggested = d.estimateCourse(outlook, t.Renting), capacity.SuggestBudget(outlook)
	}
	return e
}

func (d *Money) estimateCourse(o spending.Outlook, renting operations.Renting) *status.CourseEstimate {
	if d.Capacity == nil {
		return nil
	}
	return d.Capacity.Estimate(o, renting)
}

// outsideCourse returns a note about the order's days that fall outside the course's dates, if any do.
func outsideCourse(d *draft, c course.Table, o status.Order) []string {
	var outside []string
	for _, day := range append([]status.ClassHours{{At: o.At}}, o.Days...) {
		if day.At != 0 && !c.Includes(day.At, d.zone) {
			outside = append(outside, d.date(day.At))
		}
	}
	var notes draft
	notes.noteDates("Outside the course's dates", outside)
	return notes.notes
}

// isKept reports whether a machine is rented until a set time, with or without a class.
func isKept(r operations.Rented) bool { return r.Stage.Active() && r.KeepUntil > world.Now() }
