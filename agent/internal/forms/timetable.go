package forms

import (
	"context"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// moment reads the field "date" together with a time of day.
func (s *session) moment(in *input, clock string) int64 {
	return s.momentOn(in, in.text["date"], clock)
}

// momentOn reads a time of day on a date.
func (s *session) momentOn(in *input, date, clock string) int64 {
	at, err := typed.Moment(date, in.text[clock], s.zone, s.now)
	in.note(err)
	return at.UnixMilli()
}

// classDay is the form of earlier releases, which plans one day. The dashboard uses classDays.
func (s *session) classDay(ctx context.Context) (form, error) {
	values := fields{"date": s.date(s.zone.StartOfDay(s.now, 1).UnixMilli()), "from": "09:00", "until": "17:00", "machines": "1"}
	return form{Values{Fields: values}, func(in *input) (string, error) {
		return s.order(ctx, in, status.Order{Verb: "timetable/day", At: s.moment(in, "from"), Until: s.moment(in, "until"), N: required(in, "machines", typed.Count)})
	}}, nil
}

func (s *session) newStep(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	day := s.view.Now
	if i := slices.IndexFunc(plan.Steps, func(step status.Step) bool { return !step.Done }); i >= 0 {
		day = plan.Steps[i].At
	}
	return form{Values{Fields: fields{"kind": "demo", "date": s.date(day), "time": "", "n": "1"}}, func(in *input) (string, error) {
		return s.order(ctx, in, status.Order{Verb: "timetable/add", Name: in.text["kind"], At: s.moment(in, "time"), N: required(in, "n", typed.Count)})
	}}, err
}

func (s *session) step(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	if err != nil {
		return form{}, err
	}
	i := slices.IndexFunc(plan.Steps, func(step status.Step) bool { return strconv.FormatInt(step.ID, 10) == s.target })
	if i < 0 {
		return form{}, cluster.Errorf(cluster.NotFound, "This step is no longer in the timetable.")
	}
	was := plan.Steps[i]
	return form{Values{fields{"date": s.date(was.At), "time": s.clock(was.At)}, true}, func(in *input) (string, error) {
		return s.order(ctx, in, status.Order{Verb: "timetable/move", Step: was.ID, At: s.moment(in, "time")})
	}}, nil
}
