// Package forms is the server side of the dashboard's dialogs. A dialog reads the current values
// of a form as text and sends back only the fields that were edited, as they were typed. A missing
// field keeps its value, and nothing changes unless every field can be read.
package forms

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// Tables is a server's copy of the workshop data.
type Tables interface {
	Settings() state.Settings
	Operations() operations.Table
}

// Leader has the leader run a verb, as operator.Operator and models.Models do.
type Leader[In, Out any] interface {
	Do(context.Context, In) (Out, error)
}

// Service opens and saves forms.
type Service struct {
	Dashboard ui.Source
	Planner   Leader[status.Order, status.Plan]
	Library   Leader[status.ModelAction, status.Models]
	Tables    Tables // nil on a GPU-only machine
	Propose   cluster.Proposer

	saving sync.Mutex // keeps two saves from overwriting each other's fields
}

// Request names a form and, for Save, holds the edited fields.
type Request struct {
	Form   string            `json:"form"`
	Target string            `json:"target"` // the user, machine, step or class day that the form is about
	Zone   string            `json:"zone"`   // the browser's time zone, used until the workshop has one
	Fields map[string]string `json:"fields"`
}

// Values holds a dialog's initial field values.
type Values struct {
	Fields map[string]string `json:"fields"`
	// Stored is false if nothing is set yet, so that Fields are only suggestions.
	Stored bool `json:"stored"`
}

// Result says what a save did.
type Result struct {
	Words string `json:"words"`
	// Estimate is set for a dry run of a form that plans class days.
	Estimate *status.TimetableEstimate `json:"estimate,omitempty"`
}

type fields = map[string]string

// form is an open form. save reads every field before it changes anything.
type form struct {
	Values
	save func(in *input) (words string, err error)
}

// session is one request with the state of the workshop when it arrived.
type session struct {
	*Service
	view   status.View
	target string
	zone   cluster.TimeZone
	now    time.Time
}

// declaration describes a form. target says what Request.Target is, or is empty if the form applies
// to the whole workshop.
type declaration struct {
	name, about, target string
	who                 api.Access
	open                func(*session, context.Context) (form, error)
	log                 []cluster.Command
}

func logs(commands ...cluster.Command) []cluster.Command { return commands }

var (
	timetableLog = logs(&operations.SetTimetable{})
	budgetLog    = logs(&operations.SetBudget{}, &operations.SetZeroBudget{}, &operations.SetDisplayRate{})
)

const optionalUser = "a username, or empty for everyone"

var declarations = []declaration{
	{"job-limit", "Job limit mode", "", api.Staff, (*session).jobLimit, logs(&state.SetClass{})},
	{"wind-down", "Wind down mode", "", api.Staff, (*session).windDown, logs(&state.SetClass{})},
	{"limits", "limits", optionalUser, api.Limits, (*session).limits, logs(&state.SetQuota{}, &state.SetDisk{})},
	{"overnight", "overnight renders", "", api.Overnight, (*session).overnight, logs(&dailies.SetNight{})},
	{"class-day", "one class day", "", api.Spending, (*session).classDay, timetableLog},
	{"class-days", "new class days", "", api.Spending, (*session).classDays, timetableLog},
	{"move-day", "rescheduling a class day", "the day's key", api.Spending, (*session).moveDay, timetableLog},
	{"new-step", "a new timetable step", "", api.Spending, (*session).newStep, timetableLog},
	{"step", "moving a timetable step", "the step's ID", api.Spending, (*session).step, timetableLog},
	{"budget", "the budget", "", api.Spending, (*session).budget, budgetLog},
	{"rate", "the exchange rate", "", api.Spending, (*session).rate, logs(&operations.SetDisplayRate{})},
	{"price", "a machine's price", "the machine", api.Spending, (*session).price, logs(&operations.Meter{})},
	{"renting", "the renting settings", "", api.Spending, (*session).renting, append(logs(&operations.SetRenting{}), budgetLog...)},
	{"spending", "the budget, currency and renting settings together", "", api.Spending, (*session).spending, append(logs(&operations.SetRenting{}), budgetLog...)},
	{"course", "the class days together with the form spending", "", api.Spending, (*session).course, slices.Concat(logs(&operations.SetRenting{}), budgetLog, timetableLog)},
	{"rent", "renting one machine", "", api.Spending, (*session).rent, logs(&operations.PutRented{})},
	{"adopt", "adopting an instance", "its hostname", api.Spending, (*session).adopt, logs(&operations.PutRented{})},
	{"downloads", "the model download settings", "", api.Software, (*session).downloads, logs(&catalogue.SetTerms{})},
	{"template-title", "a template's title", "the template", api.Instructor("rename templates"), (*session).templateTitle, logs(&classroom.SetTemplateTitle{})},
}

