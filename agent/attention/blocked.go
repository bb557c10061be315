package attention

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// AddBlockedJobs stops the status bar if none of the waiting jobs can run until someone acts, although
// a different job could. It must follow AddStop. f may be nil.
func AddBlockedJobs(v *status.View, f *policy.Forecast, models *catalogue.Table) {
	if f == nil || v.Head.Stopped != nil || v.Head.Standby == status.StandbyStarting {
		return
	}
	var s stop
	switch job, blocked := mostCommonObstacle(f); {
	case v.Counts.Waiting > 0 && blocked:
		s = blockedStop(v.People, job, models)
	case onlyHeldJobsWait(v):
		s = stop{status.StopPeopleHeld, "waiting jobs are on hold", condition.JobsOnHold.New(condition.Args{})}
	default:
		return
	}
	notify := s.problem.Cause
	sameModel := func(p status.Problem) bool {
		return p.Subject.Model != "" && p.Subject.Model == s.problem.Subject.Model && p.Blocks == status.BlocksSomeJobs
	}
	if i := slices.IndexFunc(v.Attention, sameModel); i >= 0 {
		s.problem = v.Attention[i]
	}
	row := condition.Row(s.problem, v.Attention)
	if i := slices.Index(v.Attention, row); i >= 0 {
		v.Attention[i].Cause = cmp.Or(row.Cause, notify)
	} else {
		v.Attention = append(v.Attention, row)
	}
	v.Head.Stopped, v.Head.Standby, v.Head.NextStart = s.status(*v), "", 0
	v.Head.Stopped.Blocks = status.BlocksSomeJobs
}

// onlyHeldJobsWait reports whether every waiting job is on hold. Neither the counts nor the forecast include those.
func onlyHeldJobsWait(v *status.View) bool {
	return v.Counts.Waiting == 0 && slices.ContainsFunc(v.Queue, func(j status.Job) bool { return j.State == jobs.Held })
}

// mostCommonObstacle returns a job with the obstacle that blocks the most, if all are blocked.
func mostCommonObstacle(f *policy.Forecast) (job policy.Told, blocked bool) {
	counts := map[policy.Obstacle]int{}
	for _, told := range f.Told {
		if !told.Obstacle.Lasting {
			return job, false
		}
		if counts[told.Obstacle]++; counts[told.Obstacle] > counts[job.Obstacle] {
			job = told
		}
	}
	return job, len(f.Told) > 0 && f.Last.Start == 0 // A job beyond the end of the list may have a turn.
}

func blockedStop(people []status.Person, job policy.Told, models *catalogue.Table) stop {
	blocked := func(short string, kind *condition.Kind, a condition.Args) stop {
		return stop{status.StopJobsBlocked, short, kind.New(a)}
	}
	model := func(state string) condition.Args {
		return condition.Args{Model: modelKey(models, job.Obstacle.Name), Value: state}
	}
	const noDownload = "a model can't be downloaded"
	user, owner := job.Job.User, displayName(people, job.Job.User)
	switch job.Obstacle.Kind {
	case policy.OwnerPaused:
		return stop{status.StopPeopleHeld, "waiting jobs are paused", condition.PersonPaused.New(condition.Args{User: user, Label: owner, Value: "an instructor"})}
	case policy.GPUTimeSpent:
		return stop{status.StopPeopleHeld, "GPU time limit reached", condition.GPUTimeReached.New(condition.Args{User: user, Value: owner})}
	case policy.ModelDenied:
		return blocked(noDownload, condition.JobsNeedModelAccess, model(""))
	case policy.ModelUnlinked:
		return blocked(noDownload, condition.JobsNeedModel, model("has no download link"))
	case policy.ModelFailed:
		return blocked(noDownload, condition.JobsNeedModel, model("couldn't be downloaded"))
	case policy.ModelUnusable:
		return blocked("a model can't be used", condition.JobsNeedModel, model("is corrupt or unreadable"))
	case policy.NeedsModel:
		return blocked("a model is missing", condition.JobsNeedModel, model("isn't on any available GPU machine"))
	case policy.NeedsNode:
		return blocked("a node is missing", condition.JobsNeedNode, condition.Args{Detail: fmt.Sprintf("jobs are waiting for a GPU that has the node %.100q", job.Obstacle.Name)})
	case policy.NeedsMemory:
		return blocked("not enough GPU memory", condition.JobsNeedMemory, condition.Args{})
	case policy.NeedsSafeComfyUI:
		return blocked("paid jobs are on hold", condition.JobsNeedSafeComfyUI, condition.Args{})
	case policy.InputUnreachable:
		return blocked("input files unavailable", condition.JobsNeedBucket, condition.Args{})
	}
	return blocked("no suitable GPU", condition.JobsNeedOtherGPU, condition.Args{})
}

func displayName(people []status.Person, user cluster.User) string {
	if i := slices.IndexFunc(people, func(p status.Person) bool { return p.Name == user }); i >= 0 {
		return people[i].Title
	}
	return string(user)
}

// modelKey converts a job's name for a model to FOLDER/FILE, if the folder is known.
func modelKey(models *catalogue.Table, inJobs string) string {
	for _, row := range models.Models() {
		if row.Matches(inJobs) {
			return row.String()
		}
	}
	if folders := models.Folders(inJobs); len(folders) > 0 {
		return catalogue.ID{Folder: folders[0], Name: inJobs}.String()
	}
	return policy.ModelLabels([]string{inJobs})[0]
}
