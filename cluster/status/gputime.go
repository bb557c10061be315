package status

import "github.com/ahelme/comfyume/cluster/jobs"

// GPUTime shows where GPU time went in three periods.
type GPUTime struct {
	Today     TimeSplit `json:"today"`
	Course    TimeSplit `json:"course"`
	Rehearsal TimeSplit `json:"rehearsal"` // while the latest one ran
}

// TimeSplit divides the time of all GPUs in one period, in milliseconds. Its parts don't overlap.
type TimeSplit struct {
	jobs.Phases
	NotMeasured int64 `json:"not_measured"` // jobs without Phases, such as those from older GPU machines
	Idle        int64 `json:"idle"`         // a paid GPU had no job
}
