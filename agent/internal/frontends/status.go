package frontends

import (
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
)

// Gateways returns the reports of the servers that are serving a frontend now.
func Gateways(all []reports.Heard, now time.Time) (out []reports.Heard) {
	for _, h := range all {
		if h.Frontend != "" && !h.StandingBy() && now.Sub(h.At) <= reports.Fresh && h.Ended.IsZero() {
			out = append(out, h)
		}
	}
	return out
}

// Describe returns the oldest version that the gateways serve, and the newest that a GPU asks for.
func Describe(gateways []reports.Heard, workers []status.Worker, previous string) (out status.Frontend) {
	describe := func(version string) status.FrontendVersion {
		return status.FrontendVersion{Version: version, Caution: frontend.Caution(version)}
	}
	for i, h := range gateways {
		if i == 0 || Compare(h.Frontend, out.Current.Version) < 0 {
			out.Current = describe(h.Frontend)
		}
		out.Fixed = out.Fixed || h.FrontendFixed
	}
	for _, w := range workers {
		if reports.Answers(w) && IsBehind(out.Current.Version, w.Frontend) && Compare(w.Frontend, out.Wanted.Version) > 0 {
			out.Wanted = describe(w.Frontend)
		}
	}
	if previous != out.Current.Version {
		out.Previous = describe(previous)
	}
	return out
}
