package forms

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// What a first setup suggests. The maximum is only a ceiling, because each class gets what it needs.
const (
	suggestedTarget  = "1" // minute
	suggestedMaximum = "6"
)

// RentingPreview is the advice for the renting form as it is being filled in.
type RentingPreview struct {
	// Fields holds "budget", "max", "price" and "type1": the edited value, or else the saved one, or else the
	// suggested one. A price is only suggested if the request's field "suggest_price" is "true".
	// The form "course" also gets "target" and "machines".
	Fields map[string]string `json:"fields"`
	// Notes holds the advice by field name.
	Notes map[string][]recommend.Note `json:"notes"`
	// Offers have the prices and stock at the chosen shared volume's location.
	Offers []RatedOffer `json:"offers"`
	// Budget is in the billing currency. It is empty if it can't be read or converted yet.
	Budget status.Sums `json:"budget,omitempty"`
	// Display is the exchange rate that would apply after saving.
	Display operations.DisplayRate `json:"display"`
	// Ceiling is what the maximum number of machines may cost together.
	Ceiling jobs.Price `json:"ceiling,omitzero"`
	// Kinds holds the offer of the GPU that would be rented now, under "machines" and "containers".
	Kinds map[string]status.Offer `json:"kinds,omitempty"`
	// Suggested holds the suggestions for "budget", "max" and "price", as they can be typed.
	Suggested map[string]string `json:"suggested,omitempty"`
	// Currency is that of the amounts in the form "spending".
	Currency string `json:"currency,omitempty"`
	// Raises names the limits that need that form's field "confirm".
	Raises string `json:"raises,omitempty"`
	// Course is what the budget pays for, and Days has notes on the class days that would be added.
	Course *status.CourseEstimate `json:"course,omitempty"`
	Days   []string               `json:"days,omitempty"`
}

// RatedOffer is a GPU type with the estimate of how it suits the templates.
type RatedOffer struct {
	status.Offer
	Recommended bool  `json:"recommended,omitempty"`
	TooSmall    bool  `json:"too_small,omitempty"` // or too old
	OverPrice   bool  `json:"over_price,omitempty"`
	Position    int   `json:"position,omitempty"`   // in the order in which types are tried, from 1; 0 if it isn't tried
	JobMillis   int64 `json:"job_millis,omitempty"` // the estimated average
}

// PreviewRenting advises on the renting, spending or course form with the request's edits, and changes nothing. A field
// that can't be read gets no advice, because it may be half typed.
func (s *Service) PreviewRenting(ctx context.Context, r Request) (RentingPreview, error) {
	current, err := s.session(r)
	if err != nil {
		return RentingPreview{}, err
	}
	plan, err := s.Planner.Do(ctx, status.Order{})
	if err != nil {
		return RentingPreview{}, err
	}
	if r.Form == "spending" || r.Form == "course" {
		saved := current.spendingFields(plan)
		if r.Form == "course" {
			maps.Copy(saved, current.courseDays(plan))
		}
		return current.previewSpending(ctx, plan, saved, r.Fields)
	}
	billing, _ := rentingCurrencies(plan)
	p, err := current.advise(ctx, plan, rentingFields(plan), r.Fields, exchange{From: billing})
	if err == nil {
		p.addBudget(plan, r.Fields)
	}
	return p, err
}

// rentingAdvice builds a preview. Each step adds to choice.Settings what the later ones depend on.
type rentingAdvice struct {
	RentingPreview
	plan        status.Plan
	text, edits fields
	unit        exchange
	choice      recommend.Choice
}

