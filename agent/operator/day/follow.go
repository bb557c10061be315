package day

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	nightAfterClass = 12 * hour // overnight renders that start within this time of a class belong to it
	nightHorizon    = 72 * hour // dailies.SetNight refuses a later end
)

// courseMove applies the verbs that reconcile a draft with the course's dates and time zone.
type courseMove struct {
	*draft
	course         calendar
	scheduledNight dailies.Plan
	moved, removed int
	weekend        []string // new dates of classes that were on a weekday
}

// key identifies the changes that a preview listed.
func (d *draft) key() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Append(nil, d.changes)))
}

// reconcile makes a change to the course's class days, provided that it is the one that was previewed.
func reconcile(change func(*courseMove, []datedDay) error) func(*draft, orders.ChangeDays) error {
	return func(d *draft, o orders.ChangeDays) error {
		d.dryRun, d.forCourse = o.DryRun, true
		m := &courseMove{draft: d, course: calendarOf(d.world)}
		d.world.Dailies(func(t *dailies.Table, _ *jobs.Table) { m.scheduledNight = t.Night(world.Now()).Plan })
		err := change(m, m.course.days(d.Steps))
		if err == nil && o.Key != "" && o.Key != d.key() {
			return cluster.Errorf(cluster.Conflict, "The course or timetable has changed since this preview. Review the class days again.")
		}
		return err
	}
}

func (m *courseMove) removeOutside(days []datedDay) error {
	for _, day := range selectDated(days, isOutside) {
		m.cancel(day.classDay)
		m.drop(day, "remove")
	}
	m.action, m.subject = "Removed", countDays(m.removed)
	return nil
}

// list adds a day to the preview.
func (m *courseMove) list(day datedDay, change string) {
	m.changes = append(m.changes, hoursIn(m.zone, day.start(), day.until)+": "+change)
}

// keep accepts the days' current times. A day outside the course can still follow it later.
func (m *courseMove) keep(days []datedDay) error {
	var overnight []string
	for _, day := range days {
		var kept operations.PlannedFor
		if day.outside {
			kept.Start = day.formerStart
		}
		if !day.otherZone && kept.Start == day.formerStart {
			continue
		}
		for i, s := range m.Steps {
			if day.has(s) {
				m.Steps[i].PlannedFor = kept
			}
		}
		m.list(day, "keep")
		if day.overnight(m.zone) {
			overnight = append(overnight, m.date(day.start()))
		}
	}
	m.noteDates("GPUs will be running at night", overnight)
	m.action, m.subject = "Kept", countDays(len(m.changes))
	return nil
}

// follow moves each group of days that was planned for the same start date. A class in progress
// stays, unless it is outside the course.
func (m *courseMove) follow(days []datedDay) error {
	hasClass := slices.ContainsFunc(days, func(d datedDay) bool { return !d.outside })
	days = selectDated(days, func(d datedDay) bool {
		return d.outside || d.otherZone || d.formerStart != "" && d.from > world.Now()
	})
	for _, day := range days {
		m.cancel(day.classDay)
	}
	// Days that were planned for the current dates get their places first.
	keepsDate := func(d datedDay) bool { return d.formerStart == "" && !d.outside }
	var placed []classDay
	for _, day := range selectDated(days, keepsDate) {
		placed = append(placed, m.place(day, day.date())...)
	}
	for days = slices.DeleteFunc(days, keepsDate); len(days) > 0; {
		start := days[0].formerStart
		inGroup := func(d datedDay) bool { return d.formerStart == start }
		group := selectDated(days, inGroup)
		for i, date := range m.chooseDates(group, hasClass) {
			placed = append(placed, m.place(group[i], date)...)
		}
		days = slices.DeleteFunc(days, inGroup)
	}
	m.noteDates("Now on a weekend", m.weekend)
	m.action, m.subject = "Moved", countDays(m.moved)
	if m.moved == 0 {
		m.action, m.subject = "Removed", countDays(m.removed)
	} else if m.removed > 0 {
		m.subject += fmt.Sprintf(", with %d more removed", m.removed)
	}
	grouped := classDays(m.Steps)
	for _, day := range placed {
		if err := m.checkPlaced(grouped, day.from, day.until); err != nil {
			return err
		}
	}
	return nil
}

// convert returns the moment that has the same time of day as at, once its class day is on a date.
func (m *courseMove) convert(at int64, day datedDay, date time.Time) int64 {
	wall := wallClock(day.zone, at).Add(date.Sub(day.date()))
	const layout = "2006-01-02 15:04:05.000"
	moment, err := m.course.zone.Parse(layout, wall.UTC().Format(layout))
	if err != nil { // beyond the year 9999
		return 0
	}
	return moment.UnixMilli()
}

// obstacle says why a day can't be on a date, or returns "".
func (m *courseMove) obstacle(day datedDay, date time.Time, others []classDay) string {
	from, until := m.convert(day.from, day, date), m.convert(day.until, day, date)
	switch {
	case !m.course.Includes(m.convert(day.start(), day, date), m.course.zone):
		return "it doesn't fit in the course"
	case until <= world.Now():
		return "its new time has passed"
	case slices.ContainsFunc(others, func(other classDay) bool { return other.overlaps(from, until) }):
		return "another class is planned for its new time"
	}
	return ""
}

// place adds a cancelled day on a date. It returns the new day, or none if it doesn't fit.
func (m *courseMove) place(day datedDay, date time.Time) []classDay {
	if why := m.obstacle(day, date, classDays(m.Steps)); why != "" {
		m.drop(day, "remove, because "+why)
		return nil
	}
	for _, s := range day.steps {
		m.Steps = add(m.Steps, operations.Step{At: max(world.Now(), m.convert(s.At, day, date)), Do: s.Do, N: s.N, Skipped: s.Skipped})
	}
	m.Steps = sortAfterAdding(m.Steps)
	from, start, until := m.convert(day.from, day, date), m.convert(day.start(), day, date), m.convert(day.until, day, date)
	if from != day.from {
		m.moved++
		m.list(day, endsNow(day)+"move to "+hoursIn(m.zone, start, until))
		m.noteImmediateStart(from)
		m.moveNight(day, m.convert(m.scheduledNight.From, day, date), m.convert(m.scheduledNight.Until, day, date))
	}
	if isWeekend(date) && !isWeekend(day.date()) {
		m.weekend = append(m.weekend, m.date(start))
	}
	return []classDay{{from: from, until: until}}
}

func (m *courseMove) drop(day datedDay, change string) {
	m.removed++
	m.list(day, endsNow(day)+change)
	m.moveNight(day, 0, 0)
}

func endsNow(day datedDay) string {
	if day.from <= world.Now() {
		return "end now and "
	}
	return ""
}

// moveNight gives new hours to the overnight renders that follow a day, or cancels them if it can't.
func (m *courseMove) moveNight(day datedDay, from, until int64) {
	night, now := m.scheduledNight, world.Now()
	if m.night != nil || night.From <= now || night.Until <= night.From || night.From < day.from || night.From > day.until+nightAfterClass {
		return
	}
	change := "Overnight renders on " + hoursIn(m.zone, night.From, night.Until)
	if until <= max(now, from) || until > now+nightHorizon {
		m.night, m.changes = &dailies.SetNight{}, append(m.changes, change+": cancel")
		m.notes = append(m.notes, "Requested overnight renders will wait until you schedule another night, which you can do up to three days ahead.")
		return
	}
	night.From, night.Until = from, until
	m.night, m.changes = &dailies.SetNight{Plan: night}, append(m.changes, change+": move to "+hoursIn(m.zone, from, until))
}
