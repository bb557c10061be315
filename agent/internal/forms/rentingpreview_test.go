package forms

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// beforeRenting has a template with a 27 GB model, and a shared volume at whose location "medium" is sold out.
func beforeRenting(t *testing.T, saved operations.RentingSettings) *fixture {
	s, _ := workshop()
	view := status.View{Head: status.Head{Level: operations.MaxPriceLevel}, Templates: []status.Template{{Name: "film", Makes: "video"}}}
	s.View = func() status.View { return view }
	s.Models = func(context.Context, status.ModelAction) (status.Models, error) {
		return status.Models{Models: []status.Model{{Model: catalogue.Model{Facts: catalogue.Facts{Size: 27e9}, Templates: []string{"film"}}}}}, nil
	}
	s.Order = func(_ context.Context, o status.Order) (plan status.Plan, _ error) {
		if o.Verb != "" {
			t.Errorf("sent %+v", o)
		}
		plan.Renting = status.Renting{RentingSettings: saved, Balance: status.Sums{"EUR": 1}, Account: []status.AccountItem{{Kind: status.AccountSharedVolume, ID: "v"}}}
		if o.DryRun {
			plan.TimetableEstimate = &status.TimetableEstimate{Suggested: status.Sums{"EUR": 30 * micros * o.N}}
		}
		for i, name := range []string{"small", "medium", "large"} {
			offer := status.Offer{Type: name, GPU: "H100", GPUs: 1, VRAMGB: 16 + 32*i, Price: jobs.Price{Hour: int64(i+1) * micros, Currency: "EUR"}, Stock: []string{"FIN-01"}}
			if name == "medium" && o.Renting != nil && o.Renting.Volume == "v" {
				offer.Stock = nil
			}
			plan.Renting.Offers = append(plan.Renting.Offers, offer)
		}
		return plan, nil
	}
	return s
}

func TestRecommendationNeverReplacesAChoice(t *testing.T) {
	for _, c := range []struct {
		saved operations.RentingSettings
		edits fields
		want  string
	}{
		{want: "large 4"},
		{edits: fields{"volume": ""}, want: "medium 4"},
		{edits: fields{"type1": "small", "max": "1"}, want: "small 1"},
		{edits: fields{"type1": "", "max": ""}, want: " "},
		{saved: operations.RentingSettings{MaxMachines: 1, Types: []string{"small"}}, want: "small 1"},
		{saved: operations.RentingSettings{On: true, MaxMachines: 2, Deployment: "containers"}, want: " 2"},
	} {
		s := beforeRenting(t, c.saved)
		p, err := s.PreviewRenting(t.Context(), Request{Fields: c.edits})
		if got := p.Fields["type1"] + " " + p.Fields["max"]; got != c.want || err != nil {
			t.Errorf("%+v: the preview has %q, %v", c, got, err)
		}
		v, err := s.Open(t.Context(), request("renting", nil))
		if got := v.Fields["type1"] + " " + v.Fields["max"]; c.edits == nil && got != c.want || err != nil {
			t.Errorf("%+v: the form opens with %q, %v", c, got, err)
		}
	}
}

func TestPreviewMarksSmallTypesAndMentionsTheQuota(t *testing.T) {
	p, err := beforeRenting(t, operations.RentingSettings{}).PreviewRenting(t.Context(), Request{Fields: fields{"type2": "small", "max": "5"}})
	if err != nil {
		t.Fatal(err)
	}
	if !p.Offers[0].TooSmall || p.Offers[1].TooSmall || p.Offers[1].Recommended || !p.Offers[2].Recommended {
		t.Errorf("got %+v", p.Offers)
	}
	if len(p.Notes["type2"]) != 1 || !p.Notes["type2"][0].Warn || !strings.Contains(fmt.Sprint(p.Notes["max"]), "quota allows 5 machines") {
		t.Errorf("got %+v", p.Notes)
	}
}