const aDate, aTime, aChoice = "a date, such as 2027-01-18", "a time, such as 17:30", "true or false"

const aRate = "the value of one unit of the billing currency"

func withGPUFields(others fields) fields {
	maps.Copy(others, fields{
		"max": "the maximum number of machines", "price": "the highest hourly price",
		"type1": "the instance type to try first", "type2": "a fallback type", "type3": "the next fallback type", "spot": aChoice,
		"kind": "machines or containers", "container_image": "a public Debian image with a version tag or digest",
		"volume": "the shared volume's ID", "disk": "the disk size in GB", "image": "the Verda image", "target": "the target wait in minutes",
	})
	return others
}

func withSpendingFields(others fields) fields {
	maps.Copy(others, fields{
		"currency": "of the budget and the price", "from": "the billing currency", "rate": aRate, "budget": "blank removes it", "since": aDate,
		"rent": "true also saves the renting settings, and turns renting on", "confirm": "true accepts a higher limit together with a new rate",
	})
	return withGPUFields(others)
}

func withDayFields(others fields) fields {
	maps.Copy(others, fields{
		"last": "the last date, or blank for one day", "until": aTime, "machines": "how many",
		"monday": aChoice, "tuesday": aChoice, "wednesday": aChoice, "thursday": aChoice, "friday": aChoice, "saturday": aChoice, "sunday": aChoice,
	})
	return others
}

// descriptions has each form's fields, for the OpenAPI file.
var descriptions = map[string]fields{
	"job-limit":      {"jobs": "jobs per participant"},
	"wind-down":      {"until": aTime},
	"limits":         {"queued": "queued jobs", "running": "jobs running at a time", "minutes": "GPU minutes a day", "disk": "storage in GB"},
	"overnight":      {"from": "a time, or blank for now", "until": aTime, "budget": "an amount, or blank", "unit": "the budget's currency, or blank for GPU minutes"},
	"class-day":      {"date": aDate, "from": aTime, "until": aTime, "machines": "how many"},
	"class-days":     withDayFields(fields{"date": aDate, "from": aTime, "dry_run": aChoice}),
	"move-day":       {"date": "a date, unless it has started", "from": "a time, unless it has started", "until": aTime, "machines": "how many, if it has a warm-up", "dry_run": aChoice},
	"new-step":       {"kind": "warm-up, end or a class mode", "date": aDate, "time": aTime, "n": "machines for warm-up, or jobs for sprint"},
	"step":           {"date": aDate, "time": aTime},
	"budget":         {"amount": "blank removes it", "currency": "of the amount", "from": "the billing currency", "rate": aRate, "since": aDate},
	"rate":           {"from": "the billing currency", "currency": "the currency to show", "amount": "the value of one unit of the billing currency; blank removes it"},
	"price":          {"amount": "per hour", "currency": "of the amount"},
	"renting":        withGPUFields(fields{"budget": "such as 200 EUR", "rate": aRate}),
	"spending":       withSpendingFields(fields{}),
	"course":         withSpendingFields(withDayFields(fields{"date": "the first date, or blank to add no days", "start": aTime})),
	"rent":           {"type": "an instance type, or blank for one from the settings", "spot": aChoice, "hours": "the minimum rental time", "dry_run": aChoice},
	"adopt":          {"hours": "the minimum rental time"},
	"downloads":      {"country": "a two-letter code", "commercial": aChoice, "limit": "the download speed in MB/s, or blank"},
	"template-title": {"title": "blank restores the default"},
}

type openRequest struct {
	Form   string `query:"form" json:"form"`
	Target string `query:"target"`
	Zone   string `query:"zone"` // the browser's time zone, used until the workshop has one
}

// Operations returns two for each form.
func (s *Service) Operations() api.Table {
	var opens, saves api.Table
	open := func(ctx context.Context, in openRequest) (Values, error) {
		return s.Open(ctx, Request{Form: in.Form, Target: in.Target, Zone: in.Zone})
	}
	for _, d := range declarations {
		about, needs := d.about+".", []string{}
		if d.target != "" {
			about += " The target is " + d.target + "."
		}
		if d.target != "" && d.target != optionalUser {
			needs = append(needs, "target")
		}
		save := api.Op("forms."+d.name+".save", d.name, d.who, api.Verb(s.Save), "Save the edited fields of the form for "+about, d.log...)
		save.Required, save.FormFields = needs, descriptions[d.name]
		saves = append(saves, save)
		opens = append(opens, api.Op("forms."+d.name+".open", d.name, d.who, api.Verb(open), "Get the form for "+about))
	}
	return slices.Concat(
		api.Verbs("GET /api/form", "form", api.Read[openRequest], open, opens),
		api.Verbs("POST /api/form", "form", api.Read[Request], s.Save, saves),
		api.Table{api.Op("renting.preview", "POST /api/renting/preview", api.Spending, api.JSON(s.PreviewRenting), "Check the renting form's fields, and get offers and costs.")},
	)
}

