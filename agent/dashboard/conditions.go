package dashboard

import (
	"slices"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
)

// resolveConditions derives the status bar and the checklist from a view's problems, and leaves one row for each cause.
func (v *Core) resolveConditions(out *status.View, log consensus.Status) {
	v.addTakeover(out)
	v.addLostFiles(out)
	v.addStop(out, log)
	attention.AddBlockedJobs(out, v.Node.Forecast(), v.Node.Core.Machine.Catalogue())
	v.dismissNoBackups(out)
	out.Checklist = checklist(out)
	out.Checklist[0].Notice = licenceNotice(out.Templates, v.Node.Core.Machine.Catalogue()) // The first step is Templates.
	v.addOverdueGPU(out)
	rows := condition.Merge(out.Attention)
	for _, p := range out.Attention {
		if p.Cause != "" && !slices.ContainsFunc(rows, func(row status.Problem) bool { return row.Cause == p.Cause }) {
			out.Unlisted = append(out.Unlisted, p)
		}
	}
	out.Attention, out.Readiness = rows, condition.Merge(out.Readiness)
}

// addTakeover offers the next step while the class is running on a standby.
func (v *Core) addTakeover(out *status.View) {
	if !out.Head.TakenOver {
		return
	}
	kind, args := condition.OnStandby, condition.Args{Node: out.Head.Leader}
	if server, _, online := v.Node.MainServer(); online {
		kind, args.Name = condition.ServerBack, server.Name
	}
	out.Attention = slices.Insert(out.Attention, 0, kind.New(args))
}
