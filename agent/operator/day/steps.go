package day

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize/english"
)

// Verbs returns the operations for the timetable.
func (c *Clock) Verbs() api.Table { return edits(c.edit) }

// Do runs the operation that an order's verb selects.
func (c *Clock) Do(ctx context.Context, o status.Order) (string, error) {
	return orders.Run(ctx, c.Verbs(), o)
}

// editor applies a change to a draft, which it then commits or only uses for an estimate.
type editor func(ctx context.Context, offset int, change func(*draft) error) (string, error)

func onDraft[In interface{ Offset() int }](e editor, change func(*draft, In) error) func(context.Context, In) (string, error) {
	return func(ctx context.Context, in In) (string, error) {
		return e(ctx, in.Offset(), func(d *draft) error { return change(d, in) })
	}
}

func edits(e editor) api.Table {
	steps := &operations.SetTimetable{}
	return api.Table{
		orders.Op("timetable.add-days", status.VerbAddDays, onDraft(e, (*draft).addDays), "Plan class days.", steps).Needs("days", "n"),
		orders.Op("timetable.add-day", "timetable/day", onDraft(e, (*draft).addDay), "Plan one class day.", steps).Needs("at", "until"),
		orders.Op("timetable.move-day", status.VerbMoveDay, onDraft(e, (*draft).moveDay), "Reschedule a class day.", steps).Needs("name", "until"),
		orders.Op("timetable.remove-day", status.VerbRemoveDay, onDraft(e, (*draft).removeDay), "Remove the class day whose key is the name.", steps).Needs("name"),
		orders.Op("timetable.follow-course", status.VerbFollowCourse, onDraft(e, reconcile((*courseMove).follow)),
			"Move the class days to the course's dates and time zone, and remove those that don't fit.", steps, &dailies.SetNight{}),
		orders.Op("timetable.remove-outside", status.VerbRemoveOutside, onDraft(e, reconcile((*courseMove).removeOutside)),
			"Remove the class days outside the course's dates.", steps, &dailies.SetNight{}),
		orders.Op("timetable.keep-times", status.VerbKeepTimes, onDraft(e, reconcile((*courseMove).keep)), "Keep the class days' times after a change of time zone or start date.", steps),
		orders.Op("timetable.add-step", "timetable/add", onDraft(e, (*draft).addStep), "Add a step: warm-up, end or a class mode.", steps).Needs("name", "at"),
		orders.Op("timetable.move-step", "timetable/move", onDraft(e, (*draft).moveStep), "Move a step.", steps).Needs("step", "at"),
		orders.Op("timetable.skip-step", "timetable/skip", onDraft(e, (*draft).skipStep), "Skip a step.", steps).Needs("step"),
		orders.Op("timetable.unskip-step", "timetable/unskip", onDraft(e, (*draft).unskipStep), "Stop skipping a step.", steps).Needs("step"),
		orders.Op("timetable.remove-step", "timetable/remove", onDraft(e, (*draft).removeStep), "Remove a step.", steps).Needs("step"),
	}
}

// edit changes the timetable, and replies with the class days that changed, or else with the rented
// hours and their cost.
func (c *Clock) edit(ctx context.Context, offset int, change func(*draft) error) (string, error) {
	before := c.rentedHours()
	var revised *draft
	err := c.Edit(ctx, func(table operations.Table) (_ cluster.Command, err error) {
		if revised, err = revise(c.World, table.Timetable, offset, change); err != nil || revised.dryRun || revised.forCourse && len(revised.changes) == 0 {
			return nil, err
		}
		return &operations.SetTimetable{Timetable: revised.Timetable}, nil
	})
	if err != nil {
		return "", err
	}
	notes := revised.notes
	if limit := exceededMaximum(c.Operations().Renting.Settings, revised.machines); limit > 0 {
		notes = append(notes, fmt.Sprintf("You planned %d machines, but the renting maximum is %d. Raise it in Budget and GPUs.", revised.machines, limit))
	}
	switch {
	case revised.dryRun:
		return "Nothing was changed.", nil
	case revised.forCourse && len(revised.changes) == 0:
		return "No class days need to change.", nil
	case revised.action == "":
		return sentences(describeChange(before, c.rentedHours()), notes...), nil
	case revised.night != nil:
		if err := c.Commit(ctx, revised.night); err != nil {
			return "", cluster.Errorf(cluster.Conflict, "The class days were changed, but overnight renders kept their old time. Reschedule them yourself. %s", cluster.MessageOf(err))
		}
	}
	return sentences(revised.action+" "+revised.subject+".", notes...), nil
}

