package install

import (
	"errors"
	"os"
	"path/filepath"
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
