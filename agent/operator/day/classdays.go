package day

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	warmUpTime  = 30 * minute
	stepsPerDay = 4 // that addDay adds
	// extendWithin is how long after its end a class can still be extended.
	extendWithin = hour
)

// classDay is the steps from a warm-up to its end of class. It is derived, and never stored.
type classDay struct {
	from, until int64
	steps       []operations.Step // at least one
}

// classDays groups sorted steps by the classes that rent or keep machines. Skipping a step doesn't
// take it out of its day.
func classDays(steps []operations.Step) (days []classDay) {
	unskipped := slices.Clone(steps)
	for i := range unskipped {
		unskipped[i].Skipped = false
	}
	for _, class := range capacity.Classes(operations.Timetable{Steps: unskipped}) {
		day := classDay{from: class.From, until: class.Until}
		for _, s := range steps {
			if s.Do == operations.End && s.At > day.from && s.At <= day.until || s.Do != operations.End && s.At >= day.from && s.At < day.until {
				day.steps = append(day.steps, s)
			}
		}
		switch last := len(days) - 1; {
		case len(day.steps) == 0:
		case last >= 0 && days[last].until == day.from && !days[last].hasEnd(): // a second warm-up
			days[last].until, days[last].steps = day.until, append(days[last].steps, day.steps...)
		default:
			days = append(days, day)
		}
	}
	return days
}

func (d classDay) key() string { return fmt.Sprintf("%d-%d", d.from, d.until) }

func (d classDay) hasEnd() bool { return d.steps[len(d.steps)-1].Do == operations.End }

func (d classDay) has(s operations.Step) bool { return slices.Contains(d.steps, s) }

func (d classDay) overlaps(from, until int64) bool {
	return d.from < until && from < d.until && d.until > world.Now()
}

// start is the time of the class mode that closely follows the warm-up, or else of the first step.
func (d classDay) start() int64 {
	if len(d.steps) < 2 || d.steps[0].Do != operations.WarmUp {
		return d.from
	}
	next := d.steps[1]
	if next.At-d.from > hour || slices.Contains([]string{operations.WarmUp, string(policy.WindDown), operations.End}, next.Do) {
		return d.from
	}
	return next.At
}

func (d classDay) machines() (n int64) {
	for _, s := range d.steps {
		if s.Do == operations.WarmUp && !s.Skipped {
			n = max(n, s.N, 1)
		}
	}
	return n
}

func (d classDay) status(renting operations.RentingSettings) status.ClassDay {
	return status.ClassDay{
		ClassHours: status.ClassHours{At: d.start(), Until: d.until}, Key: d.key(),
		Machines: d.machines(), Maximum: exceededMaximum(renting, d.machines()),
		Started: d.from <= world.Now(), Finished: d.until <= world.Now(),
	}
}

// exceededMaximum returns the renting maximum if it is below a number of machines, and otherwise 0.
func exceededMaximum(renting operations.RentingSettings, machines int64) int64 {
	if renting.On && machines > renting.MaxMachines {
		return renting.MaxMachines
	}
	return 0
}

// draft is a copy of the timetable that an order is applied to. Discard it after an error.
type draft struct {
	operations.Timetable
	world             *world.World
	zone              cluster.TimeZone
	machines          int64 // as requested
	dryRun, forCourse bool
	// The verbs for class days describe their effect: action is "Added", for example, and subject
	// names the days.
	action, subject string
	notes           []string
	changes         []string          // see status.TimetableEstimate
	night           *dailies.SetNight // to commit with the timetable, or nil
}

func (d *draft) date(at int64) string { return d.zone.In(time.UnixMilli(at)).Format("Mon 2 Jan") }

func (d *draft) clock(at int64) string { return d.zone.In(time.UnixMilli(at)).Format("15:04") }

// noteDates adds a note that ends with some dates, unless there are none.
func (d *draft) noteDates(label string, dates []string) {
	const listed = 4
	if len(dates) > listed+1 {
		dates = append(dates[:listed], fmt.Sprintf("%d more", len(dates)-listed))
	}
	if len(dates) > 0 {
		d.notes = append(d.notes, label+": "+english.WordSeries(dates, "and")+".")
	}
}

