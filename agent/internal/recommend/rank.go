package recommend

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	// cautiousGPUMemory is required while the models' sizes are unknown. It holds LTX-2's largest checkpoint.
	cautiousGPUMemory = 48 * typed.GB
	// multiGPUPenalty favours separate machines, which fail separately and can be released one by one.
	multiGPUPenalty = 1.25
	// machineOverhead keeps a small saving from favouring many machines, which each need a disk and quota.
	machineOverhead = 0.02
	// usualLimit keeps a high maximum from favouring many slow GPUs, since the first type tends to stay.
	usualLimit = 3
)

// Rank returns the priced types that fit, best first, whatever their stock. The best is the cheapest
// for the class at an acceptable wait, with at most that many machines, or any number for 0.
// GPU models that are neither known nor rehearsed come last.
func (w Workload) Rank(offers []status.Offer, spot bool, machines int64) []status.Offer {
	var known, unknown []status.Offer
	scores := map[string]float64{}
	for _, o := range offers {
		price, _ := terms(o, spot)
		if price.Hour <= 0 || !w.fits(o) {
			continue
		}
		s := w.WithoutPaidJobs().Sizing(o) // The type must not change with a guess of their times.
		scores[o.Type] = float64(price.Hour) * s.costFactor(machines)
		if s.gpu.known() || s.measured > 0 {
			known = append(known, o)
		} else {
			unknown = append(unknown, o)
		}
	}
	byScore := func(a, b status.Offer) int {
		return cmp.Or(cmp.Compare(scores[a.Type], scores[b.Type]), cmp.Compare(b.RAMGB, a.RAMGB), cmp.Compare(a.Type, b.Type))
	}
	slices.SortFunc(known, byScore)
	slices.SortFunc(unknown, byScore)
	return append(known, unknown...)
}

func (w Workload) fits(o status.Offer) bool {
	return w.Shortfall(o) == "" && (w.sizesKnown() || gpuMemory(o) >= cautiousGPUMemory)
}

// plannedMachines is the number that the current or next class rents, however fast they are. It is 0
// without a class, or if a target wait decides the number.
func plannedMachines(ops operations.Table, now int64) int64 {
	if ops.Renting.Settings.TargetWait != 0 {
		return 0
	}
	for _, class := range ops.Timetable.Classes() {
		if class.Until > now {
			return class.Machines
		}
	}
	return 0
}

// costFactor is the number of machines to pay for, with a penalty for missing the acceptable wait.
// The penalty is gradual: twice the wait counts as four times the cost, but a few seconds hardly count.
func (s Sizing) costFactor(limit int64) float64 {
	machines := s.Machines()
	if limit > 0 {
		machines = min(cmp.Or(s.workload.planned, min(machines, usualLimit)), limit)
	}
	excess := max(1, float64(s.Wait(machines)+s.slowdown)/float64(acceptableWait))
	factor := float64(machines) * (1 + machineOverhead*float64(machines)) * excess * excess
	if s.offer.GPUs > 1 {
		factor *= multiGPUPenalty
	}
	return factor
}
