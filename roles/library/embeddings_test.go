package library_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/gpu/names"
)

func TestOwnEmbeddingIsStoredUnderASecretName(t *testing.T) {
	id := catalogue.ID{Owner: "ann", Folder: "embeddings", Name: "look.safetensors"}
	saved := names.NewRooms([]byte("a"), "").Saved(id.Owner)
	for _, fromEarlierRelease := range []bool{false, true} {
		inShop(t, func(s *shop) {
			dir := s.t.TempDir()
			folder := filepath.Join(dir, id.Folder, saved)
			if fromEarlierRelease {
				s.write(filepath.Join(folder, id.Name), s.file)
			}
			s.edit(id, s.wanted)
			s.start("a", dir)
			s.reads("a: verified")
			stored, err := os.ReadDir(folder)
			if err != nil || len(stored) != 1 || stored[0].Name() != private.StoredName(saved, id.Folder, id.Name) {
				s.t.Errorf("from an earlier release: %v; the folder holds %v (%v)", fromEarlierRelease, stored, err)
			}
			if downloaded := s.sent.Load() > 0; downloaded == fromEarlierRelease {
				s.t.Errorf("from an earlier release: %v; downloaded: %v", fromEarlierRelease, downloaded)
			}
		})
	}
}
