package jobview

import "github.com/ahelme/comfyume/cluster/jobs"

// EndedUnexpectedly reports whether Film tells a job's owner how it ended: it failed, or another person cancelled it.
func EndedUnexpectedly(j *jobs.Job) bool {
	if isCancelled(j) {
		return !CancelledByOwner(j) && j.Reason != jobs.Because(jobs.WhyCancelled, jobs.RehearsalActor)
	}
	return Failed(j) && !j.Hidden
}

// CancelledByOwner reports whether a job's owner cancelled it, directly or by deleting something.
func CancelledByOwner(j *jobs.Job) bool {
	return isCancelled(j) && j.Reason == jobs.Because(jobs.WhyCancelled, j.ID.User)
}

// isCancelled omits jobs that were deleted from ComfyUI's history. One that never started is always hidden there.
func isCancelled(j *jobs.Job) bool {
	return j.State == jobs.Cancelled && j.Reason.Is(jobs.WhyCancelled) && (!j.Hidden || j.Started == 0)
}
