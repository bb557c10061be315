package apiv2

import (
	"bufio"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

func TestProgressCoversTheWholeJob(t *testing.T) {
	const state = `{"type":"progress_state","data":{"prompt_id":"p1","nodes":{
		"1":{"state":"finished","value":1,"max":1},"2":{"state":"running","value":5,"max":10}}}}`
	for name, c := range map[string]struct {
		estimate *jobs.Progress
		want     float64
	}{
		"the worker's estimate":     {&jobs.Progress{Percent: 12}, 0.12},
		"an older agent sends none": {nil, 1.5 / 4},
		"too high":                  {&jobs.Progress{Percent: 500}, 0.99},
		"negative":                  {&jobs.Progress{Percent: -3}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var sent strings.Builder
			s := &stream{nodes: 4, w: bufio.NewWriter(&sent), shown: map[string]time.Time{}}
			if err := s.event(jobs.Event{Type: events.TypeProgressState, Text: []byte(state), Progress: c.estimate}); err != nil {
				t.Fatal(err)
			}
			var got progress
			if err := json.Unmarshal([]byte(strings.TrimPrefix(sent.String(), "event: progress\ndata: ")), &got); err != nil {
				t.Fatalf("%v in %q", err, sent.String())
			}
			if want := (progress{Value: c.want, Done: 1, Total: 4, Node: "2", Step: 5, Steps: 10}); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}
