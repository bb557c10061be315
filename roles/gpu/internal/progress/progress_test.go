package progress_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/internal/progress"
	"github.com/google/go-cmp/cmp"
)

// twoPassVideo has the shape of an LTX-2 workflow, whose nodes are inside subgraph 92. Each line is
// an ID, a class and the IDs of the inputs.
const twoPassVideo = `
	92:1 CheckpointLoaderSimple
	92:2 LTXAVTextEncoderLoader
	92:3 CLIPTextEncode 92:2
	92:4 CFGGuider 92:1 92:3
	92:5 KSamplerSelect
	92:6 SamplerSASolver 92:1
	92:7 SamplerCustomAdvanced 92:4 92:5
	92:8 LTXVLatentUpsampler 92:7 92:1
	92:9 SamplerCustomAdvanced 92:4 92:6 92:8
	92:10 LTXVAudioVAEDecode 92:9
	92:11 VAEDecodeTiled 92:9 92:1
	92:12 CreateVideo 92:10 92:11
	75 SaveVideo 92:12`

// twoPassRun is what ComfyUI sends for it: "ID" starts a node, and "ID/N" also counts N steps.
// Decoding, which takes longest, counts none.
const twoPassRun = "92:1 92:2 92:3 92:4 92:5 92:7/20 92:8 92:6 92:9/3 92:10 92:11 92:12 75"

func objectInfo() *workflow.ObjectInfo {
	var classes []*workflow.Class
	for name, output := range map[string]string{
		"CheckpointLoaderSimple": "MODEL", "LTXAVTextEncoderLoader": "CLIP", "CLIPTextEncode": "CONDITIONING", "CFGGuider": "GUIDER",
		"KSamplerSelect": "SAMPLER", "SamplerSASolver": "SAMPLER", "SamplerCustomAdvanced": "LATENT", "KSampler": "LATENT",
		"LTXVLatentUpsampler": "LATENT", "LTXVAudioVAEDecode": "AUDIO", "VAEDecodeTiled": "IMAGE", "VAEDecode": "IMAGE",
		"CreateVideo": "VIDEO", "ComfySwitchNode": "*", "LoadImage": "IMAGE",
	} {
		classes = append(classes, &workflow.Class{Name: name, Outputs: []json.RawMessage{json.RawMessage(strconv.Quote(output))}})
	}
	return workflow.NewObjectInfo(classes...).With(
		&workflow.Class{Name: "SaveVideo", OutputNode: true},
		&workflow.Class{Name: "SaveImage", OutputNode: true},
		&workflow.Class{Name: "KlingVideo", APINode: true},
		&workflow.Class{Name: "FilmGrain", PythonModule: "custom_nodes.grain"},
	)
}

// run feeds a Tracker and records every estimate. It fails the test if the percentage decreases.
type run struct {
	*testing.T
	tracker *progress.Tracker
	seen    []jobs.Progress
}

func newRun(t *testing.T, graph string, targets ...string) *run {
	t.Helper()
	prompt := map[string]any{}
	for line := range strings.Lines(strings.TrimSpace(graph)) {
		fields := strings.Fields(line)
		inputs := map[string]any{}
		for i, from := range fields[2:] {
			inputs[fmt.Sprint("in", i)] = []any{from, 0}
		}
		prompt[fields[0]] = map[string]any{"class_type": fields[1], "inputs": inputs}
	}
	raw, err := json.Marshal(prompt)
	if err != nil {
		t.Fatal(err)
	}
	g, err := workflow.ParseGraph(raw)
	if err != nil {
		t.Fatal(err)
	}
	return &run{T: t, tracker: progress.New(g, objectInfo(), targets)}
}

func (r *run) observe(m events.Message) jobs.Progress {
	r.Helper()
	before := r.tracker.Progress()
	r.tracker.Observe(m)
	now := r.tracker.Progress()
	if now.Percent < before.Percent || now.Percent > 99 {
		r.Fatalf("%s %s moved the bar from %d%% to %d%%", m.Type, m.Data, before.Percent, now.Percent)
	}
	r.seen = append(r.seen, now)
	return now
}

