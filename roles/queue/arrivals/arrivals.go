// Package arrivals completes a forecast for the jobs that wait for a model: which one, and until when.
package arrivals

import (
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// Lacked are, by place in the forecast, the models for which jobs wait: those that are lacking at the worker
// which lacks fewest.
func Lacked(v *policy.View, f *policy.Forecast) map[int][]string {
	out := map[int][]string{}
	for i, told := range f.Told {
		if told.Obstacle.Kind != policy.NeedsModel {
			continue
		}
		j, _ := v.Jobs.Job(told.Job)
		for _, list := range [][]jobs.Claim{v.Idle, v.Soon, v.Busy} {
			for _, c := range list {
				var lacks []string
				for _, m := range j.Models {
					if v.Lacks(c, m) {
						lacks = append(lacks, m)
					}
				}
				if len(lacks) > 0 && (out[i] == nil || len(lacks) < len(out[i])) {
					out[i] = lacks
				}
			}
		}
	}
	return out
}

// Tell gives those jobs their reason, and a time if their models have one: one after the other,
// behind what can begin without. when says how a model stands and when it is there, zero if nobody knows.
func Tell(f *policy.Forecast, awaited map[int][]string, workers int, when func(model string) (string, time.Time)) {
	type arrival struct {
		words string
		at    time.Time
	}
	known, free := map[string]arrival{}, f.Last.Start+f.Last.Load+f.Last.Run
	for i := range f.Told {
		var last arrival
		for n, model := range awaited[i] {
			a, asked := known[model]
			if !asked {
				a.words, a.at = when(model)
				known[model] = a
			}
			if n == 0 || !last.at.IsZero() && (a.at.IsZero() || a.at.After(last.at)) {
				last = a
			}
		}
		told := &f.Told[i]
		if last.words != "" {
			told.Reason = last.words
		}
		if !last.at.IsZero() {
			told.Start = max(free, last.at.UnixMilli())
			free = told.Start + told.Run/int64(max(1, workers))
		}
	}
}
