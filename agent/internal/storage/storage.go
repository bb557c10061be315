// Package storage reports what uses the servers' disks and who owns it, and lets the instructor
// free space. It serves the dashboard's Storage page and the free-space command.
package storage

import (
	"context"
	"math"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// API answers the dashboard and the command line.
type API struct {
	Machine    *state.Machine // nil on a GPU-only machine
	Propose    cluster.Proposer
	Instructor cluster.User
	Servers    Servers
}

// Servers reaches the servers that store files.
type Servers interface {
	Measure(context.Context, cluster.NodeID) (Disk, error)
	Open(context.Context, cluster.Ref) (blob.File, error)
}

// Report is everything on the Storage page.
type Report struct {
	Schema   int      `json:"schema_version"`
	Servers  []Disk   `json:"servers"`
	People   []Person `json:"people"` // largest first
	Undoable Undoable `json:"undoable"`
	// RolledBack reports whether freeing space also removes the files that could undo a rollback.
	RolledBack bool `json:"rolled_back,omitempty"`
}

// Undoable describes the deleted takes that Undo can still bring back.
type Undoable struct {
	Takes int64 `json:"takes"`
	Bytes int64 `json:"bytes"` // of the content that nothing else uses
	Until int64 `json:"until"` // table milliseconds at which the newest was deleted
}

// FreeRequest asks every server to remove deleted files now.
type FreeRequest struct {
	Until  int64 `json:"until"`             // Undoable.Until as it was confirmed; takes deleted later keep their Undo
	DryRun bool  `json:"dry_run,omitempty"` // only report
}

// DeleteRequest permanently deletes some of a person's files.
type DeleteRequest struct {
	User  cluster.User `json:"user"`
	Files []string     `json:"files"` // File.ID
}

// Deleted answers a DeleteRequest.
type Deleted struct {
	Files int `json:"files"`
}

// Operations returns those of the Storage page.
func (a *API) Operations() api.Table {
	who := api.Instructor("manage storage")
	return api.Table{
		api.Op("storage.get", "GET /api/storage", who, api.Get(a.Report), "Get disk usage by server and by person."),
		api.Op("storage.free", "POST /api/storage/free", who, api.JSON(a.Free), "Free disk space, which ends Undo for deleted takes.", &state.FreeSpace{}),
		api.Op("storage.delete", "POST /api/storage/delete", who, api.JSON(a.Delete), "Permanently delete some of a user's files.", &state.FreeSpace{}).Needs("user"),
	}
}

func (a *API) available() error {
	if a.Machine == nil {
		return cluster.Errorf(cluster.Forbidden, "This is a GPU-only machine. Use a server instead (%s).", cure.SeeNodes.Say())
	}
	return nil
}

// Report measures the disks and lists who uses them.
func (a *API) Report(ctx context.Context) (Report, error) {
	if err := a.available(); err != nil {
		return Report{}, err
	}
	uses := referenceCounts(a.Machine)
	return Report{
		Schema: 1, Servers: a.disks(ctx), People: a.people(ctx, uses), Undoable: a.undoable(uses),
		RolledBack: a.Machine.Settings().KeepsRolledBackFiles(cluster.Now()),
	}, nil
}

// deletedTakes returns each person's takes that Undo can bring back.
func (a *API) deletedTakes() map[cluster.User][]files.File {
	out := map[cluster.User][]files.File{}
	a.Machine.Files(func(t *files.Table) {
		for _, u := range t.Expired(math.MaxInt64) {
			out[u] = slices.DeleteFunc(t.Files(u, files.Temp), func(f files.File) bool { return f.Made == 0 })
		}
	})
	return out
}

func (a *API) undoable(uses map[cluster.Ref]int) (out Undoable) {
	deleted := map[cluster.Ref]int{}
	for _, takes := range a.deletedTakes() {
		for i := range takes {
			f := &takes[i]
			if out.Until = max(out.Until, f.Created); !f.IsLatent() {
				out.Takes++
			}
			if deleted[f.Ref]++; deleted[f.Ref] == uses[f.Ref] && !a.offloaded(f.Ref) {
				out.Bytes += f.Size
			}
		}
	}
	return out
}

func (a *API) offloaded(ref cluster.Ref) bool {
	_, ok := a.Machine.Offloaded(ref)
	return ok
}

// Free ends Undo for deleted takes, and has every server remove deleted files. It returns the report
// from before.
func (a *API) Free(ctx context.Context, in FreeRequest) (Report, error) {
	report, err := a.Report(ctx)
	if err != nil || in.DryRun {
		return report, err
	}
	if err := a.Machine.Agreed(ctx, state.KindFreeSpace); err != nil {
		return Report{}, err
	}
	var total int64
	for u, takes := range a.deletedTakes() {
		takes = slices.DeleteFunc(takes, func(f files.File) bool { return f.Created > in.Until })
		// Expire removes no file here. It drops the stars and notes of the takes that are gone.
		if err := a.remove(ctx, u, takes, func(int64) cluster.Command { return &files.Expire{User: u} }); err != nil {
			return Report{}, err
		}
		total += int64(len(takes))
	}
	return report, cluster.Commit(ctx, a.Propose, &state.FreeSpace{Files: total})
}

// Delete removes every copy that a person has of the chosen files, and returns how many there were.
func (a *API) Delete(ctx context.Context, in DeleteRequest) (out Deleted, err error) {
	if err := a.available(); err != nil {
		return out, err
	}
	if !in.User.Valid() || len(in.Files) == 0 || len(in.Files) > maxListed {
		return out, cluster.Errorf(cluster.Invalid, "Select 1 to %d files to delete.", maxListed)
	}
	a.Machine.People(func(t *people.Table) {
		if !t.Gone(in.User) {
			in.User = signin.Username(t, a.Instructor, in.User)
		}
	})
	var chosen []files.File
	a.Machine.Files(func(t *files.Table) {
		chosen = slices.DeleteFunc(storedFiles(t, in.User), func(f files.File) bool { return !slices.Contains(in.Files, fileID(f.Ref)) })
	})
	if len(chosen) == 0 {
		return out, cluster.Errorf(cluster.NotFound, "These files have already been deleted.")
	}
	audit := func(n int64) cluster.Command { return &state.FreeSpace{User: in.User, Files: n} }
	return Deleted{len(chosen)}, a.remove(ctx, in.User, chosen, audit)
}

// remove deletes files in batches. Each is committed together with the command that then returns.
func (a *API) remove(ctx context.Context, u cluster.User, all []files.File, then func(files int64) cluster.Command) error {
	for batch := range slices.Chunk(all, files.MaxRemoved) {
		cmd := &files.Remove{User: u}
		for i := range batch {
			cmd.Files = append(cmd.Files, files.Picked{Place: batch[i].Place, Ref: batch[i].Ref})
		}
		if _, err := a.Propose.Propose(ctx, cmd, then(int64(len(batch)))); err != nil {
			return err
		}
	}
	return nil
}
