package policy

import "github.com/ahelme/comfyume/cluster/jobs"

// Runnable lists the waiting jobs that could start if a suitable GPU were free: no pause, account
// limit or class mode holds them back. Overnight renders are left out.
func Runnable(v View) (out []jobs.ID) {
	if v.Paused.All {
		return nil
	}
	r := newRound(&v)
	v.Jobs.Waiting(func(j *jobs.Job) bool {
		if j.State == jobs.Pending && j.Priority != jobs.Overnight && r.keeps(r.person(j.ID.User), j) == "" && r.holds(j, "") == "" {
			out = append(out, j.ID)
		}
		return true
	})
	return out
}
