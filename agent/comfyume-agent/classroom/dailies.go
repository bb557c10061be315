package classroom

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

type dailies struct {
	From   string `placeholder:"HH:MM" help:"Start time, in the workshop's time zone. Default: now."`
	Until  string `placeholder:"HH:MM" xor:"end" help:"End time, e.g. 07:00."`
	Budget string `placeholder:"AMOUNT" help:"Spending limit: an amount (\"20 EUR\") or GPU time (90m, 4h). Default: no limit."`
	Stop   bool   `xor:"end" help:"Stop rendering now. Unfinished renders stay queued for the next overnight session."`
}

// Run plans the night, ends it, or says how it stands.
func (d *dailies) Run(ctx context.Context, a Agent, v status.View) (err error) {
	now, was, zone := time.UnixMilli(v.Now), v.Classroom.Dailies, v.TimeZone()
	if *d == (dailies{}) {
		return a.Told(was, "%d waiting, %d rendering, %d done, %d failed; %s spent\n%s", was.Waiting, was.Rendering, was.Done, was.Failed, amount(was.Spent, was.Currency), hours(was.Night, now, zone))
	}
	var n status.Night
	if !d.Stop {
		var currencies []string
		for _, machine := range v.Nodes {
			currencies = append(currencies, machine.Currency)
		}
		if n, err = d.night(now, was.Night, zone, currencies...); err != nil {
			return err
		}
	}
	if err := a.Act(ctx, status.Action{Verb: status.PlanDailies, Night: n}); err != nil {
		return err
	}
	return a.Told(n, "%s", hours(n, now, zone))
}

// night reads the flags. While a night is open, hours that include the present mean that night,
// not the next.
func (d *dailies) night(from time.Time, current status.Night, zone cluster.TimeZone, currencies ...string) (n status.Night, err error) {
	if d.Until == "" {
		return n, errors.New("specify an end time for overnight renders, e.g. --until 07:00")
	}
	if d.From != "" {
		start, err := typed.Next(d.From, zone, from)
		if err != nil {
			return n, err
		}
		end, err := typed.Next(d.Until, zone, from)
		open := current.From <= from.UnixMilli() && from.UnixMilli() < current.Until
		if err != nil || !open || end.After(start) {
			from = start
		}
	}
	until, err := typed.Next(d.Until, zone, from)
	if err != nil {
		return n, err
	}
	n.From, n.Until = from.UnixMilli(), until.UnixMilli()
	if d.Budget != "" {
		n.Budget, n.Currency, err = typed.Budget(d.Budget, typed.Currencies{InUse: currencies}, 0)
	}
	return n, err
}

// NextTime is the first moment after another at which the clock shows a time such as 17:30.
func NextTime(clock string, after time.Time) (time.Time, error) {
	return typed.Next(clock, cluster.TimeZone{}.Or(after.Location()), after)
}

func hours(n status.Night, now time.Time, zone cluster.TimeZone) string {
	if n.Until <= now.UnixMilli() {
		return "Overnight rendering is not scheduled. " + cure.PlanDailies.Say()
	}
	limit := "with no budget limit"
	if n.Budget > 0 {
		limit = "with a budget of " + amount(n.Budget, n.Currency)
	}
	from, until := time.UnixMilli(n.From), time.UnixMilli(n.Until)
	zones := zone.Abbreviation(from)
	if later := zone.Abbreviation(until); later != zones {
		zones += ", then " + later + " after the clocks change"
	}
	return fmt.Sprintf("overnight renders are scheduled from %s until %s, %s (times in %s)", zone.In(from).Format("Mon 15:04"), zone.In(until).Format("Mon 15:04"), limit, zones)
}

func amount(n int64, currency string) string {
	if currency == "" {
		return typed.FormatDuration((time.Duration(n) * time.Millisecond).Round(time.Second)) + " of GPU time"
	}
	return status.Money(n, currency)
}
