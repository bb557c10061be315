package agent_test

import (
	"os"
	"testing"

	"github.com/ahelme/comfyume/cluster/folder"
)

func TestStartRemovesAbandonedTemporaryFolders(t *testing.T) {
	inUse, remove, err := folder.Temp("", "test")
	if err != nil {
		t.Fatal(err)
	}
	abandoned, err := os.MkdirTemp("", "comfyume-test-*.work")
	if err != nil {
		t.Fatal(err)
	}
	start(t, dev(t, t.TempDir()))
	if os.Remove(abandoned) == nil {
		t.Error("the abandoned folder was kept")
	}
	if _, err := os.Stat(inUse); err != nil {
		t.Errorf("another agent's folder: %v", err)
	}
	if err := remove(); err != nil {
		t.Error(err)
	}
}
