package courses

import (
	"context"
	"io"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/course"
)

// observedStore calls a function after each Put.
type observedStore struct {
	*blob.Dir
	stored func(cluster.Ref)
}

func (s observedStore) Put(ctx context.Context, r io.Reader, size int64) (cluster.Ref, int64, error) {
	ref, n, err := s.Dir.Put(ctx, r, size)
	s.stored(ref)
	return ref, n, err
}

func TestRetriedRestoreIsProtectedFromThePurge(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.archiveWith("ann")
	w.loseBlobs()
	w.restart()
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "ann"}))
	w.do(&course.Report{As: "ann", Problem: "The bucket is unreachable."})
	var purged cluster.Ref
	w.archiver.Blobs = observedStore{w.blobs, func(ref cluster.Ref) {
		if problem := w.machine.Course().Restores[0].Problem; problem != "" {
			t.Errorf("a file was copied while the restore counted as failed: %s", problem)
		}
		if purged == "" { // by a purge that was already running
			purged = ref
			w.check(w.blobs.Remove(ref))
		}
	}}
	w.check(w.work())
	if _, ok := w.blobs.Has(w.ctx, purged); !ok || !w.machine.Course().Restores[0].Done {
		t.Errorf("file %q is stored: %t; restore: %+v", purged, ok, w.machine.Course().Restores[0])
	}
}