// play sends a script in the form of twoPassRun and returns the last estimate.
func (r *run) play(script string) jobs.Progress {
	r.Helper()
	for word := range strings.FieldsSeq(script) {
		id, count, counts := strings.Cut(word, "/")
		r.observe(events.Executing(id, id, "p"))
		if !counts {
			continue
		}
		steps, err := strconv.Atoi(count)
		if err != nil {
			r.Fatal(err)
		}
		for step := 1; step <= steps; step++ {
			r.observe(events.Progress(float64(step), float64(steps), "p", id))
		}
	}
	return r.tracker.Progress()
}

func (r *run) want(got jobs.Progress, label string, low, high int) {
	r.Helper()
	if got.Stage.Label() != label || got.Percent < low || got.Percent > high {
		r.Errorf("got %q at %d%%, want %q at %d%% to %d%%", got.Stage.Label(), got.Percent, label, low, high)
	}
}

func TestStagesOfATwoPassVideo(t *testing.T) {
	r := newRun(t, twoPassVideo)
	r.observe(events.ExecutionCached(nil, "p", 1))
	r.play(twoPassRun)
	var got []string
	for _, p := range r.seen {
		got = append(got, p.Stage.Label())
	}
	want := []string{
		"Preparing", "Loading models", "Encoding inputs", "Preparing", "Sampling, pass 1 of 2", "Upscaling", "Processing",
		"Sampling, pass 2 of 2", "Decoding", "Processing", "Saving",
	}
	if diff := cmp.Diff(want, slices.Compact(got)); diff != "" {
		t.Errorf("stages (-want +got):\n%s", diff)
	}
}

func TestPercentageCoversTheWholeJob(t *testing.T) {
	r := newRun(t, twoPassVideo)
	r.want(r.play("92:1"), "Loading models", 0, 0)
	first := r.play("92:2 92:3 92:4 92:5 92:7/20")
	r.want(first, "Sampling, pass 1 of 2", 30, 45)
	if first.Step != 20 || first.Steps != 20 {
		t.Errorf("got step %d of %d, want 20 of 20", first.Step, first.Steps)
	}
	r.want(r.play("92:8 92:6 92:9/3"), "Sampling, pass 2 of 2", 70, 80)
	decoding := r.play("92:10 92:11")
	r.want(decoding, "Decoding", 70, 85)
	if decoding.Steps != 0 {
		t.Errorf("decoding shows the sampler's %d steps", decoding.Steps)
	}
	r.want(r.play("92:12 75"), "Saving", 90, 98)
	r.want(r.observe(events.Executed("75", "75", json.RawMessage(`{}`), "p")), "Saving", 99, 99)
}

func TestCachedNodesTakeNoShare(t *testing.T) {
	r := newRun(t, twoPassVideo)
	// ComfyUI may have evicted the first sampler; it does not run again while the upsampler is cached.
	r.observe(events.ExecutionCached([]string{"92:1", "92:4", "92:6", "92:8", "unknown"}, "p", 1))
	r.want(r.play("92:9"), "Sampling, pass 2 of 2", 0, 0)
	r.want(r.play("92:9/3"), "Sampling, pass 2 of 2", 50, 65)
}

func TestNodesThatWillNotRunTakeNoShare(t *testing.T) {
	const graph = `
		1 CheckpointLoaderSimple
		2 KSampler 1
		3 VAEDecode 2
		4 SaveImage 3
		5 KSampler 1`
	t.Run("not connected to an output", func(t *testing.T) {
		r := newRun(t, graph)
		r.want(r.play("1 2/4"), "Sampling", 85, 95)
	})
	t.Run("not a partial execution target", func(t *testing.T) {
		r := newRun(t, graph+"\n6 SaveImage 5", "4")
		r.want(r.play("1 2/4"), "Sampling", 85, 95)
	})
}

