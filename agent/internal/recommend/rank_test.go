package recommend_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Hardware and prices are from the same recordings as verdamock's catalogue.
var (
	a6000   = offer("RTX A6000", 1, 48, 60, 49)
	pro6000 = offer("RTX PRO 6000", 1, 96, 90, 169)
	h100    = offer("H100", 1, 80, 185, 229)
	h200    = offer("H200", 1, 141, 182, 339)
	verda   = []status.Offer{
		offer("Tesla V100", 1, 16, 23, 14), a6000, offer("A100 40GB", 1, 40, 120, 72), offer("RTX 6000 Ada", 1, 48, 60, 83), l40s, a100,
		pro6000, h100, h200, offer("B300", 1, 262, 275, 699), offer("8H100", 8, 640, 1480, 1832),
	}
)

// filmCourse has the sizes of the LTX-2 and Flux Klein templates, or of the named ones.
func filmCourse(timings []operations.Timing, only ...string) recommend.Workload {
	all := []status.Template{{Name: "ltx", Makes: "video"}, {Name: "distilled", Makes: "video"}, {Name: "4b", Makes: "image"}, {Name: "9b", Makes: "image"}}
	all = slices.DeleteFunc(all, func(t status.Template) bool { return only != nil && !slices.Contains(only, t.Name) })
	models := []status.Model{
		model("checkpoints", 27, "ltx"), model("loras", 8, "ltx"), model("checkpoints", 43, "distilled"),
		model("text_encoders", 9, "ltx", "distilled"), model("latent_upscale_models", 1, "ltx", "distilled"),
		model("diffusion_models", 8, "4b"), model("text_encoders", 8, "4b"), model("diffusion_models", 10, "9b"), model("text_encoders", 9, "9b"),
	}
	models[0].Name = "ltx-2-19b-dev-fp8.safetensors"
	return recommend.NewWorkload(status.View{Templates: all}, models, operations.Table{Rehearsal: operations.Rehearsal{Timings: timings}})
}

func names(offers []status.Offer) string {
	var all []string
	for _, o := range offers {
		all = append(all, o.Type)
	}
	return strings.Join(all, ", ")
}

func TestRankPrefersTheCheapestClassToTheCheapestHour(t *testing.T) {
	quick := []operations.Timing{{Template: "4b", Type: "H200", Millis: 30_000, SecondMillis: 2000}}
	nearMiss := []operations.Timing{{Template: "4b", Type: "H100", Millis: 30_000, SecondMillis: 22_000}}
	for name, c := range map[string]struct {
		workload recommend.Workload
		offers   []status.Offer
		machines int64
		want     string // the start of the order
	}{
		"video class":             {filmCourse(nil), verda, 0, "H100, "},
		"three machines":          {filmCourse(nil), verda[:9], 3, "H100, H200, RTX PRO 6000, RTX 6000 Ada, L40S, A100, RTX A6000"},
		"nothing is fast enough":  {filmCourse(nil), verda[:9], 1, "H100, H200, RTX PRO 6000"},
		"quick images":            {filmCourse(quick, "4b"), verda, 0, "RTX A6000, A100 40GB"},
		"a few seconds too slow":  {filmCourse(nearMiss, "4b"), verda[7:], 1, "H100, H200, B300, 8H100"},
		"separate machines first": {filmCourse(nil), []status.Offer{offer("3H100", 3, 240, 555, 686), h100}, 0, "H100, 3H100"},
		"unknown models last":     {filmCourse(nil), []status.Offer{offer("GB300", 1, 288, 400, 1), offer("A1000", 1, 80, 400, 2), a6000}, 0, "RTX A6000, GB300, A1000"},
		"no templates":            {recommend.Workload{}, verda, 0, "H100, "},
	} {
		reversed := slices.Clone(c.offers)
		slices.Reverse(reversed)
		got := names(c.workload.Rank(c.offers, false, c.machines))
		if !strings.HasPrefix(got, c.want) || got != names(c.workload.Rank(reversed, false, c.machines)) {
			t.Errorf("%s: got %s, want %s first, in whatever order they are offered", name, got, c.want)
		}
	}
}