// advise suggests a price, a number of machines and a budget, and lists what they would rent.
func (s *session) advise(ctx context.Context, plan status.Plan, saved, edits fields, unit exchange) (RentingPreview, error) {
	a := rentingAdvice{plan: plan, text: maps.Clone(saved), edits: edits, unit: unit}
	maps.Copy(a.text, edits)
	a.Notes, a.Offers, a.Suggested = map[string][]recommend.Note{}, []RatedOffer{}, fields{}
	if a.text["rent"] == "false" {
		a.Fields = fields{"budget": a.text["budget"]} // The budget is optional, so it isn't filled in.
		a.adviseBudgetWithoutRenting()
		return a.RentingPreview, nil
	}
	a.choice.Settings = operations.RentingSettings{Spot: a.text["spot"] == "true", Types: chosenTypes(a.text), Volume: a.text["volume"], Location: plan.Renting.Location}
	if a.text["volume"] != plan.Renting.Volume {
		a.choice.Settings.Location = a.volume().Location
	}
	offers := map[string][]status.Offer{}
	for _, kind := range []string{kindMachines, kindContainers} {
		settings := a.choice.Settings
		settings.Containers = kind == kindContainers
		there, err := s.Planner.Do(ctx, status.Order{Renting: &settings})
		if err != nil {
			return RentingPreview{}, err
		}
		offers[kind] = there.Renting.Offers
	}
	a.choice.Offers = offers[a.text["kind"]]
	if a.text["kind"] == kindContainers {
		a.choice.Settings.Containers, a.choice.Settings.Location = true, "" // Verda chooses their location.
		a.adviseContainers()
	}
	models, err := s.Library.Do(ctx, status.ModelAction{Verb: "show"})
	if err != nil {
		return RentingPreview{}, err
	}
	table := s.Tables.Operations()
	table.Ledger.Display = unit.display()
	a.choice.Workload = recommend.NewWorkload(s.view, models.Models, table)
	table.Renting.Settings.Containers = a.choice.Settings.Containers
	a.choice.History = history.New(table.Renting, s.now.UnixMilli())

	_, forCourse := saved["date"]
	if forCourse && plan.Renting.MaxMachines == 0 && s.view.Head.Level >= operations.MaxPriceLevel {
		a.suggest("target", suggestedTarget)
	}
	a.choice.Settings.TargetWait, _ = targetSeconds(a.text["target"]) // 0 if it is blank or half typed
	if a.choice.Settings.TargetWait > 0 {
		a.suggest("max", suggestedMaximum)
	}
	a.advisePrice(s.view.Head.Level)
	a.choice.Settings.MaxMachines = a.machines()
	if a.text["price"] == "" && plan.Renting.MaxMachines == 0 {
		a.suggest("type1", a.choice.Automatic())
		a.choice.Settings.Types = chosenTypes(a.text)
	}
	a.adviseMachines()
	a.rateOffers(a.choice.Automatic())
	a.compareKinds(offers)
	if _, edited := edits["machines"]; forCourse && !edited {
		a.text["machines"] = strconv.FormatInt(a.dailyMachines(), 10)
	}
	err = s.adviseCourse(ctx, &a)
	a.Fields = fields{"budget": a.text["budget"], "max": a.text["max"], "price": a.text["price"], "type1": a.text["type1"]}
	if forCourse {
		a.Fields["target"], a.Fields["machines"] = a.text["target"], a.text["machines"]
	}
	return a.RentingPreview, err
}

// suggest fills in a field that has been neither saved nor edited.
func (a *rentingAdvice) suggest(name, value string) {
	if _, edited := a.edits[name]; !edited {
		a.text[name] = cmp.Or(a.text[name], value)
	}
}

func (a *rentingAdvice) note(name, format string, args ...any) {
	a.Notes[name] = append(a.Notes[name], recommend.Note{Text: fmt.Sprintf(format, args...)})
}

func (p *RentingPreview) warn(name, text string) {
	p.Notes[name] = append(p.Notes[name], recommend.Note{Text: text, Warn: true})
}

// volume returns the chosen shared volume, or the zero value.
func (a *rentingAdvice) volume() status.AccountItem {
	for _, item := range a.plan.Renting.Account {
		if item.Kind == status.AccountSharedVolume && item.ID == a.text["volume"] {
			return item
		}
	}
	return status.AccountItem{}
}

func (a *rentingAdvice) adviseContainers() {
	a.warn("kind", "Verda doesn't say whether containers allow direct connections or the sandbox that separates participants' files, so they may be slower or less private. Rehearse before class: the report tells you.")
	storage := "a separate disk for each container, so each downloads them once"
	if a.text["volume"] != "" {
		storage = "your shared volume, if Verda can mount it from its location"
	}
	a.note("kind", "ComfyUI and the models are kept on %s. Time is billed in 10-minute intervals. Each container's disk stays until you remove the deployments. The price of these disks is unknown, so the budget doesn't count them.", storage)
}

func (a *rentingAdvice) compareKinds(offers map[string][]status.Offer) {
	a.Kinds = map[string]status.Offer{}
	expected := a.choice.Expected()
	for kind, all := range offers {
		other := a.choice
		other.Offers = all
		if i := slices.IndexFunc(all, func(o status.Offer) bool { return o.GPU == expected.GPU && o.GPUs == expected.GPUs }); i >= 0 {
			a.Kinds[kind] = all[i]
		} else if best := other.Expected(); best.Type != "" {
			a.Kinds[kind] = best
		}
	}
}

func (a *rentingAdvice) advisePrice(level uint32) {
	switch suggested := a.choice.SuggestedPrice(); {
	case a.edits["suggest_price"] != "true":
	case level < operations.MaxPriceLevel:
		a.warn("price", upgradeForPrice)
	case suggested > 0:
		a.Suggested["price"] = status.Money(a.unit.shown(suggested), a.unit.currency())
		a.suggest("price", a.unit.priceText(suggested))
		a.note("price", "Suggested: %s, which allows for alternatives and a 10%% price rise. You pay Verda's actual price. If this is empty, only the types you choose are rented.", a.Suggested["price"])
	}
	var err error
	if a.choice.Settings.MaxPrice, err = a.unit.readPrice(a.text["price"], a.plan.Renting.MaxPrice); err != nil {
		a.warn("price", cluster.MessageOf(typed.Sentence(err)))
	}
}

