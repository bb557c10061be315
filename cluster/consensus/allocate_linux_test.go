package consensus

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func mountTemporary(t *testing.T, kind, options string) string {
	t.Helper()
	dir := t.TempDir()
	if err := unix.Mount(kind, dir, kind, 0, options); err != nil {
		t.Skipf("mounting a file system needs root (%v)", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func TestBallastOccupiesDiskSpace(t *testing.T) {
	dir := mountTemporary(t, "tmpfs", "size=4m")
	if err := fillBallast(dir, 3<<20); err != nil {
		t.Fatal(err)
	}
	if free, err := freeSpace(dir); err != nil || free != 1<<20 {
		t.Errorf("free space = %d, %v; want 1 MiB", free, err)
	}
}

func TestBallastThatDoesNotFitLeavesNothing(t *testing.T) {
	dir := mountTemporary(t, "tmpfs", "size=4m")
	if err := fillBallast(dir, 5<<20); err == nil || !isFull(err) {
		t.Errorf("got %v, want a full disk", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestBallastIsWrittenWithoutFallocate(t *testing.T) {
	const size = 1<<20 + 1
	dir := mountTemporary(t, "ramfs", "")
	if err := fillBallast(dir, size); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(dir, ballastFile)); err != nil || info.Size() != size {
		t.Errorf("got %v, %v; want %d bytes", info, err, size)
	}
}
