package forms

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

var (
	now     = time.Date(2027, time.January, 18, 12, 0, 0, 0, time.UTC)
	night   = status.Night{From: at(-2), Until: at(60), Budget: 100_000} // ends more than a day from now
	targets = map[string]string{"limits": "ann", "step": "7", "move-day": "tomorrow", "price": "n1", "template-title": "rain"}
	rented  = operations.RentingSettings{On: true, MaxMachines: 2, Types: []string{"a", "b"}, Spot: true, Volume: "v", Location: "FIN", DiskGB: 90, Flags: []string{"x=y"}}
)

func at(hours time.Duration) int64 { return now.Add(hours * time.Hour).UnixMilli() }

// workshop returns a service in which everything is set, and the changes that it has been sent.
func workshop() (*fixture, *[]any) {
	var sent []any
	view := status.View{Now: now.UnixMilli(), People: []status.Person{{Name: "ann"}}, Nodes: []status.Node{{ID: "n1", Price: 1_000_000, Currency: "USD"}}}
	view.Classroom.Dailies.Night = night
	view.Templates = []status.Template{{Name: "rain", Title: "Rain"}}
	var plan status.Plan
	plan.Steps = []status.Step{{Step: operations.Step{ID: 7, At: at(3)}}}
	plan.Days = []status.ClassDay{{Key: "tomorrow", ClassHours: status.ClassHours{At: at(21), Until: at(29)}, Machines: 2}}
	plan.Costs.Budget = operations.Budget{Amount: 121_212_121, Currency: "EUR", From: at(-50)}
	plan.Costs.Display = operations.DisplayRate{From: "EUR", Currency: "AUD", Rate: 1_652_000}
	plan.Renting.RentingSettings = rented
	f := &fixture{
		sent: &sent,
		View: func() status.View { return view },
		Order: func(_ context.Context, o status.Order) (status.Plan, error) {
			if o.Verb != "" {
				sent = append(sent, o)
			}
			return plan, nil
		},
		Models: func(_ context.Context, a status.ModelAction) (status.Models, error) {
			if a.Verb != "show" {
				sent = append(sent, a.Terms)
			}
			return status.Models{Terms: catalogue.Terms{Country: "AU", Commercial: true, Rate: 1_500_001}}, nil
		},
	}
	server := fakeServer{f: f}
	f.Service = &Service{Dashboard: server, Tables: server, Propose: server, Planner: &f.Order, Library: &f.Models}
	return f, &sent
}

// fixture is a service whose collaborators' replies a test can replace.
type fixture struct {
	*Service
	View   func() status.View
	Order  fakeLeader[status.Order, status.Plan]
	Models fakeLeader[status.ModelAction, status.Models]
	sent   *[]any
}

type fakeLeader[In, Out any] func(context.Context, In) (Out, error)

func (l *fakeLeader[In, Out]) Do(ctx context.Context, in In) (Out, error) { return (*l)(ctx, in) }

type fakeServer struct {
	ui.Source
	f *fixture
}

func (s fakeServer) View() status.View { return s.f.View() }

func (fakeServer) Operations() operations.Table { return operations.Table{} }

func (fakeServer) Settings() state.Settings {
	return state.Settings{Class: &state.Class{Mode: "sprint", N: 5}, Quotas: []state.Quota{{Queued: 4, Minutes: 30}, {User: "ann", Bytes: 1_234_567_891}}}
}

func (s fakeServer) Do(_ context.Context, _ string, a status.Action) error {
	*s.f.sent = append(*s.f.sent, a)
	return nil
}

func (s fakeServer) Propose(_ context.Context, commands ...cluster.Command) (cluster.Outcome, error) {
	*s.f.sent = append(*s.f.sent, commands[0])
	return cluster.Outcome{}, nil
}

func request(form string, edits fields) Request {
	return Request{Form: form, Target: targets[form], Zone: "UTC", Fields: edits}
}