// Open returns the current values of a form.
func (s *Service) Open(ctx context.Context, r Request) (Values, error) {
	f, err := s.open(ctx, r)
	return f.Values, err
}

func (s *Service) open(ctx context.Context, r Request) (form, error) {
	i := slices.IndexFunc(declarations, func(d declaration) bool { return d.name == r.Form })
	switch {
	case i < 0:
		return form{}, cluster.Errorf(cluster.NotFound, "Unknown form %.40q. Reload the page and try again.", r.Form)
	case r.Target != "" && declarations[i].target == "":
		return form{}, cluster.Errorf(cluster.Invalid, "The form %q applies to the whole workshop, so it can't have a target.", r.Form)
	}
	current, err := s.session(r)
	if err != nil {
		return form{}, err
	}
	return declarations[i].open(current, ctx)
}

func (s *Service) session(r Request) (*session, error) {
	if s.Tables == nil {
		return nil, cluster.Errorf(cluster.Forbidden, "This is a GPU-only machine. Use a server instead (%s).", cure.SeeNodes.Say())
	}
	view := s.Dashboard.View()
	zone := view.TimeZone()
	if !zone.IsSet() {
		zone = cluster.TimeZoneNamed(r.Zone)
	}
	return &session{s, view, r.Target, zone, time.UnixMilli(view.Now)}, nil
}

// Save changes the fields in the request and keeps the others.
func (s *Service) Save(ctx context.Context, r Request) (Result, error) {
	s.saving.Lock()
	defer s.saving.Unlock()
	f, err := s.open(ctx, r)
	if err != nil {
		return Result{}, err
	}
	in := &input{text: maps.Clone(f.Fields), current: f.Values}
	for name, text := range r.Fields {
		if _, known := f.Fields[name]; !known {
			return Result{}, cluster.Errorf(cluster.Invalid, "Unknown field %.40q. Reload the page and try again.", name)
		}
		in.text[name] = text
	}
	retries := r.Form == "renting" || r.Form == "spending" || r.Form == "course" // Saving one ends any pause after failed rentals.
	if f.Stored && !retries && maps.Equal(in.text, f.Fields) {
		return Result{Words: "No changes to save."}, nil
	}
	words, err := f.save(in)
	return Result{Words: words, Estimate: in.estimate}, typed.Sentence(err)
}

// input is the current values with the edits applied, and the first field that could not be read.
type input struct {
	text    fields
	current Values
	err     error

	estimate *status.TimetableEstimate // from the answer to an order
}

// edited reports whether any of the fields differs from what is stored.
func (in *input) edited(names ...string) bool {
	for _, name := range names {
		if in.text[name] != in.current.Fields[name] {
			return true
		}
	}
	return !in.current.Stored
}

func (in *input) blank(name string) bool { return typed.IsBlank(in.text[name]) }

func (in *input) note(err error) {
	if in.err == nil {
		in.err = err
	}
}

// required reads a field and notes an error in the input.
func required[T any](in *input, name string, read func(string) (T, error)) T {
	value, err := read(in.text[name])
	in.note(err)
	return value
}

// optional is required for a field that may be blank, which gives the zero value.
func optional[T any](in *input, name string, read func(string) (T, error)) (value T) {
	if in.blank(name) {
		return value
	}
	return required(in, name, read)
}

func checkbox(text string) (bool, error) {
	if text != "true" && text != "false" {
		return false, cluster.Errorf(cluster.Invalid, "%.40q is not a valid choice: use true or false", text)
	}
	return text == "true", nil
}

// unlessZero writes n/unit, or leaves the field blank for 0.
func unlessZero(n, unit int64) string {
	if n == 0 {
		return ""
	}
	return typed.Decimal(n, unit)
}

func (s *session) clock(millis int64) string {
	return s.zone.In(time.UnixMilli(millis)).Format("15:04")
}

func (s *session) date(millis int64) string {
	return s.zone.In(time.UnixMilli(millis)).Format(time.DateOnly)
}

// act carries out an action if every field was read.
func (s *session) act(ctx context.Context, in *input, a status.Action) error {
	if in.err != nil {
		return in.err
	}
	return s.Dashboard.Do(ctx, cluster.Actor(ctx), a)
}

// order gives an order if every field was read.
func (s *session) order(ctx context.Context, in *input, o status.Order) (string, error) {
	if in.err != nil {
		return "", in.err
	}
	_, o.Zone = s.zone.In(s.now).Zone()
	plan, err := s.Planner.Do(ctx, o)
	in.estimate = plan.TimetableEstimate
	return plan.Words, err
}
