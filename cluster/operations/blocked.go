package operations

import "github.com/ahelme/comfyume/cluster"

// BlockedJobs lists the waiting jobs that a free machine could not run, so that the next leader
// doesn't rent another machine for them. It holds nothing that identifies a participant.
type BlockedJobs struct {
	Equipment string       `cbor:"1,keyasint,omitempty"` // a checksum of the software and hardware that they were tried with
	Jobs      []BlockedJob `cbor:"2,keyasint,omitempty"` // ordered by Seq
	Night     string       `cbor:"3,keyasint,omitempty"` // identifies the overnight renders that it could not run either
}

// BlockedJob is one job's obstacle.
type BlockedJob struct {
	Seq       uint64 `cbor:"1,keyasint"`           // the job's
	Obstacle  string `cbor:"2,keyasint"`           // a policy.ObstacleKind
	Need      int64  `cbor:"3,keyasint,omitempty"` // the position, from 1, of what is missing among the job's classes and then its models
	Downloads int64  `cbor:"4,keyasint,omitempty"` // changes when one of its models is requested again
	Stalled   bool   `cbor:"5,keyasint,omitempty"` // its download was still being retried
}

// BlockedJobsLevel is the first level at which blocked jobs are stored.
const BlockedJobsLevel = 14

// kindSetBlockedJobs belongs to BlockedJobsLevel.
const kindSetBlockedJobs cluster.Kind = 911

// SetBlockedJobs replaces Renting.Blocked.
type SetBlockedJobs struct{ BlockedJobs }

// Kind of SetBlockedJobs.
func (SetBlockedJobs) Kind() cluster.Kind { return kindSetBlockedJobs }