func TestOnlyEditedFieldsChange(t *testing.T) {
	threeMachines := rented
	threeMachines.MaxMachines = 3
	for _, c := range []struct {
		form, field, text string
		want              any
	}{
		{"limits", "disk", "2,5", status.Action{Verb: status.SetDisk, User: "ann", Bytes: 2_500_000_000}},
		{"limits", "running", "1", status.Action{Verb: status.SetQuota, User: "ann", Queued: 4, N: 1, Minutes: 30}},
		{"limits", "queued", "", status.Action{Verb: status.SetQuota, User: "ann", Minutes: 30}},
		{"job-limit", "jobs", "6", status.Action{Verb: status.SetClass, Mode: "sprint", N: 6}},
		{"wind-down", "until", "5pm", status.Action{Verb: status.SetClass, Mode: "wind-down", Until: at(5)}},
		{"overnight", "budget", "20 €", status.Action{Verb: status.PlanDailies, Night: status.Night{From: night.From, Until: night.Until, Budget: 20_000_000, Currency: "EUR"}}},
		{"overnight", "until", "9am", status.Action{Verb: status.PlanDailies, Night: status.Night{From: night.From, Until: at(21), Budget: night.Budget}}},
		{"step", "date", "Tomorrow", status.Order{Verb: "timetable/move", Step: 7, At: at(27)}},
		{"class-day", "until", "17.00", status.Order{Verb: "timetable/day", At: at(21), Until: at(29), N: 1}},
		{"class-days", "dry_run", "true", status.Order{Verb: status.VerbAddDays, Days: []status.ClassHours{{At: at(21), Until: at(29)}}, N: 2, DryRun: true}},
		{"move-day", "date", "2027-01-20", status.Order{Verb: status.VerbMoveDay, Name: "tomorrow", At: at(45), Until: at(53), N: 2}},
		{"budget", "amount", "A$200", status.Order{Verb: "cost/budget", Amount: "200 AUD", Name: "EUR"}},
		{"budget", "since", "18.01.2027", status.Order{Verb: "cost/budget", Amount: "121.212121 EUR", Name: "EUR", At: at(-12)}},
		{"rate", "currency", "nzd", status.Order{Verb: "cost/rate", Name: "EUR", Amount: "1.6520 NZD"}},
		{"price", "amount", "0,70 $/h", status.Order{Verb: "cost/price", Name: "n1", Amount: "0.7 USD"}},
		{"renting", "max", "3", status.Order{Verb: "renting/on", Renting: &threeMachines}},
		{"adopt", "hours", "120 min", status.Order{Verb: "renting/adopt", Until: at(2)}},
		{"template-title", "title", " Heavy\n rain ", &classroom.SetTemplateTitle{Name: "rain", Title: "Heavy rain"}},
		{"template-title", "title", " ", &classroom.SetTemplateTitle{Name: "rain"}},
		{"downloads", "country", "DE", catalogue.Terms{Country: "DE", Commercial: true, Rate: 1_500_001}},
	} {
		s, sent := workshop()
		if _, err := s.Save(t.Context(), request(c.form, fields{c.field: c.text})); err != nil || !reflect.DeepEqual(*sent, []any{c.want}) {
			t.Errorf("%s, %s=%q: sent %+v, %v; want %+v", c.form, c.field, c.text, *sent, err, c.want)
		}
	}
}

func TestTimesAreInTheBrowsersZoneUntilTheWorkshopHasOne(t *testing.T) {
	s, _ := workshop()
	view := s.View()
	for _, c := range [][2]string{{"", "02:00"}, {"Europe/Berlin", "16:00"}} {
		view.Head.TimeZone = c[0]
		s.View = func() status.View { return view }
		if got, err := s.Open(t.Context(), Request{Form: "step", Target: "7", Zone: "Australia/Sydney"}); err != nil || got.Fields["time"] != c[1] {
			t.Errorf("workshop zone %q: got %v, %v", c[0], got, err)
		}
	}
}

