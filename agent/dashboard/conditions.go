package dashboard

import (
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
)

// resolveConditions derives the status bar and the checklist from a view's problems, and leaves one row for each cause.
func (v *Core) resolveConditions(out *status.View, log consensus.Status) {
	v.addStop(out, log)
	out.Checklist = checklist(out)
	out.Attention, out.Readiness = condition.Merge(out.Attention), condition.Merge(out.Readiness)
}