func sentences(first string, more ...string) string {
	return strings.Join(append([]string{first}, more...), " ")
}

func describeChange(before, after status.RentedHours) string {
	var added []string
	for _, period := range after.Periods {
		if !slices.Contains(before.Periods, period) {
			added = append(added, period.Words)
		}
	}
	switch {
	case len(added) > 0:
		return "Timetable updated: " + strings.Join(added, "; ") + ". " + after.Words
	case len(after.Periods) > 0 && len(after.Periods) == len(before.Periods):
		return "Timetable updated, with no change to the rented hours. " + after.Words
	}
	return "Timetable updated. " + after.Words
}

func (c *Clock) rentedHours() status.RentedHours {
	table := c.Operations()
	price := lastMachinePrice(c.World, table.Ledger)
	if c.UnitPrice != nil && table.Renting.Settings.On {
		price = c.UnitPrice()
	}
	return capacity.Hours(table, price, c.TimeZone())
}

// revise applies a change to a copy of the timetable, and drops the steps that are long past.
func revise(w *world.World, t operations.Timetable, offset int, change func(*draft) error) (*draft, error) {
	last := t.LastStep(world.Now()) // an end of class is kept, since it tells which jobs are left over
	t.Steps = slices.DeleteFunc(slices.Clone(t.Steps), func(s operations.Step) bool { return past(s) && (s != last || s.Do != operations.End) })
	d := &draft{Timetable: t, world: w, zone: zoneOfDays(w, offset)}
	err := change(d)
	if !validCount(d.machines) {
		err = errCount
	}
	if err == nil && len(d.Steps) > operations.MaxSteps {
		err = cluster.Errorf(cluster.Quota, "The timetable is limited to %d steps. Remove some first.", operations.MaxSteps)
	}
	slices.SortStableFunc(d.Steps, byTime)
	return d, err
}

func byTime(a, b operations.Step) int { return cmp.Compare(a.At, b.At) }

// sortAfterAdding sorts steps that end with those of one class. Its end goes before any
// other step at that time, or it would also end a class that warms up then.
func sortAfterAdding(steps []operations.Step) []operations.Step {
	if last := len(steps) - 1; steps[last].Do == operations.End {
		steps = append([]operations.Step{steps[last]}, steps[:last]...)
	}
	slices.SortStableFunc(steps, byTime)
	return steps
}

func past(s operations.Step) bool { return s.Done && world.Now()-s.At > 24*hour }

var (
	errOver    = cluster.Errorf(cluster.Invalid, "That time has passed. Choose a time in the future.")
	errCount   = cluster.Errorf(cluster.Invalid, "Enter a number from 1 to 100.")
	errOverlap = cluster.Errorf(cluster.Conflict, "This class or its 30-minute warm-up overlaps another class. Choose a different time, or move or remove the other class first.")
)

func validCount(n int64) bool { return n >= 0 && n <= 100 }

func (d *draft) addStep(o orders.AddStep) error {
	switch {
	case !validCount(o.Count):
		return errCount
	case o.At < world.Now()-minute:
		return errOver
	case words(operations.Step{Do: o.Name}) == "":
		return cluster.Errorf(cluster.Invalid, "Unknown step %.30q. Use warm-up, free (Normal), demo, hands-off (Instructor only), sprint (Job limit), wind-down or end.", o.Name)
	case o.Name != string(policy.Sprint):
		d.machines = o.Count
	}
	d.Steps = add(d.Steps, operations.Step{At: o.At, Do: o.Name, N: max(1, o.Count)})
	return nil
}

