package workspace

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

func TestSharedMemoryIsCleanedAfterAJobThatTheHookMarked(t *testing.T) {
	if !bytes.Contains(hookSource, []byte(strconv.Quote(sharedMemoryMarker))) {
		t.Error("the hook creates a different marker")
	}
	h, shared := New(Config{Work: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}), t.TempDir()
	j := &Job{host: h, run: &run{}, scratch: newScratch(os.Geteuid(), []string{shared})}
	for _, step := range []struct {
		create string
		left   int
	}{
		{filepath.Join(shared, "frames"), 1}, // It could be another program's.
		{filepath.Join(h.JobDir(), sharedMemoryMarker), 0},
	} {
		if err := os.MkdirAll(step.create, 0o700); err != nil {
			t.Fatal(err)
		}
		j.cleanScratch()
		if got := j.scratch.entries(); len(got) != step.left {
			t.Errorf("after creating %s, %q are left", step.create, got)
		}
	}
}
