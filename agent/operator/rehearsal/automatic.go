package rehearsal

import "github.com/ahelme/comfyume/cluster/jobs"

// IsAutomatic reports whether the workshop queued a job itself, as a warm-up, test or rehearsal.
func IsAutomatic(j *jobs.Job) bool {
	return j.ClientID == client && (j.Priority == jobs.Instructor || j.BodyHash == j.ID.Prompt)
}
