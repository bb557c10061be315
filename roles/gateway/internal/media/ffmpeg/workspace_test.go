package ffmpeg

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/ahelme/comfyume/cluster/folder"
)

func TestWorkspaceIsRemovedOnlyOnceAbandoned(t *testing.T) {
	parent := t.TempDir()
	w, err := New(nil).newWorkspace(parent, "sh")
	if err != nil {
		t.Fatal(err)
	}
	statAfterCleanup := func() error {
		if err := folder.RemoveAbandoned(parent); err != nil {
			t.Fatal(err)
		}
		_, err := os.Stat(w.cfg.Dir)
		return err
	}
	if err := statAfterCleanup(); err != nil {
		t.Errorf("while it is in use: %v", err)
	}
	if err := errors.Join(w.Close(), os.Mkdir(w.cfg.Dir, 0o700)); err != nil { // A killed agent leaves it unlocked.
		t.Fatal(err)
	}
	if err := statAfterCleanup(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the abandoned folder was kept: %v", err)
	}
}
