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
	v100     = offer("V100", 1, 16, 23, 14)
	fourV100 = offer("V100s", 4, 64, 90, 56)
	l40s     = offer("L40S", 1, 48, 60, 90)
	a100     = offer("A100", 1, 80, 120, 130)
	offers   = []status.Offer{a100, l40s, fourV100, v100}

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
	return recommend.NewWorkload(v, models)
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

func TestCheapestTypeThatFitsAndIsInStock(t *testing.T) {
	soldOut, noRAM, unpriced := l40s, l40s, l40s
	soldOut.Stock, noRAM.RAMGB, unpriced.Price.Hour = nil, 0, 0
	checkpoint, onAMachine := model("checkpoints", 27, "video"), model("checkpoints", 0, "video")
	onAMachine.Copies = []status.ModelCopy{{}, {Size: 27e9}}
	for name, c := range map[string]struct {
		models     []status.Model
		offers     []status.Offer
		spot       bool
		want, note string
	}{
		"no models":                       {nil, offers, false, "V100", ""},
		"exactly the GPU memory":          {[]status.Model{model("checkpoints", 16, "video")}, offers, false, "V100", ""},
		"GPUs don't pool their memory":    {[]status.Model{model("checkpoints", 17, "video")}, offers, false, "L40S", ""},
		"GPUs divide the RAM":             {[]status.Model{model("checkpoints", 15, "video"), model("vae", 9, "video")}, offers, false, "L40S", ""},
		"one template exceeds the RAM":    {[]status.Model{checkpoint, model("text_encoders", 34, "video")}, offers, false, "A100", ""},
		"only both templates exceed it":   {[]status.Model{checkpoint, model("text_encoders", 34, "image")}, offers, false, "L40S", ""},
		"unknown RAM":                     {[]status.Model{checkpoint, model("text_encoders", 34, "video")}, []status.Offer{noRAM, a100}, false, "L40S", ""},
		"models that the class won't use": {[]status.Model{model("checkpoints", 70, "hidden", "example"), model("checkpoints", 0)}, offers, false, "V100", ""},
		"size from a copy":                {[]status.Model{onAMachine}, offers, false, "L40S", ""},
		"sold out":                        {[]status.Model{checkpoint}, []status.Offer{soldOut, a100}, false, "A100", ""},
		"in stock as spot":                {[]status.Model{checkpoint}, []status.Offer{soldOut, a100}, true, "L40S", ""},
		"no price":                        {[]status.Model{checkpoint}, []status.Offer{unpriced, a100}, false, "A100", ""},
		"unknown LoRA":                    {[]status.Model{checkpoint, model("loras", 0, "video")}, offers, false, "L40S", ""},
		"unknown checkpoint":              {[]status.Model{model("checkpoints", 0, "video"), model("vae", 1, "video")}, offers, false, "", "the size of m.safetensors isn't known"},
		"nothing in stock":                {[]status.Model{checkpoint}, []status.Offer{v100, soldOut}, false, "", "sold out. The cheapest is 1 × L40S"},
		"nothing fits":                    {[]status.Model{model("checkpoints", 81, "video"), model("vae", 2, "video")}, offers, false, "", "need 81 GB of GPU memory and 83 GB of RAM"},
		"no offers":                       {nil, nil, false, "", "price list isn't available"},
	} {
		got, note := workload(2, c.models...).Cheapest(c.offers, c.spot)
		if got.Type != c.want || !strings.Contains(note.Text, c.note) || note.Warn != (c.want == "") {
			t.Errorf("%s: got %q and %+v, want %q and %q", name, got.Type, note, c.want, c.note)
		}
	}
	if got, note := recommend.NewWorkload(status.View{}, nil).Cheapest(offers, false); got.Type != "" || text(note) != "Add your templates to get a recommendation." {
		t.Errorf("without templates: got %q and %+v", got.Type, note)
	}
}

