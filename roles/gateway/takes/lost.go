package takes

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

var errWorkflowLost = cluster.Errorf(cluster.NotFound, "This take's workflow is lost. Make a new take in its shot instead.")

// describeLosses marks a lost take, and hides a lost poster or proxy so that the page uses the original.
func (d *Desk) describeLosses(t *Take, view *take) {
	lost := d.cfg.Media.IsLost
	view.Lost = lost(t.File.Ref) || slices.ContainsFunc(t.Frames(), func(f files.File) bool { return lost(f.Ref) })
	view.Poster = view.Poster && !lost(t.File.Proxies.Poster)
	view.Proxy = view.Proxy && !lost(t.File.Proxies.Proxy)
}

// isInTransit reports whether a take is an unfinished job's output that only another server has. If that server
// fails, the file can't be downloaded and the job runs again.
func (d *Desk) isInTransit(c *web.Call, t *Take) (unfinished bool) {
	table, ok := d.cfg.Tables.(sequence.JobTable)
	if !ok || d.cfg.Blobs == nil || t.File.Prompt == "" || t.History != "" {
		return false
	}
	table.Jobs(func(all *jobs.Table) {
		job, ok := all.Job(jobs.ID{User: c.User, Prompt: t.File.Prompt})
		unfinished = ok && !job.State.Ended()
	})
	if !unfinished {
		return false
	}
	_, here := d.cfg.Blobs.Has(c, t.File.Ref)
	return !here
}

// lostResult reports whether one of a job's results is lost, so that running it again is no mere repeat.
func (d *Desk) lostResult(u cluster.User, prompt string) (lost bool) {
	d.cfg.Tables.Takes(func(_ *takes.Table, ft *files.Table) {
		ft.Results(u, func(f *files.File) { lost = lost || f.Prompt == prompt && d.cfg.Media.IsLost(f.Ref) })
	})
	return lost
}

// entryOf reads a take's history. If that is lost, its job's row may still have the request.
func (d *Desk) entryOf(ctx context.Context, u cluster.User, row *takes.Take) (comfy.HistoryEntry, error) {
	if table, ok := d.cfg.Tables.(sequence.JobTable); ok && d.cfg.Media.IsLost(row.History) {
		var job jobs.Job
		table.Jobs(func(t *jobs.Table) { job, _ = t.Job(jobs.ID{User: u, Prompt: row.Prompt}) })
		if job.History == row.History {
			return d.cfg.Jobs.Entry(ctx, &job)
		}
	}
	return d.cfg.Jobs.Made(ctx, row.History)
}