// selectDays returns the days that can be added, and notes what happens to the others.
func (d *draft) selectDays(days []status.ClassHours) (selected []status.ClassHours, err error) {
	var over, planned, overlapping, second []string
	existing := classDays(d.Steps)
	for _, h := range days {
		if err := checkLength(h.At, h.Until); err != nil {
			return nil, err
		}
		date := d.date(h.At)
		i := slices.IndexFunc(existing, func(day classDay) bool { return day.overlaps(h.At-warmUpTime, h.Until) })
		switch {
		case h.Until <= world.Now():
			over = append(over, date)
		case i >= 0 && existing[i].start() == h.At && existing[i].until == h.Until:
			planned = append(planned, date)
		case i >= 0:
			overlapping = append(overlapping, date)
		default:
			selected = append(selected, h)
			midnight, next := d.zone.StartOfDay(time.UnixMilli(h.At), 0), d.zone.StartOfDay(time.UnixMilli(h.At), 1)
			if slices.ContainsFunc(existing, func(day classDay) bool { return day.overlaps(midnight.UnixMilli(), next.UnixMilli()) }) {
				second = append(second, date)
			}
		}
	}
	d.noteDates("Skipped because the time has passed", over)
	d.noteDates("Already planned, and left unchanged", planned)
	d.noteDates("Skipped because the class or its warm-up overlaps another class", overlapping)
	d.noteDates("In addition to another class on the same day", second)
	return selected, nil
}

func (d *draft) addDays(o orders.Days) error {
	d.dryRun = o.DryRun
	days, err := d.selectDays(o.Days)
	switch room := max(0, operations.MaxSteps-len(d.Steps)) / stepsPerDay; {
	case d.world.Course().HasEnded():
		return cluster.Errorf(cluster.Conflict, "The course has ended. Reopen or archive it before you plan more days.")
	case err != nil:
		return err
	case o.Machines < 1:
		return errCount
	case len(days) == 0:
		return cluster.Errorf(cluster.Invalid, "%s", sentences("There are no days to add.", d.notes...))
	case len(days) > room:
		return cluster.Errorf(cluster.Quota, "The timetable has room for %s, and you chose %d. Choose fewer days, and add the rest later.",
			english.Plural(room, "more class day", ""), len(days))
	}
	for _, h := range days {
		if err := d.addDay(orders.Day{ClassHours: h, Machines: o.Machines}); err != nil {
			return err
		}
	}
	grouped := classDays(d.Steps)
	for _, h := range days {
		if err := d.checkPlaced(grouped, h.At-warmUpTime, h.Until); err != nil {
			return err
		}
	}
	first, last := days[0], days[len(days)-1]
	d.action, d.subject = "Added", "1 class day on "+d.date(first.At)
	if len(days) > 1 {
		d.subject = fmt.Sprintf("%d class days from %s to %s", len(days), d.date(first.At), d.date(last.At))
	}
	d.noteImmediateStart(first.At - warmUpTime)
	return nil
}

func (d *draft) noteImmediateStart(from int64) {
	if from <= world.Now() {
		d.notes = append(d.notes, "Today's warm-up starts immediately.")
	}
}

// checkPlaced refuses a class whose rented hours would be cut short or extended by a stray step.
func (d *draft) checkPlaced(days []classDay, from, until int64) error {
	now := world.Now()
	if slices.ContainsFunc(days, func(day classDay) bool { return day.until == until && max(day.from, now) == max(from, now) }) {
		return nil
	}
	return cluster.Errorf(cluster.Conflict, "A separate step in the timetable would change the hours of the class on %s. Reschedule or remove that step first.", d.date(until))
}

// takeDay takes the steps of a class day out of the draft, unless it finished before a time.
func (d *draft) takeDay(key string, finishedBy int64) (classDay, error) {
	days := classDays(d.Steps)
	i := slices.IndexFunc(days, func(day classDay) bool { return day.key() == key })
	switch {
	case i < 0:
		return classDay{}, cluster.Errorf(cluster.NotFound, "This class day has been moved or removed. Check the timetable and try again.")
	case days[i].until <= finishedBy:
		return classDay{}, cluster.Errorf(cluster.Conflict, "This class has already finished.")
	}
	d.Steps = slices.DeleteFunc(d.Steps, days[i].has)
	return days[i], nil
}

// cancel removes a day's remaining steps. A class that has started gets an end now, so that its
// machines are released and its class mode ends in the usual way.
func (d *draft) cancel(day classDay) (ended bool) {
	d.Steps = slices.DeleteFunc(d.Steps, day.has)
	done := slices.DeleteFunc(slices.Clone(day.steps), func(s operations.Step) bool { return !s.Done })
	if len(done) > 0 {
		d.Steps = add(append(d.Steps, done...), operations.Step{At: world.Now(), Do: operations.End})
		slices.SortStableFunc(d.Steps, byTime)
	}
	return len(done) > 0
}

