package gputime

import (
	"cmp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// PerTake groups the rehearsals' timings by type of GPU, the most recently rehearsed first.
func PerTake(timings []operations.Timing) (out []status.GPUTypeTimes) {
	for _, t := range slices.Backward(timings) {
		i := slices.IndexFunc(out, func(g status.GPUTypeTimes) bool { return g.Device == t.Device && g.Type == t.Type })
		if i < 0 {
			i, out = len(out), append(out, status.GPUTypeTimes{Device: t.Device, Type: t.Type, Rehearsed: t.Began, FastKernels: t.FastKernels})
		}
		cost := func(millis int64) int64 {
			if millis == 0 || t.Price.Hour == 0 {
				return 0
			}
			return max(1, t.Price.Of(time.Duration(millis)*time.Millisecond)) // 0 would mean unknown.
		}
		out[i].VolumeSpeed = cmp.Or(out[i].VolumeSpeed, t.VolumeSpeed)
		out[i].Takes = append(out[i].Takes, status.TakeTime{
			Template: t.Template, Version: t.Version, FirstMillis: t.Millis, WarmMillis: t.Warm(), WarmMeasured: t.SecondMillis > 0,
			FirstCost: cost(t.Millis), WarmCost: cost(t.Warm()), Currency: t.Price.Currency,
		})
	}
	for _, g := range out {
		slices.SortStableFunc(g.Takes, func(a, b status.TakeTime) int {
			return cmp.Compare(cmp.Or(a.WarmMillis, a.FirstMillis), cmp.Or(b.WarmMillis, b.FirstMillis))
		})
	}
	return out
}