func TestPreviewConvertsTheBudgetAndQuestionsAnInvertedRate(t *testing.T) {
	for _, c := range []struct {
		budget, rate, want string
		questioned         bool
	}{
		{"300 AUD", "1,65", "181.82 EUR", false},
		{"A$300", "0.6", "500.00 EUR", true},
		{"300 AUD", "", "-", false},
		{"300 AUD", "0", "-", false},
		{"300 AUD", "1.8 NZD", "-", false},
		{"50", "0.6", "50.00 EUR", false},
		{"300 A", "lots", "-", false},
	} {
		p, err := beforeRenting(t, operations.RentingSettings{}).PreviewRenting(t.Context(), Request{Fields: fields{"budget": c.budget, "rate": c.rate}})
		if p.Budget.String() != c.want || (p.Notes["rate"] != nil) != c.questioned || err != nil {
			t.Errorf("%+v: got %s, %+v, %v", c, p.Budget, p.Notes["rate"], err)
		}
	}
}

func TestPriceAndBudgetAreSuggestedButNeverFilledInForAProgram(t *testing.T) {
	released := operations.RentingSettings{On: true, MaxMachines: 1, Types: []string{"large"}}
	for _, c := range []struct {
		saved operations.RentingSettings
		edits fields
		want  string // the budget, price and type, then the positions of "medium" and "large"
	}{
		{edits: fields{"suggest_price": "true"}, want: "120|3.30||1 2"},
		{edits: fields{"suggest_price": "true", "price": "2", "budget": "7"}, want: "7|2||1 0"},
		{saved: released, want: "30||large|0 1"},
		{saved: released, edits: fields{"suggest_price": "true"}, want: "30|3.30|large|2 1"},
	} {
		s := beforeRenting(t, c.saved)
		p, err := s.PreviewRenting(t.Context(), Request{Fields: c.edits})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s|%s|%s|%d %d", p.Fields["budget"], p.Fields["price"], p.Fields["type1"], p.Offers[1].Position, p.Offers[2].Position); got != c.want {
			t.Errorf("%v: got %s, want %s", c.edits, got, c.want)
		}
		if v, err := s.Open(t.Context(), request("renting", nil)); err != nil || v.Fields["price"]+v.Fields["budget"] != "" {
			t.Errorf("the form opens with %v, %v", v.Fields, err)
		}
	}
}

func TestOnlyAFirstSetupOfTheCourseSuggestsATarget(t *testing.T) {
	stored := operations.RentingSettings{On: true, MaxMachines: 2, Types: []string{"large"}}
	for _, c := range []struct {
		form  string
		saved operations.RentingSettings
		edits fields
		want  string // the target and the maximum
	}{
		{"course", operations.RentingSettings{}, fields{}, "1|6"},
		{"course", operations.RentingSettings{}, fields{"target": ""}, "|4"},
		{"course", operations.RentingSettings{}, fields{"max": "2"}, "1|2"},
		{"course", stored, fields{}, "|2"},
		{"spending", operations.RentingSettings{}, fields{}, "|4"},
	} {
		c.edits["rent"] = "true"
		p, err := beforeRenting(t, c.saved).PreviewRenting(t.Context(), Request{Form: c.form, Fields: c.edits})
		if got := p.Fields["target"] + "|" + p.Fields["max"]; got != c.want || err != nil {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestCoursePreviewReadsOrRefusesWhatIsTyped(t *testing.T) {
	for _, c := range []struct {
		edits         fields
		note, warning string
		budget        int64
	}{
		{fields{"budget": "1,000"}, "budget", "", 1000},
		{fields{"budget": "€300"}, "budget", "", 300},
		{fields{"budget": ""}, "budget", "", 0},
		{fields{"budget": "1.000"}, "budget", "use 1000 or 1.00", 0},
		{fields{"budget": "$300"}, "budget", "several currencies", 0},
		{fields{"budget": "-5"}, "budget", "-5", 0},
		{fields{"budget": "abc"}, "budget", "abc", 0},
		{fields{"budget": "300 AUD"}, "rate", "value of 1 EUR in AUD", 0},
		{fields{"budget": "300", "date": "2027-02-02", "last": "2027-02-01"}, "date", "before the first day", 300},
	} {
		c.edits["rent"] = "true"
		p, err := beforeRenting(t, operations.RentingSettings{}).PreviewRenting(t.Context(), Request{Form: "course", Fields: c.edits})
		var warning string
		for _, note := range p.Notes[c.note] {
			if note.Warn {
				warning += note.Text
			}
		}
		if err != nil || (warning == "") != (c.warning == "") || !strings.Contains(warning, c.warning) || p.Budget["EUR"] != c.budget*micros {
			t.Errorf("%v: a budget of %v, the warning %q, %v", c.edits, p.Budget, warning, err)
		}
	}
}