func (d *draft) removeDay(o orders.ChangeDays) error {
	d.dryRun = o.DryRun
	day, err := d.takeDay(o.Key, world.Now())
	if err != nil {
		return err
	}
	d.action, d.subject = "Removed", "the class on "+d.date(day.start())
	if d.cancel(day) {
		d.action = "Ended"
	}
	return nil
}

func (d *draft) moveDay(o orders.MoveDay) error {
	d.dryRun, d.machines = o.DryRun, o.Machines
	day, err := d.takeDay(o.Key, world.Now()-extendWithin)
	if err != nil {
		return err
	}
	now, start := world.Now(), cmp.Or(o.At, day.start())
	shift, end := start-day.start(), o.Until
	if shift == 0 && end >= day.until { // A class that was added after its start time may be too short already.
		end = max(end, start+shortestClass)
	}
	if err := checkLength(start, end); err != nil {
		return err
	}
	switch {
	case shift != 0 && day.from <= now:
		return cluster.Errorf(cluster.Conflict, "This class has started, so only its end time and number of machines can change.")
	case day.until <= now && d.world.Course().HasEnded():
		return cluster.Errorf(cluster.Conflict, "The course has ended. Reopen it before you extend this class.")
	case o.Until <= now || shift != 0 && start < now-minute:
		return errOver
	case slices.ContainsFunc(classDays(d.Steps), func(other classDay) bool { return other.overlaps(day.from+shift, o.Until) }):
		return errOverlap
	}
	if o.Until > day.until {
		day = d.reopen(day)
	}
	moved, err := d.shiftSteps(day, shift, o.Until)
	if err != nil {
		return err
	}
	for i, s := range moved { // a warm-up for fewer than the day's peak keeps its number, if that still fits
		if shift != 0 {
			moved[i].PlannedFor = operations.PlannedFor{}
		}
		if s.Do == operations.WarmUp && o.Machines > 0 && (s.N >= day.machines() || s.N > o.Machines) {
			moved[i].N = o.Machines
		}
	}
	d.Steps = sortAfterAdding(append(d.Steps, moved...))
	d.action, d.subject = "Rescheduled", fmt.Sprintf("the class for %s, %s to %s", d.date(start), d.clock(start), d.clock(o.Until))
	if shift != 0 {
		d.noteImmediateStart(day.from + shift)
	}
	return d.checkPlaced(classDays(d.Steps), day.from+shift, o.Until)
}

// reopen returns a class that is winding down or over to Normal mode now. Its closing steps are due again.
func (d *draft) reopen(day classDay) classDay {
	closing := len(day.steps)
	if day.hasEnd() {
		closing--
	}
	if closing > 0 && day.steps[closing-1].Do == string(policy.WindDown) {
		closing--
	}
	if closing == len(day.steps) || day.steps[closing].At > world.Now() {
		return day
	}
	all := add(slices.Concat(d.Steps, day.steps), operations.Step{At: world.Now(), Do: string(policy.FreeRun)})
	day.steps = slices.Insert(day.steps, closing, all[len(all)-1])
	for i := closing; i < len(day.steps); i++ {
		day.steps[i].Done = false
	}
	return day
}

// shiftSteps moves a day's remaining steps with its start, and the closing wind-down with its end.
func (d *draft) shiftSteps(day classDay, shift, until int64) ([]operations.Step, error) {
	now, moved := world.Now(), slices.Clone(day.steps)
	closing := len(moved) - 1
	if day.hasEnd() {
		closing--
	}
	for i := range moved {
		switch s := &moved[i]; {
		case s.Do == operations.End:
			s.At = until
		case s.Done:
		case i == closing && s.Do == string(policy.WindDown):
			s.At = max(now, s.At+until-day.until)
		default:
			s.At = max(now, s.At+shift)
		}
	}
	for i, s := range moved[:closing+1] {
		if s.At >= until || i < closing && s.At > moved[i+1].At {
			return nil, cluster.Errorf(cluster.Conflict, "The step at %s doesn't fit in the new hours. Reschedule or remove it first.", d.clock(day.steps[i].At))
		}
	}
	return moved, nil
}
