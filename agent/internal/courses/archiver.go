package courses

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// Archiver archives the course when it is due, and carries out restores.
type Archiver struct {
	Machine *state.Machine
	Propose cluster.Proposer
	Server  Server
	Backups *backups.Backups
	Blobs   blob.Store
	Logger  *slog.Logger
}

// actor is who archives a course, in the activity log.
const actor = "workshop"

// Run works until ctx ends.
func (a *Archiver) Run(ctx context.Context) error {
	var both sync.WaitGroup
	both.Go(func() { repeat(ctx, a.dueArchive) })
	both.Go(func() { repeat(ctx, a.dueRestores) })
	both.Wait()
	return nil
}

// dueArchive waits for cancelled jobs to stop, since they can still deliver results.
func (a *Archiver) dueArchive() []task {
	t, stopping := a.Machine.Course(), false
	if !t.Due(cluster.Now().UnixMilli()) {
		return nil
	}
	a.Machine.Jobs(func(all *jobs.Table) {
		all.Held(func(j *jobs.Job) bool { stopping = t.ReadOnly(j.ID.User); return !stopping })
	})
	if stopping {
		return nil
	}
	return []task{{fmt.Sprint(t.Ending.Until), a.reported("", a.archive)}}
}

func (a *Archiver) dueRestores() (tasks []task) {
	for _, r := range a.Machine.Course().Restores {
		if !r.Done {
			tasks = append(tasks, task{fmt.Sprint(r.As, "/", r.At), a.reported(r.As, func(ctx context.Context) error { return a.restore(ctx, r) })})
		}
	}
	return tasks
}

// reported wraps an attempt so that it starts from current data, and the instructor is told if it fails.
func (a *Archiver) reported(as cluster.User, attempt func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := a.Server.CaughtUp(ctx); err != nil {
			return errNotStarted
		}
		err := attempt(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if backup.Busy(err) || errors.Is(err, errElsewhere) { // another server is probably doing the same task
			a.Logger.Debug("leaving the archive to another server for now", "user", as, "err", err)
			return err
		}
		a.Logger.Warn("could not archive the course or restore a participant; will retry", "user", as, "err", err)
		if unsaved := cluster.Commit(ctx, a.Propose, &course.Report{As: as, Problem: life.Sentence(err)}); unsaved != nil {
			a.Logger.Info("could not record the failure", "err", unsaved)
		}
		return err
	}
}

// archive backs up and verifies the participants' work, and then asks the leader to remove it. The
// leader refuses if the work has changed, or the course is no longer due.
func (a *Archiver) archive(ctx context.Context) error {
	if !a.Machine.Course().Due(cluster.Now().UnixMilli()) {
		return nil
	}
	if err := a.saveLessons(ctx); err != nil {
		return err
	}
	key, err := backup.NewKey()
	if err != nil {
		return fmt.Errorf("could not generate the archive's key: %w", err)
	}
	everyone, fingerprint := a.Machine.CourseRecords()
	archived := course.Archived{Key: key.Text()}
	var needed []cluster.Ref
	var records []backup.Record
	for _, r := range everyone {
		raw, err := cluster.Marshal(r)
		if err != nil {
			return fmt.Errorf("could not encode the work of %s: %w", r.User, err)
		}
		record, err := backup.NewRecord(raw, key)
		if err != nil {
			return err
		}
		needed, records = append(needed, r.Work.Refs()...), append(records, record)
		archived.People = append(archived.People, course.Participant{User: r.User, Title: r.Title, Record: record.Ref, Takes: r.Work.CountTakes(), Bytes: r.Work.Bytes()})
	}
	stored, err := a.Backups.Archive(ctx, needed, records, key)
	if err != nil {
		return err
	}
	archived.Place, archived.Backup = stored.Place, stored.Backup
	err = cluster.Commit(cluster.ActedBy(ctx, actor), a.Propose, &course.Archive{Course: archived, Fingerprint: fingerprint})
	switch {
	case err == nil:
		a.Logger.Info("course archived", "people", len(archived.People), "place", archived.Place, "backup", archived.Backup)
	case cluster.CodeOf(err) == cluster.Stale: // after any other error, the command may still have been committed
		a.Backups.Abandon(ctx, stored)
	}
	return err
}
