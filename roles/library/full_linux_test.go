package library_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestFullDiskBeforeAndInTheMiddle(t *testing.T) {
	disk := filepath.Join(t.TempDir(), "disk")
	_ = os.Mkdir(disk, 0o755)
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=8m"); err != nil {
		t.Skipf("a small disk cannot be mounted (%v): models on a full one were not tested", err)
	}
	defer func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) }()
	inShop(t, func(s *shop) {
		other := filepath.Join(disk, "other")
		s.write(other, make([]byte, 5<<20))
		a := s.start("a", disk)
		s.edit(lora, s.wanted)
		s.reads("a: there is not enough disk space. Free up disk space and the download will resume automatically")
		if s.asked.Load() > 0 {
			s.t.Error("bytes travelled before there was room")
		}
		s.write(other, nil)
		s.reads("kB/s")
		if os.WriteFile(other, make([]byte, 8<<20), 0o600) == nil {
			s.t.Fatal("the disk is not full")
		}
		s.reads("a: verified") // its space was its own
		s.have(a)
	})
}