// machines returns the entered maximum, or 0 if it isn't valid.
func (a *rentingAdvice) machines() int64 {
	machines, err := typed.Count(a.text["max"])
	if err != nil || machines > operations.MaxRentedAtOnce {
		return 0
	}
	return machines
}

func (a *rentingAdvice) adviseMachines() {
	a.suggest("max", strconv.FormatInt(a.choice.Workload.Sizing(a.choice.Expected()).Machines(), 10))
	machines := a.machines()
	a.choice.Settings.MaxMachines = machines // This can change the expected type.
	a.Suggested["max"] = strconv.FormatInt(a.choice.Workload.Sizing(a.choice.Expected()).Machines(), 10)
	if machines > 0 {
		a.note("max", "%s", recommend.QuotaReminder(machines))
	}
	a.Ceiling = a.choice.HighestPrice()
	a.Ceiling.Hour *= machines
}

// dailyMachines is the number for a new class day. A target wait adds machines when they are needed.
func (a *rentingAdvice) dailyMachines() int64 {
	if a.choice.Settings.TargetWait > 0 {
		return 1
	}
	return max(1, min(a.machines(), a.choice.Workload.Sizing(a.choice.Expected()).Machines()))
}

func (a *rentingAdvice) rateOffers(best string) {
	order := a.choice.Order()
	if a.plan.Renting.Deployment == "" || len(order) > 0 {
		a.Notes["stock"] = a.choice.Notes()
	}
	for _, o := range a.choice.Offers {
		problem := a.choice.Workload.Shortfall(o)
		a.Offers = append(a.Offers, RatedOffer{
			Offer: o, Recommended: o.Type == best, TooSmall: problem != "", OverPrice: a.choice.OverPrice(o),
			Position:  1 + slices.IndexFunc(order, func(tried status.Offer) bool { return tried.Type == o.Type }),
			JobMillis: a.choice.Workload.Sizing(o).JobTime().Milliseconds(),
		})
		if a.choice.OverPrice(o) {
			problem = "This type costs more than your highest hourly price, so it can't be rented."
		}
		for i := range max(minTypeFields, len(a.plan.Renting.Types)) {
			if problem != "" && o.Type == a.text[typeField(i)] {
				a.warn(typeField(i), problem)
			}
		}
	}
}

// adviseBudgetWithoutRenting covers the timetable, or else eight more hours, with 20% to spare.
func (a *rentingAdvice) adviseBudgetWithoutRenting() {
	const step = 10 * micros
	c, billing := a.plan.Costs, a.unit.From
	cost := cmp.Or(max(0, c.Forecast[billing]-c.Spent[billing]), 8*c.Hour[billing]) * 6 / 5
	if cost == 0 {
		return
	}
	if c.Budget.Currency == billing {
		cost += c.Used
	}
	a.suggestBudget((a.unit.shown(cost) + step - 1) / step * step)
}

// suggestBudget takes an amount in the form's currency.
func (a *rentingAdvice) suggestBudget(amount int64) {
	a.Suggested["budget"] = status.Money(amount, a.unit.currency())
	a.suggest("budget", moneyText(amount))
}

// addBudget converts the budget as saving would, and questions the exchange rate.
func (p *RentingPreview) addBudget(plan status.Plan, edits fields) {
	billing, currency := rentingCurrencies(plan)
	stored := rentingFields(plan)
	text := maps.Clone(stored)
	maps.Copy(text, edits)
	p.Display = plan.Costs.Display
	amount, err := typed.Amount(p.Fields["budget"], typed.Currencies{Default: currency})
	if err == nil {
		currency = amount.Currency
	}
	if rate, err := typed.Rate(text["rate"], typed.Currencies{Default: currency}); err == nil && text["rate"] != stored["rate"] && rate.Currency != billing {
		p.Display = operations.DisplayRate{From: billing, Currency: rate.Currency, Rate: rate.Micros}
	}
	unit := exchange{From: billing}
	if p.Display.From == billing && p.Display.Rate > 0 {
		unit = exchange(p.Display)
	}
	if billed, unknown := unit.billed(amount); err == nil && unknown == nil {
		p.Budget = status.Sums{billing: billed}
	}
	p.questionRate()
}

func (p *RentingPreview) questionRate() {
	if question := recommend.QuestionRate(p.Display); question != "" {
		p.warn("rate", question)
	}
}
