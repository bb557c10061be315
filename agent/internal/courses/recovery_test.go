package courses

import (
	"context"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// newKit replaces the recovery kit, and returns its key.
func (w *workshop) newKit() backup.Key {
	answer, err := backups.Prepare(w.ctx, w.archiver.Backups, backups.Asked{NewKit: true})
	w.check(err)
	_, rest, _ := strings.Cut(answer.(backups.BackupInit).Kit, "COMFYUME_RECOVERY_KEY=")
	text, _, _ := strings.Cut(rest, "\n")
	key, err := backup.ParseKey(strings.Trim(text, `"'`))
	w.check(err)
	return key
}

func (w *workshop) backUp() (name string) {
	answer, err := backups.Make(w.ctx, w.archiver.Backups, backups.Asked{})
	w.check(err)
	return answer.([]backups.Backup)[0].Name
}

func (w *workshop) archiveWith(u cluster.User) {
	w.enrol(u, string(u))
	w.must(w.api.End(w.ctx, Ending{Now: true}))
	w.check(w.work())
}

// replacement restores a backup onto a new server, which has only the key and the target.
func (w *workshop) replacement(key backup.Key, name string) (next *workshop, warning string) {
	next = open(w.t)
	next.config.BackupTo, next.config.StateDir = w.config.BackupTo, w.t.TempDir()
	prepared, err := backups.PrepareRestore(next.ctx, next.config, key, name)
	w.check(err)
	w.check(backups.FinishRestore(next.ctx, next.config, &backups.Workshop{Machine: next.machine, Log: next.log, Newest: next.log.Barrier}))
	next.restart()
	return next, prepared.Warning
}

func TestReplacingAServerFromAnOlderBackupKeepsArchives(t *testing.T) {
	t.Parallel()
	w := open(t)
	key := w.newKit()
	w.enrol("instructor", "staff")
	old, staffsWork := w.backUp(), w.rowsOf("instructor")
	w.archiveWith("ann")
	w.archiveWith("bob")
	w.backUp()

	next, warning := w.replacement(key, old)
	if got, want := next.machine.Course().Archives, w.machine.Course().Archives; !reflect.DeepEqual(got, want) || warning != "" {
		t.Fatalf("%d of %d archives are listed; warning %q", len(got), len(want), warning)
	}
	if !reflect.DeepEqual(next.rowsOf("instructor"), staffsWork) {
		t.Error("the rest of the backup wasn't restored")
	}
	next.must(next.api.Restore(next.ctx, Restoring{Course: 2, User: "bob", As: "bob"}))
	next.check(next.work())
	if got := next.read(next.rowsOf("bob").Files[1].Ref); got != "bob clip" {
		t.Errorf("the restored clip is %q", got)
	}
}

func TestRestoreNamesTheArchivesThatItsKitCannotOpen(t *testing.T) {
	t.Parallel()
	w := open(t)
	oldKey := w.newKit()
	old := w.backUp()
	w.archiveWith("ann")
	w.backUp()
	w.newKit()
	w.archiveWith("bob")
	w.backUp()
	archives := w.machine.Course().Archives

	next, warning := w.replacement(oldKey, old)
	if len(next.info().Archived) != 1 || strings.Contains(warning, archives[0].Backup) || !strings.Contains(warning, archives[1].Backup) {
		t.Errorf("listed: %+v; warning %q", next.info().Archived, warning)
	}
}

// No backup has been made since archiving, so only the running workshop has the archive's key.
func TestRollingBackKeepsArchives(t *testing.T) {
	t.Parallel()
	w := open(t)
	key := w.newKit()
	w.archiveWith("ann")
	w.enrol("cat", "cat")
	old := w.backUp()
	w.archiveWith("bob")
	want := w.machine.Course().Archives

	_, err := w.archiver.Backups.Restore(w.ctx, backups.Asked{Name: old, Key: key.Text(), Confirm: true}, func(ctx context.Context, table io.Reader, _ bool) (string, error) {
		im, err := consensus.ReadImage(table)
		w.check(err)
		return "", w.log.Restore(ctx, im, table)
	})
	w.check(err)
	if got := w.machine.Course().Archives; !reflect.DeepEqual(got, want) || !w.hasAccount("cat") {
		t.Errorf("%d of %d archives are listed; rolled back: %t", len(got), len(want), w.hasAccount("cat"))
	}
	server := node.Node{Core: &node.Core{Machine: w.machine}}
	if got := server.Archived(); got["ann"] != 1 || got["cat"] != 0 {
		t.Errorf("GPU machines count %v as archived, but cat is a participant again", got)
	}
}

func TestReplacingAServerReportsAnIncompleteBackup(t *testing.T) {
	t.Parallel()
	w := open(t)
	key := w.newKit()
	w.enrol("ann", "ann")
	w.do(&files.PutDoc{User: "ann", Path: "lost.json", Ref: cluster.Ref(strings.Repeat("1", 64)), Size: 9})
	_, _ = backups.Make(w.ctx, w.archiver.Backups, backups.Asked{}) // The restore shows what it stored.
	if _, warning := w.replacement(key, ""); warning != "1 file is missing from that backup." {
		t.Errorf("the warning is %q", warning)
	}
}

func TestCorruptSnapshotIsRefused(t *testing.T) {
	w := ended(t)
	whole := string(w.snapshot())
	for _, snapshot := range []string{"", "\xf6", "\xa0", "\xa1\x18\x19\x01", whole[:len(whole)/2]} {
		if _, _, err := backups.AddArchives(strings.NewReader(snapshot), nil); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("%.20q: %v", snapshot, err)
		}
	}
}

