package forms

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// limits shows the limits that apply to a participant, whether their own or the default ones. A
// participant's own job limits replace the defaults as a group, so editing one stores all three.
func (s *session) limits(ctx context.Context) (form, error) {
	user := cluster.User(s.target)
	if matches := slices.DeleteFunc(slices.Clone(s.view.People), func(p status.Person) bool { return !strings.EqualFold(string(p.Name), s.target) }); len(matches) == 1 {
		user = matches[0].Name // Usernames ignore case, unless two differ only in case.
	}
	if user != "" && !slices.ContainsFunc(s.view.People, func(p status.Person) bool { return p.Name == user }) {
		return form{}, cluster.Errorf(cluster.NotFound, "There is no user %.64q.", user)
	}
	was := s.Tables.Settings().Quota(user)
	values := fields{"queued": unlessZero(was.Queued, 1), "running": unlessZero(was.Running, 1), "minutes": unlessZero(was.Minutes, 1), "disk": unlessZero(was.Bytes, typed.GB)}
	return form{Values{values, true}, func(in *input) (_ string, err error) {
		jobs := status.Action{Verb: status.SetQuota, User: user, Queued: optional(in, "queued", typed.Count), N: optional(in, "running", typed.Count), Minutes: optional(in, "minutes", typed.Minutes)}
		if in.edited("disk") {
			bytes := optional(in, "disk", func(text string) (int64, error) { return typed.Size(text, typed.GB) })
			err = s.act(ctx, in, status.Action{Verb: status.SetDisk, User: user, Bytes: bytes})
		}
		if err == nil && in.edited("queued", "running", "minutes") {
			err = s.act(ctx, in, jobs)
		}
		return "Limits saved.", err
	}}, nil
}

func (s *session) jobLimit(ctx context.Context) (form, error) {
	values := Values{Fields: fields{"jobs": "3"}}
	if class := s.Tables.Settings().Class; class != nil && class.Mode == string(policy.Sprint) {
		values = Values{fields{"jobs": unlessZero(class.N, 1)}, true}
	}
	return form{values, func(in *input) (string, error) {
		return "Job limit saved.", s.act(ctx, in, status.Action{Verb: status.SetClass, Mode: string(policy.Sprint), N: required(in, "jobs", typed.Count)})
	}}, nil
}

func (s *session) windDown(ctx context.Context) (form, error) {
	values := Values{Fields: fields{"until": s.clock(s.now.Add(30 * time.Minute).UnixMilli())}}
	if class := s.Tables.Settings().Class; class != nil && class.Mode == string(policy.WindDown) && class.Until > s.view.Now {
		values = Values{fields{"until": s.clock(class.Until)}, true}
	}
	return form{values, func(in *input) (string, error) {
		return "End time saved.", s.act(ctx, in, status.Action{Verb: status.SetClass, Mode: string(policy.WindDown), Until: s.next(in, "until", s.view.Now)})
	}}, nil
}

// next reads a field as the first such time of day after a moment.
func (s *session) next(in *input, name string, after int64) int64 {
	at, err := typed.Next(in.text[name], s.zone, time.UnixMilli(after))
	in.note(err)
	return at.UnixMilli()
}

// overnight has the budget's currency in "unit", which is blank for minutes of GPU time.
func (s *session) overnight(ctx context.Context) (form, error) {
	was := s.view.Classroom.Dailies.Night
	values := Values{fields{"from": "", "until": "07:00", "budget": "", "unit": was.Currency}, was.Until > s.view.Now}
	if values.Stored {
		values.Fields["from"], values.Fields["until"] = s.clock(was.From), s.clock(was.Until)
	}
	switch {
	case was.Budget == 0:
		values.Fields["unit"] = cmp.Or(was.Currency, s.machineCurrency())
	case was.Currency == "":
		values.Fields["budget"] = typed.Decimal(max(1, was.Budget/600), 100) // minutes, to two places
	default:
		values.Fields["budget"] = moneyText(was.Budget)
	}
	return form{values, func(in *input) (string, error) {
		night := was
		if in.edited("from") {
			if night.From = s.view.Now; !in.blank("from") {
				night.From = s.next(in, "from", s.view.Now)
			}
		}
		if in.edited("from", "until") {
			night.Until = s.next(in, "until", max(night.From, s.view.Now))
		}
		if in.edited("budget", "unit") {
			night.Budget, night.Currency = 0, optional(in, "unit", typed.Currency)
			if !in.blank("budget") {
				var err error
				night.Budget, night.Currency, err = typed.Budget(in.text["budget"], typed.Currencies{Default: night.Currency}, time.Minute)
				in.note(err)
			}
		}
		return "Overnight renders scheduled until " + s.clock(night.Until) + ".", s.act(ctx, in, status.Action{Verb: status.PlanDailies, Night: night})
	}}, nil
}
