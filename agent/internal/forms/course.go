package forms

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// courseDays returns the fields of the form "course" that plan days. A blank date adds none. It is only
// filled in from the course's own dates, because a guess would rent GPUs on a day that nobody chose.
func (s *session) courseDays(plan status.Plan) fields {
	values := s.suggestDays(plan)
	values["start"] = values["from"] // which is the billing currency here
	delete(values, "from")
	delete(values, "dry_run")
	course := s.view.Head.Course
	planned := slices.ContainsFunc(plan.Days, func(day status.ClassDay) bool { return !day.Finished })
	if planned || course == nil || course.Start == "" || max(course.Start, course.End) < values["date"] {
		values["date"], values["last"] = "", ""
	}
	return values
}

// course is the forms "spending" and "class-days" together.
func (s *session) course(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	money := s.spendingForm(ctx, plan)
	moneyFields := slices.Collect(maps.Keys(money.Fields))
	maps.Copy(money.Fields, s.courseDays(plan))
	return form{money.Values, func(in *input) (string, error) {
		if in.blank("date") {
			others := &input{text: maps.Clone(in.text)}
			others.text["date"] = s.date(s.view.Now)
			s.readDays(others, "start")
			in.note(others.err)
			if in.edited("start", "until") || !in.blank("last") {
				in.note(cluster.Errorf(cluster.Invalid, "Enter the first day."))
			}
			return money.save(in)
		}
		days := s.readDays(in, "start")
		if !in.edited(moneyFields...) { // This must also work while Verda is unreachable.
			return s.order(ctx, in, days)
		}
		trial := days
		trial.DryRun = true
		if _, err := s.order(ctx, in, trial); err != nil {
			return "", err
		}
		saved, err := money.save(in)
		if err != nil {
			return "", err
		}
		added, err := s.order(ctx, in, days)
		return saved + " " + added, err
	}}, err
}

// adviseCourse suggests a budget, and says what the entered one pays for. Without class days, the
// suggestion is for one in a week's time.
func (s *session) adviseCourse(ctx context.Context, a *rentingAdvice) error {
	settings := a.choice.Settings
	if settings.On = true; len(settings.Types) == 0 && settings.MaxPrice.Hour == 0 {
		settings.Deployment = a.plan.Renting.Deployment
	}
	in := &input{text: a.text}
	o, assumed := status.Order{}, false
	if !in.blank("date") {
		o = s.readDays(in, "start")
	} else if assumed = len(a.plan.RentedHours.Periods) == 0; assumed {
		start := s.zone.StartOfDay(s.now, 7).Add(9 * time.Hour)
		o.Days, o.N = []status.ClassHours{{At: start.UnixMilli(), Until: start.Add(8 * time.Hour).UnixMilli()}}, 1
		if settings.TargetWait == 0 {
			o.N = settings.MaxMachines
		}
	}
	if settings.MaxMachines == 0 {
		a.warn("max", fmt.Sprintf("Enter a number of machines from 1 to %d.", operations.MaxRentedAtOnce))
		return nil
	}
	if in.err != nil {
		a.warn("date", cluster.MessageOf(typed.Sentence(in.err)))
		return nil
	}
	o.Verb, o.DryRun, o.Renting, o.At = "", true, &settings, a.plan.Costs.Budget.From
	if a.unit.Rate > 0 {
		o.Rate = typed.Money{Micros: a.unit.Rate, Currency: a.unit.Currency}.String()
	}
	estimate := func(budget int64) (status.TimetableEstimate, error) {
		o.Amount = typed.Money{Micros: budget, Currency: a.unit.From}.String()
		if _, err := s.order(ctx, in, o); err != nil || in.estimate == nil {
			return status.TimetableEstimate{}, err
		}
		return *in.estimate, nil
	}
	e, err := estimate(0)
	if amount := e.Suggested[a.unit.currency()]; amount > 0 {
		a.suggestBudget(amount)
	}
	if err != nil || assumed {
		return err
	}
	if len(o.Days) > 0 && e.Summary == "" && len(e.Notes) > 0 { // The timetable would refuse these days.
		a.warn("date", e.Notes[0])
		return nil
	}
	if budget, unreadable := a.unit.billedBudget(a.text["budget"], a.plan.Costs.Budget); unreadable == nil {
		e, err = estimate(budget)
		a.Course = e.Course
	}
	if a.Course != nil && a.Course.OutOfMemoryType != "" { // The estimate already has this warning.
		a.Notes["stock"] = slices.DeleteFunc(a.Notes["stock"], func(n recommend.Note) bool { return n.OutOfMemoryType == a.Course.OutOfMemoryType })
	}
	if a.Days = e.Notes; e.Summary != "" {
		a.Days = slices.Insert(a.Days, 0, "This adds "+e.Summary+".")
	}
	if e.Maximum > 0 {
		a.warn("max", "Only "+a.text["max"]+" of the "+a.text["machines"]+" machines for each day will be rented, because that is your maximum.")
	}
	return err
}