func TestRankLeavesOutTypesThatCannotRunTheTemplates(t *testing.T) {
	small, checkpoint := model("checkpoints", 2, "video"), model("checkpoints", 27, "video")
	onAMachine := model("checkpoints", 0, "video")
	onAMachine.Copies = []status.ModelCopy{{}, {Size: 49e9}}
	for name, c := range map[string]struct {
		models []status.Model
		offer  status.Offer
		fits   bool
	}{
		"too old for CUDA 13":             {[]status.Model{small}, verda[0], false},
		"not NVIDIA's":                    {[]status.Model{small}, offer("MI300X", 1, 192, 200, 100), false},
		"no price":                        {[]status.Model{small}, offer("H100", 1, 80, 120, 0), false},
		"exactly the GPU memory":          {[]status.Model{model("checkpoints", 48, "video")}, l40s, true},
		"GPUs don't pool their memory":    {[]status.Model{model("checkpoints", 49, "video")}, offer("2L40S", 2, 96, 120, 180), false},
		"GPUs divide the RAM":             {[]status.Model{checkpoint, model("vae", 34, "video")}, offer("2L40S", 2, 96, 120, 180), false},
		"only both templates exceed RAM":  {[]status.Model{checkpoint, model("vae", 34, "image")}, l40s, true},
		"unknown RAM":                     {[]status.Model{checkpoint, model("vae", 34, "video")}, offer("L40S", 1, 48, 0, 90), true},
		"models that the class won't use": {[]status.Model{small, model("checkpoints", 70, "hidden", "example")}, l40s, true},
		"size from a copy":                {[]status.Model{onAMachine}, l40s, false},
		"unknown LoRA":                    {[]status.Model{small, model("loras", 0, "video")}, verda[2], true},
		"unknown checkpoint":              {[]status.Model{small, model("checkpoints", 0, "video")}, verda[2], false},
		"no models listed":                {nil, verda[2], false},
	} {
		if got := workload(2, c.models...).Rank([]status.Offer{c.offer}, false, 0); (len(got) == 1) != c.fits {
			t.Errorf("%s: got %q", name, names(got))
		}
	}
}

func TestSecondTakeSetsTheJobTimeOnEveryType(t *testing.T) {
	// ComfyUI reads the text encoder's weights inside the encoding node.
	timing := operations.Timing{Template: "4b", Type: "H200", Millis: 307_000, SecondMillis: 18_000, Phases: jobs.Phases{Loading: 145_000, TextEncoding: 150_000, Sampling: 12_000}}
	old, edited, own, unknown := timing, timing, timing, timing
	old.SecondMillis, edited.Version = 0, "earlier"
	own.Type, own.Device, unknown.Type, unknown.Device = "", "NVIDIA RTX PRO 6000 Blackwell", "", "cpu"
	for name, c := range map[string]struct {
		timings           []operations.Timing
		offer             status.Offer
		seconds, machines int64
		basis             string
	}{
		"same type":       {[]operations.Timing{timing, own}, h200, 18, 1, "measured in your rehearsal"},
		"slower type":     {[]operations.Timing{timing}, pro6000, 34, 2, "estimated from your rehearsal"},
		"her own GPU":     {[]operations.Timing{own}, h200, 9, 1, "estimated from your rehearsal"},
		"no second take":  {[]operations.Timing{old}, h200, 12, 1, "estimated from your rehearsal"},
		"unknown GPU":     {[]operations.Timing{unknown}, h200, 15, 1, "until you rehearse"},
		"edited template": {[]operations.Timing{edited}, h200, 15, 1, "until you rehearse"},
	} {
		s := filmCourse(c.timings, "4b").Sizing(c.offer)
		if notes := s.Basis(); int64(s.JobTime().Seconds()) != c.seconds || s.Machines() != c.machines || !strings.Contains(notes, c.basis) {
			t.Errorf("%s: got %v a job and %s", name, s.JobTime(), notes)
		}
	}
}

func TestAnotherTypeScalesOnlyTheGPUsPhases(t *testing.T) {
	timing := operations.Timing{Template: "4b", Type: "H200", Millis: 50_000, SecondMillis: 10_000, Phases: jobs.Phases{Loading: 40_000, Sampling: 6000, Saving: 4000}}
	for seconds, offer := range map[int]status.Offer{15: pro6000, 6: offer("B200", 1, 180, 184, 450)} { // 4 + 6/0.52 and 4 + 6/2.1
		if got := filmCourse([]operations.Timing{timing}, "4b").Sizing(offer).JobTime(); int(got.Seconds()) != seconds {
			t.Errorf("%s: got %v a job, want %d s", offer.Type, got, seconds)
		}
	}
}

