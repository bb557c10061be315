package rehearsal

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestSecondTakeIsTimedAndNeverChangesTheResult(t *testing.T) {
	for name, c := range map[string]struct {
		during string // "first" or "second"
		act    func(*testing.T, *workshop, jobs.ID) error
		millis int64
		words  string
	}{
		"undisturbed": {millis: 18_000},
		"cancelled": {during: "second", words: "wasn't timed: it was cancelled", act: func(t *testing.T, w *workshop, id jobs.ID) error {
			w.outcome = jobs.Cancelled
			return cluster.Commit(t.Context(), w, &jobs.Cancel{IDs: []jobs.ID{id}, Reason: jobs.Because(jobs.WhyCancelled, "admin")})
		}},
		"stopped": {during: "second", act: func(t *testing.T, w *workshop, _ jobs.ID) error {
			_, err := w.desk.Stop(t.Context(), orders.Base{})
			return err
		}},
		"another job in between": {during: "first", words: "another job loaded other models", act: func(t *testing.T, w *workshop, _ jobs.ID) error {
			return cluster.Commit(t.Context(), w, &jobs.Submit{ID: jobs.ID{User: "admin", Prompt: "own"}, BodyHash: "own", Body: []byte("b"), Priority: jobs.Instructor, Models: []string{otherModel}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &workshop{model: func(time.Duration) status.Model { return modelIn(status.ModelVerified, 0, "", "") }}
				w.render = func(id jobs.ID) {
					time.Sleep(500 * time.Millisecond) // between two rounds
					take := map[string]string{"0": "first", "0b": "second"}[id.Prompt[strings.LastIndex(id.Prompt, "-")+1:]]
					if c.act != nil && take == c.during {
						if err := c.act(t, w, id); err != nil {
							t.Error(err)
						}
					}
					time.Sleep(map[string]time.Duration{"first": 306_000, "second": 17_500}[take] * time.Millisecond)
				}
				r := w.rehearse(t)
				if line := Report(r).Lines[0]; line.Result != operations.Passed || !strings.Contains(line.Words, c.words) || Unfinished(r) > 0 {
					t.Errorf("got %+v", line)
				}
				if got := r.Timings[0]; got.Millis != 306_500 || got.SecondMillis != c.millis || w.freed != r.Count(operations.Passed) {
					t.Errorf("got %+v after freeing the GPU's memory %d times", got, w.freed)
				}
			})
		})
	}
}

func TestSecondTakeChangesOnlyThePositivePrompt(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(`{
		"CLIPTextEncode":{"input":{"required":{"text":["STRING",{}]}}},
		"PrimitiveStringMultiline":{"input":{"required":{"value":["STRING",{}]}}},
		"PackRender":{"input":{"required":{"text":["STRING",{}],"mode":[["short","long"]]}}},
		"SaveImage":{"input":{"required":{"filename_prefix":["STRING",{}]}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	const rest = `"n":{"class_type":"CLIPTextEncode","inputs":{"text":"very blurry"}},
		"k":{"class_type":"KSampler","inputs":{"seed":1,"steps":4,"positive":["p",0],"negative":["n",0]}},
		"s":{"class_type":"SaveImage","inputs":{"filename_prefix":"ferry","images":["k",0]}}}`
	for prompt, want := range map[string]int{
		`{"p":{"class_type":"CLIPTextEncode","inputs":{"text":"a ferry\n"}},` + rest:                                                                        1,
		`{"v":{"class_type":"PrimitiveStringMultiline","inputs":{"value":"a ferry"}},"p":{"class_type":"CLIPTextEncode","inputs":{"text":["v",0]}},` + rest: 1,
		`{"p":{"class_type":"PackRender","inputs":{"text":"a ferry","mode":"short"}}}`:                                                                      1,
		`{"s":{"class_type":"SaveImage","inputs":{"filename_prefix":"a ferry"}}}`:                                                                           0,
	} {
		graph, err := workflow.ParseGraph([]byte(prompt))
		if err != nil {
			t.Fatal(err)
		}
		varied, err := varyPrompt(graph, info, "id")
		if got := string(graph.Bytes()); err != nil || varied != (want > 0) || strings.Count(got, "a ferry Take ") != want || strings.Count(got, "Take") != want {
			t.Errorf("got %s, %t, %v", got, varied, err)
		}
	}
}
