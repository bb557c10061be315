package recommend_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/policy/sim"
	"github.com/ahelme/comfyume/cluster/status"
)

func offer(name string, gpus, vram, ram int, cents int64) status.Offer {
	return status.Offer{
		Type: name, GPU: name, GPUs: gpus, VRAMGB: vram, RAMGB: ram, Stock: []string{"FIN-01"}, SpotStock: []string{"FIN-01"},
		Price: jobs.Price{Hour: cents * 10_000, Currency: "EUR"}, SpotPrice: jobs.Price{Hour: cents * 4_000, Currency: "EUR"},
	}
}

var (
	l40s = offer("L40S", 1, 48, 60, 90)
	a100 = offer("A100", 1, 80, 120, 130)

	video = status.Template{Name: "video", Title: "Video", Makes: "video"}
	image = status.Template{Name: "image", Makes: "image"}
)

func model(folder string, gb int64, templates ...string) status.Model {
	return status.Model{Model: catalogue.Model{ID: catalogue.ID{Folder: folder, Name: "m.safetensors"}, Facts: catalogue.Facts{Size: gb * 1e9}, Templates: templates}}
}

// workload has a video and an image template, besides a hidden one and an example.
func workload(people int, models ...status.Model) recommend.Workload {
	v := status.View{Templates: []status.Template{video, image, {Name: "hidden", Hidden: true}, {Name: "example", Source: "example"}}}
	v.People = []status.Person{{Name: "admin", Instructor: true, Visited: 1}, {Name: "user001", Title: "user001"}, {Name: "left", Title: "Left", Disabled: true}}
	for i := range people {
		v.People = append(v.People, status.Person{Name: cluster.User(fmt.Sprint("p", i)), Title: "Wei"})
	}
	return recommend.NewWorkload(v, models, operations.Table{})
}

// text joins notes, with "!" before each warning.
func text(notes ...recommend.Note) string {
	var all []string
	for _, n := range notes {
		if n.Warn {
			n.Text = "!" + n.Text
		}
		all = append(all, n.Text)
	}
	return strings.Join(all, "\n")
}

func TestSuggestedMachines(t *testing.T) {
	for _, c := range []struct {
		people int
		offer  status.Offer
		want   int64
		basis  string
	}{
		{1, h100, 3, "20 people (assumed"},
		{5, h100, 1, "5 people wait"},
		{20, h100, 3, "guess until you rehearse"},
		{20, l40s, 7, "under a minute"},
		{2, l40s, 1, "under a minute"},
		{0, status.Offer{}, 3, "20 people (assumed until you add yours)"},
		{20, offer("4H100", 4, 320, 740, 916), 1, "under a minute"},
		{5000, h100, 20, "about 223 min"},
	} {
		s := workload(c.people).Sizing(c.offer)
		if got, notes := s.Machines(), s.DescribeClass()+" wait "+recommend.DescribeWait(s.Wait(s.Machines()))+s.Basis(); got != c.want || !strings.Contains(notes, c.basis) {
			t.Errorf("%d people on %s: got %d and %q, want %d and %q", c.people, c.offer.Type, got, notes, c.want, c.basis)
		}
	}
}

func TestWarningThatATemplateDoesNotFitNamesItsFP8File(t *testing.T) {
	const file = "ltx-2-19b-distilled-fp8.safetensors"
	view := status.View{Templates: []status.Template{{Name: "video", Makes: "video", FP8File: file}}}
	for gb, warned := range map[int64]bool{20: false, 44: true, 90: true} {
		w := recommend.NewWorkload(view, []status.Model{model("checkpoints", gb, "video")}, operations.Table{})
		choice := recommend.Choice{Workload: w, Offers: []status.Offer{l40s}, Settings: operations.RentingSettings{Types: []string{l40s.Type}}}
		if notes := text(choice.Notes()...); strings.Contains(notes, file) != warned {
			t.Errorf("%d GB: got %s", gb, notes)
		}
	}
}

// reloading is a class of 20 whose two templates don't fit in an H100 machine's RAM together.
func reloading() recommend.Sizing {
	return workload(20, model("checkpoints", 70, "video"), model("checkpoints", 70, "image")).Sizing(h100)
}

func TestEstimatedWaitIsCloseToTheSimulatedClass(t *testing.T) {
	for gpus := 1; gpus <= 3; gpus++ {
		simulated := sim.Run(sim.Config{Scenario: sim.Class{Models: 2, GPUs: gpus, Switch: 40}.Scenario(), Mode: policy.Fair, Seed: 1})
		simulated = slices.DeleteFunc(simulated, func(j sim.Job) bool { return j.Started < 0 })
		var want time.Duration
		for _, j := range simulated {
			want += time.Duration(j.Started-j.Arrived) * time.Millisecond / time.Duration(len(simulated))
		}
		if got := reloading().Wait(int64(gpus)); got < want*3/4 || got > want*3/2 {
			t.Errorf("%d GPUs: estimated %v, simulated %v", gpus, got, want)
		}
	}
}

func TestOnlyAnInvertedRateIsQuestioned(t *testing.T) {
	for rate, want := range map[operations.DisplayRate]string{
		{From: "EUR", Currency: "AUD", Rate: 600_000}:   "1 EUR is usually worth more than 1 AUD, so you may mean 1.67.",
		{From: "USD", Currency: "AUD", Rate: 660_000}:   "you may mean 1.52.",
		{From: "EUR", Currency: "GBP", Rate: 1_160_000}: "1 EUR is usually worth less than 1 GBP, so you may mean 0.8621.",
		{From: "EUR", Currency: "AUD", Rate: 1_650_000}: "",
		{From: "EUR", Currency: "AUD", Rate: 3_000_000}: "",
		{From: "EUR", Currency: "USD", Rate: 980_000}:   "",
		{From: "EUR", Currency: "CHF", Rate: 1_080_000}: "",
		{From: "EUR", Currency: "XXX", Rate: 1}:         "",
		{From: "EUR", Currency: "AUD"}:                  "",
	} {
		if got := recommend.QuestionRate(rate); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: got %q, want %q", rate, got, want)
		}
	}
}
