package capacity

import (
	"cmp"
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
)

// maxStoredRefusals bounds the command. Other jobs are refused again if they lack the same node or model.
const maxStoredRefusals = 2000

// storeRefusals replicates the refusals if they have changed.
func (c *Controller) storeRefusals(ctx context.Context) error {
	if c.Level() < operations.BlockedJobsLevel {
		return nil
	}
	next, stored := c.blockedJobs(), c.Operations().Renting.Blocked
	if next.Equipment == stored.Equipment && next.Night == stored.Night && slices.Equal(next.Jobs, stored.Jobs) {
		return nil
	}
	return c.Commit(cluster.ActedBy(ctx, ""), &operations.SetBlockedJobs{BlockedJobs: next})
}

func (c *Controller) blockedJobs() operations.BlockedJobs {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []operations.BlockedJob
	for id, r := range c.memory.refused {
		if j, open := c.Job(id); open {
			need := slices.Index(slices.Concat(j.Classes, j.Models), r.Name) + 1
			all = append(all, operations.BlockedJob{Seq: j.Seq, Obstacle: string(r.Kind), Need: int64(need), Downloads: r.downloads, Stalled: r.stalled})
		}
	}
	night := ""
	if c.memory.nightRefused {
		night = c.memory.night
	}
	if len(all) == 0 && night == "" {
		return operations.BlockedJobs{}
	}
	slices.SortFunc(all, func(a, b operations.BlockedJob) int { return cmp.Compare(a.Seq, b.Seq) })
	return operations.BlockedJobs{Equipment: c.memory.equipment, Jobs: all[:min(len(all), maxStoredRefusals)], Night: night}
}

// restoreRefusals returns an earlier leader's refusals of the jobs that are still waiting.
func (c *Controller) restoreRefusals(stored []operations.BlockedJob) map[jobs.ID]refusal {
	bySeq := make(map[uint64]operations.BlockedJob, len(stored))
	for _, b := range stored {
		bySeq[b.Seq] = b
	}
	refused := map[jobs.ID]refusal{}
	c.Jobs(func(t *jobs.Table) {
		t.Waiting(func(j *jobs.Job) bool {
			if b, blocked := bySeq[j.Seq]; blocked {
				obstacle := policy.Obstacle{Kind: policy.ObstacleKind(b.Obstacle), Lasting: true}
				if needs := slices.Concat(j.Classes, j.Models); b.Need > 0 && b.Need <= int64(len(needs)) {
					obstacle.Name = needs[b.Need-1]
				}
				refused[j.ID] = refusal{obstacle, b.Downloads, b.Stalled}
			}
			return len(refused) < len(stored)
		})
	})
	return refused
}
