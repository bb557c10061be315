package capacity

import (
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// isLeftOver reports whether a job was queued during the last class or the night after it.
func (s Situation) isLeftOver(j *jobs.Job) bool { return s.EndedAt != 0 && j.Created <= s.ClosedUntil }

// leftOver returns those of some jobs that are left over.
func (o *observation) leftOver(w *world.World, ids []jobs.ID) map[jobs.ID]bool {
	if o.EndedAt == 0 {
		return nil
	}
	found := map[jobs.ID]bool{}
	w.Jobs(func(t *jobs.Table) {
		for _, id := range ids {
			if j, ok := t.Job(id); ok && o.isLeftOver(&j) {
				found[id] = true
			}
		}
	})
	return found
}

// explainLeftOver gives the leftover jobs their reason for waiting.
func (c *Controller) explainLeftOver(o *observation, all []policy.Told) {
	if o.EndedAt == 0 || c.Host == nil {
		return
	}
	leftOver := o.leftOver(c.World, c.Host.Runnable())
	for i := range all {
		if told := &all[i]; leftOver[told.Job] {
			told.Reason, told.Obstacle = status.LeftOverReason, policy.Obstacle{Kind: policy.LeftOver}
		}
	}
}
