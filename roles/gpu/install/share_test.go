package install

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestOnlyOurOwnArchivesAreUnpacked(t *testing.T) {
	for name, tamper := range map[string]func(path string) error{
		"ours":     func(string) error { return nil },
		"writable": func(path string) error { return os.Chmod(path, 0o666) },
		"a link":   func(path string) error { return errors.Join(os.Rename(path, path+"2"), os.Symlink(path+"2", path)) },
		"cut off":  func(path string) error { return os.Truncate(path, 40) },
	} {
		in := &Installer{Dir: t.TempDir(), Share: t.TempDir()}
		dir := in.Folder(Tested)
		if err := errors.Join(os.MkdirAll(PythonOf(dir), 0o755), os.WriteFile(filepath.Join(in.Share, Marker), nil, 0o644),
			in.Publish(t.Context(), dir), tamper(in.archive(dir))); err != nil {
			t.Fatal(err)
		}
		if _, err := in.unpack(t.Context(), dir, func(operations.Phase) {}); (err == nil) != (name == "ours") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMachinesThatStartTogetherShareOneMarkAndOneArchive(t *testing.T) {
	share, dir := t.TempDir(), t.TempDir()
	if err := errors.Join(os.MkdirAll(PythonOf(dir), 0o755), os.WriteFile(filepath.Join(share, Marker), nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	in, marks := &Installer{Share: share}, make([]string, 8)
	var machines sync.WaitGroup
	for i := range marks {
		machines.Go(func() {
			var err error
			marks[i], err = Mark(share)
			if err = errors.Join(err, in.Publish(t.Context(), dir)); err != nil {
				t.Error(err)
			}
		})
	}
	machines.Wait()
	if marks = slices.Compact(marks); len(marks) != 1 || marks[0] == "" {
		t.Errorf("got the marks %q, want one", marks)
	}
	if files, err := os.ReadDir(filepath.Join(share, "software")); err != nil || len(files) != 1 {
		t.Errorf("got %v, %v; want one archive", files, err)
	}
	if _, err := in.unpack(t.Context(), dir, func(operations.Phase) {}); err != nil {
		t.Error(err)
	}
}
