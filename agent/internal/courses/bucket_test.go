package courses

import (
	"testing"

	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// After archiving, the bucket has the only copy of a participant's work.
func TestArchiveInABucketRestoresOnANewServer(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	w := open(t)
	target, err := backup.ParseTarget(server.Spec, nil)
	w.check(err)
	w.config.BackupTo = []backup.Target{target.With(backup.Keys{ID: server.ID, Secret: server.Secret, CA: server.CA})}
	w.restart()
	key := w.newKit()
	w.archiveWith("ann")

	next, warning := w.replacement(key, w.backUp())
	if next.hasAccount("ann") || warning != "" {
		t.Fatalf("ann still has an account: %t; warning %q", next.hasAccount("ann"), warning)
	}
	next.must(next.api.Restore(next.ctx, Restoring{Course: 1, User: "ann", As: "ann"}))
	next.check(next.work())
	if got := next.read(next.rowsOf("ann").Files[1].Ref); got != "ann clip" {
		t.Errorf("the restored clip is %q", got)
	}
}
