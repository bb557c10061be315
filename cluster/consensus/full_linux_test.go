package consensus

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestLogOnAFullDisk fills a real one: what does not fit is refused in words that
// are recognised, nothing else is lost, and it goes on once there is space.
func TestLogOnAFullDisk(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=4m,mode=0700"); err != nil {
		t.Skipf("a full disk was not tried: mounting one needs root (%v)", err)
	}
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()
	ballast := filepath.Join(dir, ballastFile)
	if err := os.WriteFile(ballast, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	s := openedStore(t, dir)
	now, refused := held{}, 0
	for i := uint64(1); i <= 400; {
		b := batch(i, 1, 20<<10, "full")
		err := s.StoreLogs(b)
		if err == nil {
			now, i = now.with(b), i+1
			continue
		}
		if !isFull(err) {
			t.Fatalf("entry %d: %v is not recognised as a full disk", i, err)
		}
		if err := now.is(s); err != nil {
			t.Fatalf("while the disk is full: %v", err)
		}
		refused++
		if refused == 1 {
			if err := os.Remove(ballast); err != nil {
				t.Fatal(err)
			}
			continue
		}
		break
	}
	if refused != 2 {
		t.Fatalf("the disk was full %d times", refused)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT, "size=8m"); err != nil {
		t.Fatal(err)
	}
	again, err := openStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if err := now.is(again); err != nil {
		t.Error(err)
	}
	if err := again.StoreLogs(batch(again.next(t), 1, 20<<10, "on")); err != nil {
		t.Error(err)
	}
}
