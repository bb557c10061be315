package backups

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestOnlyABucketThatAnswersCanLackAFile(t *testing.T) {
	s := newServer(t)
	kept, gone := s.offload(s.upload("kept")), s.offload(s.upload("gone"))
	s.bucket.Remove(objectOf(gone))
	s.restart(s.bucket.spec())
	if s.backUp() == nil {
		t.Error("the backup is complete without a file that isn't marked as lost")
	}
	m := &Manager{cfg: s.cfg}
	m.current.Store(&session{Backups: s.Backups})
	if missing := m.MissingOffloaded(t.Context()); len(missing) != 1 || missing[0].Ref != gone {
		t.Errorf("missing from the bucket: %v", missing)
	}
	both := []cluster.Ref{kept, gone}
	if lacking, err := m.Lacking(t.Context(), both); err != nil || !slices.Equal(lacking, both[1:]) {
		t.Errorf("lacking: %v, %v", lacking, err)
	}
	s.bucket.refusing.Store(true)
	if lacking, err := m.Lacking(t.Context(), both); err == nil {
		t.Errorf("a bucket that refuses access lacks %v", lacking)
	}
	s.restart("dir:" + t.TempDir())
	m.current.Store(&session{Backups: s.Backups})
	if lacking, err := m.Lacking(t.Context(), both); err == nil {
		t.Errorf("an unmounted folder lacks %v", lacking)
	}
}
