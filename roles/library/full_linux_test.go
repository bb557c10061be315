package library_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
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

func TestTruncatedOriginalMakesRoomForItsReplacement(t *testing.T) {
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=4m"); err != nil {
		t.Skipf("a small disk cannot be mounted (%v): replacing a model on a full one was not tested", err)
	}
	defer func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) }()
	inShop(t, func(s *shop) {
		original, other := filepath.Join(disk, "shared", lora.String()), filepath.Join(disk, "other")
		s.write(original, s.file[:2<<20])
		s.write(other, make([]byte, 1<<20))
		s.answer = func(nth int64) (bool, error) {
			if nth == 1 {
				return false, catalogue.NoFile
			}
			return false, nil
		}
		s.rent("a", disk)
		s.reads("Your file stays")
		s.edit(lora, s.replacing)
		s.reads("there is not enough disk space (the shared volume needs 4")
		s.write(other, nil)
		s.reads("not found at the download source")
		s.expectFile(original, s.file[:2<<20])
		s.edit(lora, s.replacing)
		s.reads("a: verified")
		s.expectFile(original, s.file)
	})
}