func TestTypeNotesShowWhy(t *testing.T) {
	w := workload(2, model("checkpoints", 27, "video"), model("text_encoders", 24, "video", "image"), model("diffusion_models", 18, "image"), model("loras", 0, "image"))
	const other = "Recommended: 1 × L40S, the cheapest type in stock that is estimated to fit your templates."
	for _, c := range []struct {
		chosen status.Offer
		want   string
	}{
		{l40s, "Recommended: the cheapest type in stock that fits your templates.\n" +
			"Estimated from file sizes: your largest model (27 GB) fits its 48 GB of GPU memory, and each template's models (up to 51 GB) fit its 60 GB of RAM. This leaves out 1 model of unknown size.\n" +
			"!Switching templates will reload models from disk, because together they total 69 GB."},
		{a100, other + "\nEstimated from file sizes: your largest model (27 GB) fits its 80 GB of GPU memory, and each template's models (up to 51 GB) fit its 120 GB of RAM. This leaves out 1 model of unknown size. " +
			"All of them (69 GB) fit in RAM together, so switching templates shouldn't reload them from disk."},
		{fourV100, other + "\n!4 × V100s is probably too small: your largest model is 27 GB, and it has 16 GB of GPU memory per GPU."},
		{offer("A6000", 1, 48, 50, 50), other + "\n!1 × A6000 is probably too small: the models for “Video” total 51 GB, and it has 50 GB of RAM."},
		{status.Offer{}, other},
	} {
		if got := text(w.TypeNotes(offers, false, c.chosen)...); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.chosen.Type, got, c.want)
		}
	}
}

func run(seconds, loading int64) status.Run {
	return status.Run{Run: operations.Run{Millis: seconds * 1000}, Phases: jobs.Phases{Loading: loading * 1000}}
}

func TestSuggestedMachines(t *testing.T) {
	for _, c := range []struct {
		people    int
		offer     status.Offer
		rehearsed map[string]status.Run
		want      int64
		basis     string
	}{
		{1, l40s, nil, 1, "estimate until a rehearsal"},
		{5, l40s, nil, 1, "for 5 participants, with"},
		{20, l40s, nil, 3, "estimate until a rehearsal"},
		{0, status.Offer{}, nil, 3, "for 20 participants (assumed until you add people)"},
		{20, fourV100, nil, 1, "under a minute"},
		{5000, l40s, nil, 20, "about 254 min"},
		{20, l40s, map[string]status.Run{"video": run(50, 30), "image": run(14, 10)}, 1, "measured in your rehearsal"},
		{20, l40s, map[string]status.Run{"video": run(300, 0)}, 6, "estimate, because the last rehearsal measured only 1 of your 2 templates"},
	} {
		s := workload(c.people).Sizing(c.offer, c.rehearsed)
		if got, notes := s.Machines(), text(s.Notes(0, false)...); got != c.want || !strings.Contains(notes, c.basis) {
			t.Errorf("%d people on %s: got %d and %q, want %d and %q", c.people, c.offer.Type, got, notes, c.want, c.basis)
		}
	}
}

func TestFewerMachinesThanSuggestedShowTheirWait(t *testing.T) {
	notes := workload(20).Sizing(l40s, nil).Notes(1, true)
	if got, want := text(notes[0], notes[2]), "Suggested: 3 machines for 20 participants, with an average wait of about 1 min.\n!With 1 machine, the average wait would be about 15 min."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if want := (jobs.Price{Hour: 1_080_000, Currency: "EUR"}); notes[0].Cost != want {
		t.Errorf("got %+v, want three spot machines at %+v", notes[0].Cost, want)
	}
}

func TestEstimatedWaitIsCloseToTheSimulatedClass(t *testing.T) {
	for gpus := 1; gpus <= 3; gpus++ {
		simulated := sim.Run(sim.Config{Scenario: sim.Class{Models: 2, GPUs: gpus, Switch: 40}.Scenario(), Mode: policy.Fair, Seed: 1})
		simulated = slices.DeleteFunc(simulated, func(j sim.Job) bool { return j.Started < 0 })
		var want time.Duration
		for _, j := range simulated {
			want += time.Duration(j.Started-j.Arrived) * time.Millisecond / time.Duration(len(simulated))
		}
		if got := workload(20).Sizing(l40s, nil).Wait(int64(gpus)); got < want*3/4 || got > want*3/2 {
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
