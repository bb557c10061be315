package install

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestShareThatSquashesRootIsUsableWithoutAMark(t *testing.T) {
	share := t.TempDir()
	if err := os.WriteFile(filepath.Join(share, Marker), nil, 0o444); err != nil {
		t.Fatal(err)
	}
	if os.Geteuid() == 0 { // This thread becomes nobody, as root does on such a share.
		if err := os.Chmod(filepath.Dir(share), 0o755); err != nil {
			t.Fatal(err)
		}
		runtime.LockOSThread()
		if err := unix.Setfsuid(65534); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := unix.Setfsuid(0); err != nil {
				t.Error(err)
			}
		}()
	}
	if mark, err := Mark(share); mark != "" || err != nil {
		t.Errorf("got the mark %q and %v, want neither", mark, err)
	}
}
