package day

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize/english"
)

// Do edits the timetable, and replies with the rented hours and their cost.
func (c *Clock) Do(ctx context.Context, o status.Order) (string, error) {
	before := c.rentedHours()
	if err := c.editSteps(ctx, o); err != nil {
		return "", err
	}
	after := c.rentedHours()
	var added []string
	for _, period := range after.Periods {
		if !slices.Contains(before.Periods, period) {
			added = append(added, period.Words)
		}
	}
	switch {
	case len(added) > 0:
		return "Timetable updated: " + strings.Join(added, "; ") + ". " + after.Words, nil
	case len(after.Periods) > 0 && len(after.Periods) == len(before.Periods):
		return "Timetable updated, with no change to the rented hours. " + after.Words, nil
	}
	return "Timetable updated. " + after.Words, nil
}

func (c *Clock) rentedHours() status.RentedHours {
	table := c.Operations()
	price := lastMachinePrice(c.World, table.Ledger)
	if c.UnitPrice != nil && table.Renting.Settings.On {
		price = c.UnitPrice()
	}
	return capacity.Hours(table, price, c.TimeZone())
}

func (c *Clock) editSteps(ctx context.Context, o status.Order) error {
	return c.Edit(ctx, func(table operations.Table) (_ cluster.Command, err error) {
		t := table.Timetable
		last := t.LastStep(world.Now()) // an end of class is kept, since it tells which jobs are left over
		t.Steps = slices.DeleteFunc(slices.Clone(t.Steps), func(s operations.Step) bool { return past(s) && (s != last || s.Do != operations.End) })
		if t.Steps, err = edit(t.Steps, o); err == nil && len(t.Steps) > operations.MaxSteps {
			err = cluster.Errorf(cluster.Quota, "The timetable is limited to %d steps. Remove some first.", operations.MaxSteps)
		}
		slices.SortStableFunc(t.Steps, func(a, b operations.Step) int { return cmp.Compare(a.At, b.At) })
		return &operations.SetTimetable{Timetable: t}, err
	})
}

func past(s operations.Step) bool { return s.Done && world.Now()-s.At > 24*hour }

var errOver = cluster.Errorf(cluster.Invalid, "That time has passed. Choose a time in the future.")

func edit(steps []operations.Step, o status.Order) ([]operations.Step, error) {
	now, i := world.Now(), slices.IndexFunc(steps, func(s operations.Step) bool { return s.ID == o.Step })
	switch verb := path.Base(o.Verb); {
	case o.N < 0 || o.N > 100:
		return nil, cluster.Errorf(cluster.Invalid, "Enter a number from 1 to 100.")
	case verb == "day":
		return addDay(steps, o)
	case (verb == "add" || verb == "move") && o.At < now-minute:
		return nil, errOver
	case verb == "add" && words(operations.Step{Do: o.Name}) == "":
		return nil, cluster.Errorf(cluster.Invalid, "Unknown step %.30q. Use warm-up, free (Normal), demo, hands-off (Instructor only), sprint (Job limit), wind-down or end.", o.Name)
	case verb == "add":
		return add(steps, operations.Step{At: o.At, Do: o.Name, N: max(1, o.N)}), nil
	case i < 0:
		return nil, cluster.Errorf(cluster.NotFound, "There is no step %d. %s", o.Step, cure.SeeTimetable.Say())
	case verb == "remove":
		return slices.Delete(steps, i, i+1), nil
	case steps[i].Done:
		return nil, cluster.Errorf(cluster.Conflict, "This step has already run. Add a new one instead.")
	case verb == "move":
		steps[i].At = o.At
	case verb == "skip" || verb == "unskip":
		steps[i].Skipped = verb == "skip"
	default:
		return nil, world.Unknown(o)
	}
	return steps, nil
}

func addDay(steps []operations.Step, o status.Order) ([]operations.Step, error) {
	overlaps := func(c operations.Class) bool {
		return c.From < o.Until && o.At-30*minute < c.Until && c.Until > world.Now()
	}
	switch {
	case o.Until-o.At < 15*minute || o.Until-o.At > 23*hour:
		return nil, cluster.Errorf(cluster.Invalid, "The end time must be between 15 minutes and 23 hours after the start time.")
	case o.Until <= world.Now():
		return nil, errOver
	case slices.ContainsFunc(capacity.Classes(operations.Timetable{Steps: steps}), overlaps):
		return nil, cluster.Errorf(cluster.Conflict, "This class or its 30-minute warm-up overlaps another class. Choose a different time, or move or remove the other class's steps first.")
	}
	soon := func(at int64) int64 { return max(at, world.Now()) }
	return add(steps, operations.Step{At: soon(o.At - 30*minute), Do: operations.WarmUp, N: max(1, o.N)}, operations.Step{At: soon(o.At), Do: string(policy.FreeRun)},
		operations.Step{At: soon(o.Until - 10*minute), Do: string(policy.WindDown)}, operations.Step{At: o.Until, Do: operations.End}), nil
}

func add(steps []operations.Step, more ...operations.Step) []operations.Step {
	for _, s := range more {
		for _, o := range steps {
			s.ID = max(s.ID, o.ID)
		}
		if s.ID++; s.Do != operations.WarmUp && s.Do != string(policy.Sprint) {
			s.N = 0
		}
		steps = append(steps, s)
	}
	return steps
}

// words say what a step does; "" for one that there is not.
func words(s operations.Step) string {
	return map[string]string{
		operations.WarmUp:       "Warm up " + english.Plural(int(s.N), "GPU machine", "") + ": download and load the models",
		string(policy.FreeRun):  "Normal: everyone's jobs run",
		string(policy.Demo):     "Demo: your jobs go first",
		string(policy.HandsOff): "Instructor only: only your jobs will start",
		string(policy.Sprint):   "Job limit: " + english.Plural(int(s.N), "job", "") + " per participant",
		string(policy.WindDown): "Wind down: only jobs that can finish in time will start",
		operations.End:          "End of class: rented GPUs finish their jobs, then run their shutdown command (if set)",
	}[s.Do]
}

// Show adds the steps and the rented hours.
func (c *Clock) Show(p *status.Plan, _ status.Order) {
	p.RentedHours = c.rentedHours()
	for _, s := range slices.DeleteFunc(slices.Clone(c.Operations().Timetable.Steps), past) {
		line := status.Step{Step: s, Words: words(s)}
		if s.Do == operations.End && c.Operations().Renting.Settings.On {
			line.Words = "End of class: rented GPUs finish their jobs and are then deleted, except any needed for overnight renders"
		} else if s.Do == operations.End && !s.Done && s.At < world.Now()+12*hour && capacity.OvernightSoon(c.World) {
			line.Words += ", once overnight renders are finished"
		}
		p.Steps = append(p.Steps, line)
	}
}
