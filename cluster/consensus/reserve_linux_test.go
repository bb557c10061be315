package consensus

import (
	"os"
	"path/filepath"
	"testing"
)

// takeFreeSpace leaves no free block, as another program on the same disk would.
func takeFreeSpace(t *testing.T, dir string) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, "other"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	for err == nil {
		_, err = f.Write(make([]byte, 1<<20))
	}
	if !isFull(err) {
		t.Fatal(err)
	}
}

func TestBallastIsReleasedInSteps(t *testing.T) {
	dir := mountTemporary(t, "tmpfs", "size=8m")
	exhausted := false
	g := newGuard(openedStore(t, dir), filepath.Join(dir, ballastFile), func(error) { exhausted = true })
	if err := fillBallast(dir, 4*ballastStep); err != nil {
		t.Fatal(err)
	}
	stored := uint64(0)
	for ; ; stored++ {
		takeFreeSpace(t, dir)
		if err := g.StoreLogs(batch(stored+1, 1, 100<<10, "full")); err != nil {
			break
		}
		if exhausted {
			t.Fatalf("entry %d was stored, but the log was told to stop", stored+1)
		}
	}
	if stored < 4 || !exhausted {
		t.Errorf("stored %d entries, exhausted = %v; want at least one for each step, then a report", stored, exhausted)
	}
}

func TestOtherProgramsCannotTakeTheStoresReserve(t *testing.T) {
	dir := mountTemporary(t, "tmpfs", "size=8m")
	s := openedStore(t, dir)
	l := &Log{cfg: Config{Ballast: 16 << 20}}
	l.engine.Store(&engine{store: newGuard(s, "", nil)})
	if err := l.allocateStore(); err != nil {
		t.Fatal(err)
	}
	for i := range uint64(1000) {
		takeFreeSpace(t, dir)
		if err := s.StoreLogs(batch(i+1, 1, 300, "delete")); err != nil {
			t.Fatalf("entry %d: %v", i+1, err)
		}
	}
}

func TestRepeatedStartsLeaveBallast(t *testing.T) {
	dir := mountTemporary(t, "tmpfs", "size=20m")
	if err := fillBallast(dir, 16<<20); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		takeFreeSpace(t, dir)
		ReleaseForStartup(dir)
	}
	if info, err := os.Stat(filepath.Join(dir, ballastFile)); err != nil || info.Size() != 8<<20 {
		t.Errorf("ballast: %v, %v; want 8 MiB", info, err)
	}
}
