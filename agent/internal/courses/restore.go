package courses

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/backup"
)

// restore copies a participant's files from the archive, and then adds their rows.
func (a *Archiver) restore(ctx context.Context, r course.Restoration) error {
	work, err := a.readWork(ctx, r)
	if err != nil {
		return err
	}
	if len(work.Jobs) > 0 && a.Machine.Level() < state.ArchivedJobsLevel {
		return cluster.Errorf(cluster.Conflict, "the archive includes job history, which can't be restored until every server has been upgraded")
	}
	if r.Problem != "" { // servers keep unreferenced files only for a restore that has no problem
		if err := cluster.Commit(ctx, a.Propose, &course.Report{As: r.As}); err != nil {
			return err
		}
	}
	lost := map[cluster.Ref]bool{}
	// The second pass replaces files that were removed just before the problem was cleared, or after
	// another server reported one.
	for _, ref := range slices.Repeat(work.Refs(), 2) {
		if lost[ref] {
			continue
		}
		switch err := a.fetch(ctx, ref); {
		case errors.Is(err, errLost):
			lost[ref] = true
		case err != nil:
			return err
		}
	}
	if len(lost) > 0 { // the files of a target that was unmounted meanwhile look lost too
		if _, err := a.readWork(ctx, r); err != nil {
			return err
		}
	}
	parts, err := withoutStaleDismissals(work.Without(lost)).Parts()
	if err != nil {
		return fmt.Errorf("could not encode the work of %s: %w", r.User, err)
	}
	for i, part := range parts {
		if err := cluster.Commit(ctx, a.Propose, &course.RestorePart{As: r.As, At: r.At, Work: part, Last: i == len(parts)-1, Lost: int64(len(lost))}); err != nil {
			return err
		}
	}
	a.Logger.Info("participant restored", "user", r.As, "course", r.Course, "lost", len(lost))
	return nil
}

// withoutStaleDismissals forgets the dismissals of jobs that aren't restored. New jobs can get the
// same numbers, and their failures would never appear on the desk.
func withoutStaleDismissals(work course.Work) course.Work {
	i := slices.IndexFunc(work.Settings, func(s files.Setting) bool { return s.Key == jobs.DismissedSetting })
	var dismissed []int64
	if i < 0 || json.Unmarshal(work.Settings[i].Value, &dismissed) != nil { // the desk ignores a malformed list
		return work
	}
	restored := map[int64]bool{}
	for j := range work.Jobs {
		restored[work.Jobs[j].EndNumber] = true
	}
	work.Settings = slices.Clone(work.Settings)
	work.Settings[i].Value, _ = json.Marshal(slices.DeleteFunc(dismissed, func(n int64) bool { return !restored[n] })) // integers always encode
	return work
}

func (a *Archiver) readWork(ctx context.Context, r course.Restoration) (course.Work, error) {
	archived, participant, err := a.Machine.Course().Find(r.Course, r.User)
	if err != nil {
		return course.Work{}, err
	}
	key, err := backup.ParseKey(archived.Key)
	if err != nil {
		return course.Work{}, err
	}
	raw, err := a.Backups.Record(ctx, participant.Record, key)
	if err != nil && a.keptElsewhere(archived.Place) {
		return course.Work{}, errElsewhere
	}
	if cluster.CodeOf(err) == cluster.NotFound {
		err = cluster.Errorf(cluster.NotFound, "the archive wasn't found. It was written to %s; check that this backup target is still in use", archived.Place)
	}
	if err != nil {
		return course.Work{}, err
	}
	var record course.Record
	if err := cluster.Unmarshal(raw, &record); err != nil || record.Format > course.RecordFormat {
		return course.Work{}, cluster.Errorf(cluster.Conflict, "the archive is corrupt, or was written by a newer version of ComfyuME")
	}
	return record.Work, nil
}

var errElsewhere = errors.New("the archive is in another server's backup target")

// keptElsewhere reports whether a target isn't this server's, but belongs to one that is responding.
func (a *Archiver) keptElsewhere(place string) bool {
	usable := func(b status.Backup) bool { return b.Place == place && !b.Offline }
	return !slices.ContainsFunc(a.Backups.States(), usable) && slices.ContainsFunc(a.Server.Targets(), usable)
}

var errLost = errors.New("the archive's copy is missing or corrupt")

// fetch makes sure that this server has a blob.
func (a *Archiver) fetch(ctx context.Context, ref cluster.Ref) error {
	if _, ok := a.Blobs.Has(ctx, ref); ok {
		return nil
	}
	err := a.Backups.CopyFile(ctx, ref, a.Blobs)
	if code := cluster.CodeOf(err); ctx.Err() != nil || code != cluster.NotFound {
		return err
	}
	if f, err := a.Blobs.Open(ctx, ref); err == nil { // it may still be in the trash, or on another server
		return f.Close()
	}
	return errLost
}
