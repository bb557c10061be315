package shots

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
	graphs "github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Titles of jobs whose workflow has no name.
const (
	UnsavedTitle = "Unsaved workflow"
	APITitle     = "API workflow"
)

// usage records how a user's jobs have used a key. It lets a shot outlive its workflow's file.
type usage struct {
	name  string // of the newest job that was named after a workflow; "" if the history has none
	first int64  // when the oldest such job was queued
	last  int64  // when the newest was
}

// usageOf returns an entry for each key that a job or take of the user has.
func (x *Index) usageOf(u cluster.User) map[string]usage {
	used := map[string]usage{}
	x.cfg.Takes(func(t *takes.Table, ft *files.Table) {
		ft.Results(u, func(f *files.File) {
			row, _ := t.Take(u, f.Place.Path())
			used[row.Shot] = usage{}
		})
	})
	if x.cfg.Jobs == nil {
		return used
	}
	x.cfg.Jobs(func(t *jobs.Table) {
		for _, j := range t.Ended(u) {
			used[j.WorkflowID] = used[j.WorkflowID].with(j)
		}
		for _, j := range t.Open(u) {
			used[j.WorkflowID] = used[j.WorkflowID].with(&j)
		}
	})
	return used
}

func (u usage) with(j *jobs.Job) usage {
	if !namedAfterWorkflow(j) {
		return u
	}
	if u.name == "" || j.Created < u.first {
		u.first = j.Created
	}
	if u.name == "" || j.Created > u.last {
		u.name, u.last = j.Title, j.Created
	}
	return u
}

// namedAfterWorkflow excludes default titles, overnight renders (whose titles have a prefix), and the jobs of earlier
// releases, which were named after a node class or a model file.
func namedAfterWorkflow(j *jobs.Job) bool {
	if j.WorkflowID == "" || j.Priority == jobs.Overnight || slices.Contains([]string{"", UnsavedTitle, APITitle}, j.Title) {
		return false
	}
	return !graphs.IsModel(j.Title) && !slices.Contains(j.Classes, j.Title)
}