func TestEveryFormRefusesJunkAndKeepsUneditedValues(t *testing.T) {
	advice := regexp.MustCompile(`^".*" .*: use \S`)
	checkedLater := regexp.MustCompile(`^(type\d*|volume|(container_)?image|kind|country|title)$`) // by the operator or a table
	for _, d := range declarations {
		name := d.name
		s, sent := workshop()
		values, err := s.Open(t.Context(), request(name, nil))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, want := slices.Sorted(maps.Keys(descriptions[name])), slices.Sorted(maps.Keys(values.Fields)); !slices.Equal(got, want) {
			t.Errorf("%s describes the fields %q, but has %q", name, got, want)
		}
		if values.Stored {
			for _, same := range []fields{nil, values.Fields} {
				if _, err := s.Save(t.Context(), request(name, same)); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		}
		if name == "renting" || name == "spending" || name == "course" { // An unchanged save retries failed rentals.
			if len(*sent) != 2 {
				t.Errorf("two unchanged saves of %s sent %+v", name, *sent)
			}
			*sent = nil
		}
		for field := range values.Fields {
			for _, junk := range []string{"junk", "-1", "1e999", "1.000", "01/02/2027", "\xff", strings.Repeat("9", 5000)} {
				if checkedLater.MatchString(field) {
					continue
				}
				if _, err := s.Save(t.Context(), request(name, fields{field: junk})); cluster.CodeOf(err) != cluster.Invalid || !advice.MatchString(err.Error()) {
					t.Errorf("%s, %s=%.20q: %v", name, field, junk, err)
				}
			}
		}
		if len(*sent) > 0 {
			t.Errorf("%s sent %+v", name, *sent)
		}
	}
}

func TestABadFieldKeepsTheOthersFromBeingSaved(t *testing.T) {
	s, sent := workshop()
	if _, err := s.Save(t.Context(), request("limits", fields{"disk": "5", "minutes": "lots"})); err == nil || len(*sent) > 0 {
		t.Errorf("sent %+v, %v", *sent, err)
	}
}

func TestMalformedRequestsAreExplained(t *testing.T) {
	s, _ := workshop()
	for body, want := range map[string]string{
		`{`: "invalid request", `[]`: "a JSON object", `{"form":1}`: "must be a string", `{"x":1}`: "unknown field", `{"form":"x"}`: "Unknown form",
		`{"form":"limits","fields":{"x":""}}`: "Unknown field", `{"form":"limits","target":"nobody"}`: "no user",
	} {
		w := httptest.NewRecorder()
		s.Operations().Room()["POST /api/form"](w, httptest.NewRequestWithContext(cluster.ActedBy(t.Context(), "admin"), http.MethodPost, "/api/form", strings.NewReader(body)))
		if got := w.Body.String(); !slices.Contains([]int{400, 404}, w.Code) || !strings.Contains(got, want) || strings.Contains(got, "json:") {
			t.Errorf("%s: HTTP %d, %s", body, w.Code, got)
		}
	}
}

func TestFormThatCannotApplyToAPersonRefusesTheirName(t *testing.T) {
	for _, d := range declarations {
		name := d.name
		service, sent := workshop()
		_, err := service.Save(t.Context(), Request{Form: name, Target: "ANN", Zone: "UTC"})
		switch name {
		case "limits":
			if err != nil {
				t.Errorf("limits: %v", err)
			}
		case "adopt": // Its target is an instance, which only the provider can look up.
			if len(*sent) != 1 || (*sent)[0].(status.Order).Name != "ANN" {
				t.Errorf("adopt sent %+v", *sent)
			}
		default:
			if err == nil || len(*sent) > 0 {
				t.Errorf("%s: got %v and sent %+v, want a refusal", name, err, *sent)
			}
		}
	}
}
