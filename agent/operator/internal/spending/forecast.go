package spending

import (
	"slices"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Outlook is everything that the rule and the forecast depend on. The fields from Classes on are only
// needed for a forecast, and for purposes that come after the timetable.
type Outlook struct {
	Now      int64
	Ledger   operations.Ledger
	Settings operations.RentingSettings
	Balance  Balance
	Rented   []Machine
	Disk     int64 // the hourly price of a rented machine's OS volume

	Classes []operations.Class // the current and future ones, in order
	NoGPU   bool               // those need no machines
	// Night is the scheduled night, if it isn't over. It is only forecast if NightUsed is set.
	Night     operations.Class
	NightUsed bool
	NightWork int64 // the time that the waiting overnight renders need, or 0 to assume the whole night
	// Standing is the hourly cost of everything but Own that the workshop cannot delete. It continues
	// day and night, and includes the price of StandingMachines of the workshop's machines.
	Standing         status.Sums
	StandingMachines int64
	Own              OwnGPUs    // only while renting is on
	OwnMachines      int64      // those of Own that take jobs
	Type             string     // of the machine that a class would get
	Usual            int64      // the machines that a class needs to meet the target wait, or 0
	Cheaper          []Option   // what a class may get instead if money is short, fastest first
	Flexible         bool       // the workshop chooses among on-demand types, so a class can always take a cheaper one
	Unit             jobs.Price // the expected price of one more machine
	ExtraPrice       jobs.Price // the highest price of a machine that the target wait may add
	Lead             int64      // by which every class's machines start early
	// FallbackLead and FallbackDisk replace Lead and Disk for machines without the shared volume.
	FallbackLead, FallbackDisk int64
	// Incomplete is set until the account's prices, instances and volumes have been read.
	Incomplete bool
}

// Machine is a machine or container that is rented now.
type Machine struct {
	Price    jobs.Price
	Until    int64 // the end of its class, or of the time for which the admin asked
	Extra    bool  // the target wait added it
	Adopted  bool  // it isn't released before Until
	Released int64 // since when it has been finishing its last job, or 0
}

// Option is a type of machine that is in stock.
type Option struct {
	Type  string
	Price jobs.Price
}

// OwnGPUs are GPU machines that the workshop can't delete, by name.
type OwnGPUs map[string]jobs.Price

func (all OwnGPUs) hourly() status.Sums {
	sums := status.Sums{}
	for _, price := range all {
		sums[price.Currency] += price.Hour
	}
	return sums
}

// Affordable returns the outlook with as many of the Usual machines as the budget pays for in every class.
// If even one of them wouldn't last, it has the fastest type that would.
func (o Outlook) Affordable() Outlook {
	lasts := func(o Outlook) bool { return o.Planned(Timetable).Forecast().Left >= 0 }
	for o.Usual > 1 && !lasts(o) {
		o.Usual--
	}
	trial := o
	trial.Own = nil // It is no reason to give a whole class a slower GPU.
	if len(o.Cheaper) == 0 || o.Incomplete || lasts(trial) {
		return o
	}
	for _, option := range o.Cheaper {
		if trial.Unit = option.Price; lasts(trial) {
			o.Type, o.Unit = option.Type, option.Price
			break
		}
	}
	return o
}

// ExtraUnit returns the price at which the target wait's machines are planned, and the timetable's are reserved.
// That is the highest, unless a class can take a cheaper type when the expected one sells out.
func (o Outlook) ExtraUnit() jobs.Price {
	if !o.Flexible {
		return o.ExtraPrice
	}
	o.Usual = 0
	price := o.Affordable().Unit
	for _, m := range o.Rented {
		if m.Extra { // It may have been the last of its type in stock.
			price.Hour = min(price.Hour, m.Price.Hour)
		}
	}
	return price
}

// With adds a machine.
func (o Outlook) With(m Machine) Outlook {
	o.Rented = append(slices.Clip(o.Rented), m)
	return o
}

// WithoutVolume assumes that the classes' machines lack the shared volume, if the settings allow that.
func (o Outlook) WithoutVolume() Outlook {
	o.Lead, o.Disk = o.FallbackLead, max(o.Disk, o.FallbackDisk)
	return o
}

// AtPrice assumes that no rented machine costs less than a price, or has the shared volume if it may lack it.
func (o Outlook) AtPrice(highest jobs.Price) Outlook {
	o.Unit, o.Rented = highest, slices.Clone(o.Rented)
	for i := range o.Rented { // it may be replaced with a dearer one
		o.Rented[i].Price.Hour = max(o.Rented[i].Price.Hour, highest.Hour)
	}
	return o.WithoutVolume()
}

// AtLimit assumes that the target wait keeps the maximum number of machines in every class.
func (o Outlook) AtLimit() Outlook {
	o.Settings.MaxMachines += o.StandingMachines + o.OwnMachines
	o.Classes = slices.Clone(o.Classes)
	for i := range o.Classes {
		o.Classes[i].Machines = o.Settings.MaxMachines
	}
	return o.AtPrice(o.ExtraPrice)
}

// overrun is how long a machine is assumed to stay billed after its class, night or minimum rental time.
func (o Outlook) overrun() int64 {
	if o.Settings.On {
		return releaseTime
	}
	return 0
}

// periods returns the remaining classes and the night, with the number of machines that each is assumed to have.
func (o Outlook) periods() []operations.Class {
	periods := slices.Clone(o.Classes)
	for i, p := range periods {
		machines := max(1, p.Machines, o.Usual)
		switch {
		case o.NoGPU:
			machines = 0
		case o.Settings.On:
			machines = min(machines, o.Settings.MaxMachines)
		case p.From <= o.Now && o.StandingMachines > 0: // the class continues as it is
			machines = 0
		}
		periods[i].Machines, periods[i].From = machines, p.From-o.Lead
	}
	if night := o.Night; o.NightUsed && night.Until > o.Now {
		if o.NightWork > 0 {
			night.Until = min(night.Until, max(o.Now, night.From)+o.NightWork)
		}
		periods = append(periods, night)
	}
	return periods
}

// interval is a time during which the hourly cost of the rented machines doesn't change.
type interval struct {
	from, until int64
	hourly      status.Sums
}

// intervals divides the time from now until the last machine of some periods is deleted, or until a later time.
func (o Outlook) intervals(periods []operations.Class, until int64) (all []interval) {
	for _, p := range periods {
		until = max(until, p.Until+o.overrun())
	}
	for from := o.Now; from < until; from = all[len(all)-1].until {
		all = append(all, o.intervalFrom(from, until, periods))
	}
	return all
}

func (o Outlook) intervalFrom(from, until int64, periods []operations.Class) interval {
	unrented := o.StandingMachines
	if end := o.Now + ownGPUTime; from < end && len(o.Own)+len(o.Balance.Own) > 0 {
		until, unrented = min(until, end), unrented+o.OwnMachines
	}
	var machines int64
	for _, p := range periods {
		if end := p.Until + o.overrun(); from < p.From {
			until = min(until, p.From)
		} else if from < end {
			machines, until = max(machines, p.Machines), min(until, end)
		}
	}
	hourly, missing := status.Sums{}, machines-unrented
	for _, m := range o.Rented {
		if end := m.Until + o.overrun(); from < end {
			hourly[m.Price.Currency] += m.Price.Hour + o.Disk
			missing, until = missing-1, min(until, end)
		}
	}
	if missing > 0 && o.Unit.Hour > 0 {
		hourly[o.Unit.Currency] += missing * (o.Unit.Hour + o.Disk)
	}
	return interval{from, until, hourly}
}

// Forecast is what the rest of the timetable is expected to cost.
type Forecast struct {
	Until   int64       // the end of the timetable, or 0 if there is none
	Cost    status.Sums // from now until its last machine is deleted
	Left    int64       // of the budget by then
	RunsOut int64       // when the budget is spent, or 0
}

// Forecast only looks for the end of the budget if there is no timetable, up to a week ahead.
func (o Outlook) Forecast() Forecast {
	f, periods, horizon := Forecast{Cost: status.Sums{}, Left: o.budgetLeft()}, o.periods(), o.Now+7*24*hour
	for _, p := range periods {
		f.Until, horizon = max(f.Until, p.Until), 0
	}
	for _, i := range o.intervals(periods, horizon) {
		for currency, hourly := range o.Standing {
			i.hourly[currency] += hourly
		}
		for _, price := range o.Own {
			if i.from < o.Now+ownGPUTime {
				i.hourly[price.Currency] += price.Hour
			}
		}
		for currency, hourly := range i.hourly {
			f.Cost[currency] += cost(hourly, i.until-i.from)
		}
		hourly := i.hourly[o.Ledger.Budget.Currency]
		spent := cost(hourly, i.until-i.from)
		if f.Left > 0 && spent >= f.Left {
			f.RunsOut = i.from + duration(f.Left, hourly)
		}
		f.Left -= spent
	}
	if f.Until == 0 {
		return Forecast{Left: o.budgetLeft(), RunsOut: f.RunsOut}
	}
	return f
}

// LikelyForecast is the forecast of what the budget pays for. If that is fewer machines than
// classes need, extra ones use the rest of it.
func (o Outlook) LikelyForecast() Forecast {
	paid := o.Affordable()
	f := paid.Forecast()
	if paid.Usual < o.Usual && paid.Type == o.Type && f.Left > 0 {
		f.Cost[o.Ledger.Budget.Currency] += f.Left
		f.Left = 0
	}
	return f
}

// Committed returns the remaining cost of the current rentals. until is the end of the forecast.
func (o Outlook) Committed(until int64) status.Sums {
	sums := status.Sums{}
	for _, m := range o.Rented {
		sums[m.Price.Currency] += cost(m.Price.Hour+o.Disk, min(m.Until, until)+o.overrun()-o.Now)
	}
	return sums
}

// cost is 0 for a negative time.
func cost(hourly, millis int64) int64 {
	return operations.Rental{Until: millis, Price: jobs.Price{Hour: hourly}}.Cost(0, millis)
}

// duration is how long an amount lasts.
func duration(amount, hourly int64) int64 { return amount * 3600 / hourly * 1000 }