func TestMissingFP8AndTooLittleRAMSlowJobsDown(t *testing.T) {
	if fp8, bf16 := filmCourse(nil, "ltx").Sizing(a100).JobTime(), filmCourse(nil, "distilled").Sizing(a100).JobTime(); fp8 <= bf16 {
		t.Errorf("an A100 takes %v with an FP8 model and %v without", fp8, bf16)
	}
	var last time.Duration
	for _, ram := range []int{185, 90, 60} { // The models total 88 GB.
		got := filmCourse(nil, "ltx", "distilled").Sizing(offer("H100", 1, 80, ram, 229)).JobTime()
		if got <= last {
			t.Errorf("a job takes %v with %d GB of RAM, and %v with more", got, ram, last)
		}
		last = got
	}
}

func TestDownloadWithoutTheVolume(t *testing.T) {
	available, missing := recommend.Download{Bytes: 27e9, Time: 5 * time.Minute}, recommend.Download{Unavailable: []string{"Video"}}
	for name, c := range map[string]struct {
		edit func(*status.Model)
		want recommend.Download
	}{
		"only on the volume":   {func(*status.Model) {}, missing},
		"link":                 {func(m *status.Model) { m.Link = "link" }, available},
		"gated":                {func(m *status.Model) { m.Link, m.NoAccess = "link", true }, missing},
		"on the server":        {func(m *status.Model) { m.Kept = true }, available},
		"on her own machine":   {func(m *status.Model) { m.Copies[0].Name = "studio" }, available},
		"her machine is off":   {func(m *status.Model) { m.Copies[0] = status.ModelCopy{Name: "studio", State: status.ModelMissing} }, missing},
		"wanted, no template":  {func(m *status.Model) { m.Link, m.Wanted, m.Templates = "link", 1, nil }, available},
		"nobody asked for it":  {func(m *status.Model) { m.Link, m.Templates = "link", nil }, recommend.Download{}},
		"size isn't known yet": {func(m *status.Model) { m.Link, m.Size = "link", 0 }, recommend.Download{Bytes: 30e9, Time: 5 * time.Minute}},
	} {
		m := model("checkpoints", 27, "video")
		m.Copies = []status.ModelCopy{{Name: "rented", State: status.ModelVerified}}
		c.edit(&m)
		ops := operations.Table{Renting: operations.Renting{Machines: []operations.Rented{{Name: "rented", Type: "H100"}}}}
		got := recommend.NewWorkload(status.View{Templates: []status.Template{video, image}}, []status.Model{m}, ops).WithoutVolume()
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestRankPaysForEveryMachineOnTheTimetable(t *testing.T) {
	best := func(planned, targetWait int64) string {
		var ops operations.Table
		ops.Renting.Settings.TargetWait = targetWait
		ops.Timetable.Steps = []operations.Step{{At: 1, Do: operations.WarmUp, N: planned}, {At: 2, Do: operations.End}}
		return recommend.NewWorkload(status.View{}, nil, ops).Rank([]status.Offer{h100, pro6000}, false, 10)[0].Type
	}
	if few, many, flexible := best(2, 0), best(10, 0), best(10, 180); few != h100.Type || many != pro6000.Type || flexible != h100.Type {
		t.Errorf("got %s for two machines, %s for ten, and %s with a target wait", few, many, flexible)
	}
}

func TestPaidTemplatesOnlyNeedGPUsWithoutAMachineForPaidServices(t *testing.T) {
	wait := func(reserved []status.Worker, all ...status.Template) time.Duration {
		return recommend.NewWorkload(status.View{Templates: all, PaidWorkers: reserved}, nil, operations.Table{}).Sizing(h100).Wait(1)
	}
	image, paid := status.Template{Name: "image", Makes: "image"}, status.Template{Name: "kling", Makes: "video", PaidOnly: true}
	alone, onGPUs, elsewhere := wait(nil, image), wait(nil, image, paid), wait([]status.Worker{{ID: "cpu/0"}}, image, paid)
	if onGPUs <= alone || elsewhere != alone {
		t.Errorf("the wait is %s without a paid template, %s with one, and %s with a machine for it", alone, onGPUs, elsewhere)
	}
}
