package jobview

import "github.com/ahelme/comfyume/cluster/jobs"

// EndedUnexpectedly reports whether Film tells a job's owner how it ended: it failed, or another person cancelled it.
func EndedUnexpectedly(j *jobs.Job) bool {
	cancelledByStaff := j.State == jobs.Cancelled && j.Reason.Is(jobs.WhyCancelled) &&
		j.Reason != jobs.Because(jobs.WhyCancelled, j.ID.User) && j.Reason != jobs.Because(jobs.WhyCancelled, jobs.RehearsalActor)
	if cancelledByStaff {
		return !j.Hidden || j.Started == 0 // A job that never started is always hidden from ComfyUI's history.
	}
	return Failed(j) && !j.Hidden
}
