package attention

import (
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// otherFrontend warns if participants don't get the frontend that the instructor chose, or else the one that ComfyUI asks for.
func (f Facts) otherFrontend(workers []status.Worker) (out []status.Problem) {
	gateways := frontends.Gateways(f.Heard, f.Now)
	for _, h := range gateways {
		if h.FrontendMissing != "" {
			out = append(out, condition.FrontendNotDownloaded.New(condition.Args{Node: h.Member.Name, Name: h.FrontendMissing, Value: h.Frontend}))
		}
	}
	served := frontends.Describe(gateways, workers, "")
	if len(out) > 0 || served.Wanted.Version == "" {
		return out
	}
	kind, args := condition.FrontendBehind, condition.Args{Name: served.Wanted.Version, Value: served.Current.Version}
	if served.Fixed {
		kind, args.Cure = condition.FixedFrontendBehind, cure.NewerFrontend.Say(args.Name, args.Value)
	}
	return []status.Problem{kind.New(args)}
}
