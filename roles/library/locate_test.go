package library_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/library"
)

func TestOnlyScannedModelsAreLocated(t *testing.T) {
	inShop(t, func(s *shop) {
		root := s.t.TempDir()
		outside := filepath.Join(root, "outside.safetensors")
		s.write(outside, s.file)
		s.write(filepath.Join(root, "models", lora.String()), s.file)
		s.edit(lora, s.wanted)
		a := s.start("a", filepath.Join(root, "models"))
		s.reads("a: verified")
		if got := a.Locate(lora.Name); !slices.Equal(got, []library.Location{{Path: a.path(), Size: int64(len(s.file))}}) {
			s.t.Errorf("got %v", got)
		}
		for _, name := range []string{outside, "../outside.safetensors", "../../outside.safetensors", a.path(), ""} {
			if got := a.Locate(name); len(got) > 0 {
				s.t.Errorf("%q is located at %v", name, got)
			}
		}
	})
}

func TestChecksumsWaitWhileTheVolumeIsBusy(t *testing.T) {
	inShop(t, func(s *shop) {
		dir := s.t.TempDir()
		s.write(filepath.Join(dir, lora.String()), s.file)
		s.edit(lora, s.wanted)
		s.volumeBusy.Store(true)
		a := s.start("a", dir)
		time.Sleep(time.Minute)
		at := a.Locate(lora.Name)[0]
		if a.HasRead(at) {
			s.t.Error("the file was hashed while the volume was busy")
		}
		s.volumeBusy.Store(false)
		s.reads("a: verified")
		if !a.HasRead(at) {
			s.t.Error("a verified file counts as unread")
		}
	})
}