func TestSwitchIsAnnouncedBeforeItsInputs(t *testing.T) {
	r := newRun(t, `
		1 CheckpointLoaderSimple
		2 KSampler 1
		3 KSampler 1
		4 ComfySwitchNode 2 3
		5 KSampler 4
		6 SaveImage 5`)
	r.want(r.play("4 1 2"), "Sampling, pass 1 of 3", 0, 5)
	r.want(r.play("2/4 4 5/4"), "Sampling, pass 2 of 2", 95, 99) // sampler 3 was not chosen
}

func TestCustomNodeThatCountsStepsGetsALargeShare(t *testing.T) {
	for _, class := range []string{"FilmGrain", "NotDescribed"} {
		r := newRun(t, "1 LoadImage\n2 "+class+" 1\n3 SaveImage 2")
		r.want(r.play("1 2"), "Processing", 0, 50)
		r.want(r.observe(events.Progress(10, 10, "p", "2")), "Processing", 90, 98)
	}
}

func TestNodeThatCountsFromZeroAgainHoldsTheBar(t *testing.T) {
	r := newRun(t, twoPassVideo)
	full := r.play("92:7/4").Percent
	r.want(r.observe(events.Progress(1, 4, "p", "92:7")), "Sampling, pass 1 of 2", full, full)
}

func TestExpandedNodesCountAsTheirParent(t *testing.T) {
	r := newRun(t, "1 LoadImage\n2 FilmGrain 1\n3 SaveImage 2")
	start := r.play("1 2").Percent
	r.observe(events.Executing("2.0.0.1", "2", "p"))
	r.want(r.observe(events.Progress(5, 10, "p", "2.0.0.1")), "Processing", start+10, 80)
}

func TestProgressWhoseNodeWasNeverAnnounced(t *testing.T) {
	r := newRun(t, twoPassVideo)
	r.play("92:1")
	r.want(r.observe(events.Progress(10, 20, "p", "92:7")), "Sampling, pass 1 of 2", 15, 25)
}

func TestRandomMessagesNeverMoveTheBarBackwards(t *testing.T) {
	ids := strings.Fields("92:1 92:2 92:3 92:4 92:5 92:6 92:7 92:8 92:9 92:10 92:11 92:12 75 a b unknown")
	numbers := []float64{-1e300, -1, 0, 0.5, 1, 2, 3, 20, 1e300}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // a seeded test
		id := func() string { return ids[random.IntN(len(ids))] }
		number := func() float64 { return numbers[random.IntN(len(numbers))] }
		r := newRun(t, twoPassVideo+"\na FilmGrain b missing\nb NotDescribed a") // with a cycle
		for range 60 {
			r.observe([]events.Message{
				events.Executing(id(), id(), "p"),
				events.Progress(number(), number(), "p", id()),
				events.ExecutionCached([]string{id(), id()}, "p", 1),
				events.Executed(id(), id(), json.RawMessage(`null`), "p"),
				{Type: events.TypeProgress, Data: json.RawMessage(`{"value":"x"}`)},
			}[random.IntN(5)])
		}
	}
}

func TestReusedResult(t *testing.T) {
	const grain, paid = "1 LoadImage\n2 FilmGrain 1\n3 SaveImage 2", "1 KlingVideo\n2 FilmGrain 1\n3 SaveVideo 2"
	for _, c := range []struct {
		graph, cached string
		want          bool
	}{
		{twoPassVideo, "", false},
		{twoPassVideo, "92:1 92:2 92:3 92:4 92:5 92:6", false}, // another seed
		{twoPassVideo, "92:7 92:8", true},
		{twoPassVideo, "92:12", true}, // another file name
		{twoPassVideo, "75", true},
		{grain, "1", false},
		{grain, "1 2", true},
		{paid, "1", true},
	} {
		r := newRun(t, c.graph)
		r.observe(events.ExecutionCached(strings.Fields(c.cached), "p", 1))
		if got := r.tracker.ReusedResult(); got != c.want {
			t.Errorf("with %q cached: got %t in %s", c.cached, got, c.graph)
		}
	}
}
