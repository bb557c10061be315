package progress_test

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/internal/progress"
)

// timed plays a script against a fake clock. "+N" lets N seconds pass, "ID" starts a node, "ID<PARENT"
// starts one that ComfyUI expanded from PARENT, and "N/M" reports step N of M.
func timed(t *testing.T, graph, script string) jobs.Phases {
	t.Helper()
	var timer progress.Timer
	var running string
	tracker, now := newRun(t, graph).tracker, time.Unix(1, 0)
	number := func(s string) float64 {
		n, err := strconv.ParseFloat(s, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	named := map[string]events.Message{
		"start":   events.ExecutionStart("p", 1),
		"success": {Type: events.TypeExecutionSuccess, Data: json.RawMessage(`{}`)},
		"error":   {Type: events.TypeExecutionError, Data: json.RawMessage(`{}`)},
		"blocked": {Type: events.TypeExecutionError, Data: json.RawMessage(`{"exception_type":"ExecutionBlocked"}`)},
		"end":     {Type: events.TypeExecuting, Data: json.RawMessage(`{"node":null}`)},
	}
	for word := range strings.FieldsSeq(script) {
		step, steps, isStep := strings.Cut(word, "/")
		switch m, isNamed := named[word]; {
		case isNamed:
			timer.Observe(tracker, m, now)
		case word == "disconnect":
			timer.Discard()
		case word[0] == '+':
			now = now.Add(time.Duration(number(word)) * time.Second)
		case isStep:
			timer.Observe(tracker, events.Progress(number(step), number(steps), "p", running), now)
		default:
			id, parent, _ := strings.Cut(word, "<")
			running = id
			timer.Observe(tracker, events.Executing(id, cmp.Or(parent, id), "p"), now)
		}
	}
	return timer.Phases()
}

const timedGraph = twoPassVideo + `
	20 FilmGrain
	21 VAEEncode
	22 LoadImage`

func TestTimerDividesAJob(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		want   jobs.Phases
	}{
		"a two-pass video in a subgraph": {
			`start +1 92:1 +4 92:2 +3 92:3 +9 92:4 92:5 92:7 +32 1/3 +2 2/3 +2 3/3 +1 92:8 +5 92:6
			 92:9 +10 1/2 +10 2/2 92:10 +1 92:11 +7 1/2 +7 2/2 92:12 75 +6 success +9 end`,
			jobs.Phases{Loading: 37_000, TextEncoding: 9000, Sampling: 27_000, Decoding: 15_000, Saving: 6000, Other: 6000},
		},
		"cached loaders and text":       {"start 92:7 +2 1/2 +2 2/2 92:11 +3 success", jobs.Phases{Sampling: 4000, Decoding: 3000}},
		"a fast first step":             {"start 92:7 +1 1/2 +5 2/2 success", jobs.Phases{Sampling: 6000}},
		"a sampler that reports step 0": {"start 92:7 +8 0/2 +2 1/2 +2 2/2 success", jobs.Phases{Loading: 8000, Sampling: 4000}},
		"a sampler run for a list":      {"start 92:7 +9 1/2 +1 2/2 +1 1/2 +1 2/2 success", jobs.Phases{Loading: 8000, Sampling: 4000}},
		"a single step":                 {"start 92:7 +5 1/1 success", jobs.Phases{Sampling: 5000}},
		"a sampler without steps":       {"start 92:7 +5 end", jobs.Phases{Sampling: 5000}},
		"a failure before any step":     {"start 92:7 +5 error +1 end", jobs.Phases{Loading: 5000}},
		"a blocked branch":              {"start 92:11 +1 blocked 75 +2 success", jobs.Phases{Decoding: 1000, Saving: 2000}},
		"expanded nodes":                {"start 92:7.0.0.1<92:7 +6 1/2 +1 2/2 20.0.0.1<20 +3 success", jobs.Phases{Loading: 5000, Sampling: 2000, Other: 3000}},
		"other and unknown nodes":       {"start 20 +1 1/2 +1 2/2 21 +1 22 +1 99 +1 success", jobs.Phases{Other: 5000}},
		"a disconnection after the end": {"start 75 +1 success disconnect", jobs.Phases{Saving: 1000}},
		"a disconnection":               {"start 92:1 +1 disconnect 75 +1 success", jobs.Phases{}},
		"a missed start":                {"92:1 +1 75 +1 success", jobs.Phases{}},
		"a missed end":                  {"start 92:1 +1 75 +1", jobs.Phases{}},
	} {
		if got := timed(t, timedGraph, c.script); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestTimerAddsUpWhateverComfyUISends(t *testing.T) {
	words := strings.Fields("+1 +1 +1 92:1 92:3 92:7 92:7 92:11 75 x<y start blocked 0/0 1/3 2/3 3/3 -1/3 1e308/3 1e-308/3")
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		script := "start"
		for range 40 {
			script += " " + words[random.IntN(len(words))]
		}
		got := timed(t, timedGraph, script+" error")
		rounding := got.Total() - 1000*int64(strings.Count(script, "+1"))
		if got != got.Bounded() || rounding < 0 || rounding > 1 {
			t.Fatalf("%s: got %+v", script, got)
		}
	}
}