func TestArchivingSkipsOnlyTheLostFilesThatWereReported(t *testing.T) {
	w := ended(t)
	attempt := func(skip bool) error {
		w.must(w.api.End(w.ctx, Ending{Now: true, SkipMissing: skip}))
		return w.work()
	}
	lose := func(u cluster.User, name, digit string) {
		w.do(&files.PutDoc{User: u, Path: name, Ref: cluster.Ref(strings.Repeat(digit, 64)), Size: 9})
	}
	lose("ann", "first.json", "1")
	for _, skip := range []bool{true, false} { // nothing had been reported the first time
		if attempt(skip) == nil {
			t.Fatal("archived without the instructor's consent")
		}
		w.wantKept("(ann/documents/first.json)")
		w.wantKept("--skip-missing")
	}
	lose("ann", "second.json", "2")
	if attempt(true) == nil {
		t.Fatal("skipped a file that hadn't been reported")
	}
	w.wantKept("(ann/documents/second.json)")
	want := w.rowsOf("ann")
	w.check(attempt(true))

	w.loseBlobs()
	w.restart()
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "ann"}))
	w.check(w.work())
	want.Docs = want.Docs[2:]
	if r := w.info().Restores[0]; r.Lost != 2 || !reflect.DeepEqual(w.rowsOf("ann"), want) {
		t.Errorf("everything else should be restored: %+v", r)
	}
}

func TestNewKitCoversATargetThatWasJustAdded(t *testing.T) {
	t.Parallel()
	w := open(t)
	added, err := backup.ParseTarget("dir:"+t.TempDir(), nil)
	w.check(err)
	both := []backup.Target{w.config.BackupTo[0], added}
	w.config.BackupTo = both
	w.restart()
	key := w.newKit()
	w.enrol("ann", "ann")
	w.backUp()

	for _, target := range both {
		w.config.BackupTo = []backup.Target{target}
		if next, _ := w.replacement(key, ""); !next.hasAccount("ann") {
			t.Errorf("%s did not restore the participant", target.Spec)
		}
	}
}

func TestALostFileDoesNotHoldUpArchiving(t *testing.T) {
	w := ended(t)
	lost := cluster.Ref(strings.Repeat("1", 64))
	w.do(&files.PutDoc{User: "ann", Path: "lost.json", Ref: lost, Size: 9})
	w.do(&state.MarkLost{Lost: []cluster.Ref{lost}})
	w.must(w.api.End(w.ctx, Ending{Now: true}))
	w.check(w.work())
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "ann"}))
	w.check(w.work())
	if r := w.info().Restores[0]; r.Lost != 1 {
		t.Errorf("the restore doesn't report the lost file: %+v", r)
	}
}
