// Package system holds the storage, clock and logger that the gateway's services share.
package system

import (
	"log/slog"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/quota"
)

// Tables reads this server's copy of the replicated data, which is a state.Machine. A reader runs under
// its lock, so it must not keep the table, block, or call another of these methods.
type Tables interface {
	Jobs(func(*jobs.Table))
	Files(func(*files.Table))
	People(func(*people.Table))
	Models(func(*models.Table))
	Classroom(func(*classroom.Table))
	Takes(func(*takes.Table, *files.Table))
	Dailies(func(*dailies.Table, *jobs.Table))
	Catalogue() *catalogue.Table
	Level() uint32 // the data format that all servers have agreed on
	Course() course.Table
	TimeZone() cluster.TimeZone
}

// System is built once for a gateway. All fields are required.
type System struct {
	Tables  Tables
	Propose cluster.Proposer // commits changes to Tables, through [github.com/ahelme/comfyume/roles/queue.Scheduler.Admit]
	Blobs   blob.Store
	Quotas  *quota.Book
	Updates *Updates
	Logger  *slog.Logger
	Now     func() time.Time
}