func (d *draft) moveStep(o orders.MoveStep) error {
	if o.At < world.Now()-minute {
		return errOver
	}
	return d.editStep(o.ID, func(s *operations.Step) { s.At, s.PlannedFor = o.At, operations.PlannedFor{} })
}

func (d *draft) skipStep(o orders.Step) error {
	return d.editStep(o.ID, func(s *operations.Step) { s.Skipped = true })
}

func (d *draft) unskipStep(o orders.Step) error {
	return d.editStep(o.ID, func(s *operations.Step) { s.Skipped = false })
}

func (d *draft) removeStep(o orders.Step) error { return d.editStep(o.ID, nil) }

// editStep changes a step that hasn't run. Without a change, it removes any step.
func (d *draft) editStep(id int64, change func(*operations.Step)) error {
	switch i := slices.IndexFunc(d.Steps, func(s operations.Step) bool { return s.ID == id }); {
	case i < 0:
		return cluster.Errorf(cluster.NotFound, "There is no step %d. %s", id, cure.SeeTimetable.Say())
	case change == nil:
		d.Steps = slices.Delete(d.Steps, i, i+1)
	case d.Steps[i].Done:
		return cluster.Errorf(cluster.Conflict, "This step has already run. Add a new one instead.")
	default:
		change(&d.Steps[i])
	}
	return nil
}

const shortestClass = 15 * minute

func checkLength(start, end int64) error {
	if end-start < shortestClass || end-start > 23*hour {
		return cluster.Errorf(cluster.Invalid, "The end time must be between 15 minutes and 23 hours after the start time.")
	}
	return nil
}

func (d *draft) addDay(o orders.Day) error {
	overlaps := func(c operations.Class) bool {
		return c.From < o.Until && o.At-warmUpTime < c.Until && c.Until > world.Now()
	}
	switch err := checkLength(o.At, o.Until); {
	case err != nil:
		return err
	case o.Until <= world.Now():
		return errOver
	case slices.ContainsFunc(capacity.Classes(operations.Timetable{Steps: d.Steps}), overlaps):
		return errOverlap
	}
	soon := func(at int64) int64 { return max(at, world.Now()) }
	steps := add(d.Steps, operations.Step{At: soon(o.At - warmUpTime), Do: operations.WarmUp, N: max(1, o.Machines)}, operations.Step{At: soon(o.At), Do: string(policy.FreeRun)},
		operations.Step{At: soon(o.Until - 10*minute), Do: string(policy.WindDown)}, operations.Step{At: o.Until, Do: operations.End})
	d.Steps, d.machines = sortAfterAdding(steps), o.Machines
	return nil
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

// Show adds the steps, the class days and the rented hours.
func (c *Clock) Show(p *status.Plan, _ status.Order) {
	p.RentedHours = c.rentedHours()
	table, dayOf := c.Operations(), map[int64]string{}
	courseBegan := c.Course().Since
	hidden := func(s operations.Step) bool { return past(s) || s.At <= courseBegan }
	recent := slices.DeleteFunc(slices.Clone(table.Timetable.Steps), hidden)
	for _, day := range classDays(table.Timetable.Steps) {
		if hidden(day.steps[len(day.steps)-1]) {
			continue
		}
		shown := day.status(table.Renting.Settings)
		p.Days = append(p.Days, shown)
		for _, s := range day.steps {
			dayOf[s.ID] = shown.Key
		}
	}
	for _, s := range recent {
		line := status.Step{Step: s, Words: words(s), Day: dayOf[s.ID]}
		if s.Do == operations.End && table.Renting.Settings.On {
			line.Words = "End of class: rented GPUs finish their jobs and are then deleted, except any needed for overnight renders"
		} else if s.Do == operations.End && !s.Done && s.At < world.Now()+12*hour && capacity.OvernightSoon(c.World) {
			line.Words += ", once overnight renders are finished"
		}
		p.Steps = append(p.Steps, line)
	}
}
