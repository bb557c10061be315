package workspace

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOnlyAJobsOwnScratchFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	create := func(name string) {
		if err := os.MkdirAll(filepath.Join(dir, name, "below"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	create("earlier")
	ours, anothers := newScratch(os.Geteuid(), []string{dir}), newScratch(os.Geteuid()+1, []string{dir})
	create("new")
	anothers.removeLeftovers(slog.New(slog.DiscardHandler))
	if got := ours.entries(); len(got) != 2 {
		t.Errorf("cleaning for another OS user left %q", got)
	}
	ours.removeLeftovers(slog.New(slog.DiscardHandler))
	if got, want := ours.entries(), []string{filepath.Join(dir, "earlier")}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSharedFoldersAreCleanedOnlyWhereThatIsSafe(t *testing.T) {
	for _, c := range []struct {
		launch Launch
		named  bool
		want   []string
	}{
		{Launch{ExclusiveUser: true, Landlock: true}, false, []string{"/dev/shm"}},
		{Launch{ExclusiveUser: true}, false, []string{"/dev/shm", "/tmp", "/var/tmp"}},
		{Launch{}, false, nil},
		{Launch{InProcess: true}, true, nil},
		{Launch{}, true, []string{"/dev/shm"}},
	} {
		if got := scratchFolders(c.launch, c.named); !slices.Equal(got, c.want) {
			t.Errorf("%+v, named %t: got %q, want %q", c.launch, c.named, got, c.want)
		}
	}
}
