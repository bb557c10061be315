package library_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/library"
)

func TestArchivedParticipantsModelsAreDeleted(t *testing.T) {
	inShop(t, func(s *shop) {
		id := catalogue.ID{Owner: "ann", Folder: "loras", Name: "face.safetensors"}
		first := names.NewRooms([]byte("a"), "")
		second := first.WithArchives(func(cluster.User) int { return 1 })
		dir := s.t.TempDir()
		old := filepath.Join(dir, id.Folder, first.Saved("ann"), id.Name)
		s.write(old, s.file)
		s.edit(id, s.wanted)
		s.configure = func(cfg *library.Config) { cfg.Rooms = second }
		s.start("a", dir)
		s.reads("a: verified")
		if _, err := os.Stat(old); err == nil {
			s.t.Error("the archived participant's model is still there")
		}
		if _, err := os.Stat(filepath.Join(dir, id.Folder, second.Saved("ann"), id.Name)); err != nil {
			s.t.Error(err)
		}
	})
}
