package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestFreeSpaceRemovesDeletedFilesOnEveryServer(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		s.start("a", "queue,gateway")
		s.start("b", "gateway")
		lead := s.settled(1, 2)
		ctx := cluster.ActedBy(s.t.Context(), "admin")
		commit := func(cmd cluster.Command) {
			if err := cluster.Commit(ctx, lead.Core.Propose, cmd); err != nil {
				s.t.Fatal(err)
			}
		}
		copies := func(ref cluster.Ref) (n int) {
			for _, node := range s.nodes {
				if _, ok := node.Blobs.Has(ctx, ref); ok {
					n++
				}
			}
			return n
		}
		store := func(name string, named bool) files.Picked {
			ref, size, err := lead.Blobs.Put(ctx, strings.NewReader(name), -1)
			if err != nil {
				s.t.Fatal(err)
			}
			f := files.Picked{Place: files.Place{Area: files.Input, Name: name}, Ref: ref}
			if named {
				commit(&files.PutInput{User: "ann", Place: f.Place, Ref: ref, Size: size})
				s.until("both servers to have "+name, time.Minute, func() bool { return copies(ref) == 2 })
			}
			for _, node := range s.nodes { // files get the real time, not the test's
				err := os.Chtimes(filepath.Join(node.cfg.StateDir, "blobs", "blobs", string(ref[:2]), string(ref)), time.Now(), time.Now())
				if err != nil && named {
					s.t.Fatal(err)
				}
			}
			return f
		}
		time.Sleep(time.Second)
		kept, deleted, uploading := store("kept", true), store("deleted", true), store("uploading", false)
		commit(&files.Remove{User: "ann", Files: []files.Picked{deleted}})
		commit(&state.FreeSpace{})
		s.until("the deleted file to go", time.Minute, func() bool { return copies(deleted.Ref) == 0 })
		if copies(kept.Ref) != 2 || copies(uploading.Ref) != 1 {
			s.t.Errorf("copies of the kept file: %d; of the unfinished upload: %d", copies(kept.Ref), copies(uploading.Ref))
		}

		// The same content is mirrored again, and a server without a leader keeps it.
		again := store("deleted", true)
		commit(&files.Remove{User: "ann", Files: []files.Picked{again}})
		time.Sleep(time.Second)
		lead.kill()
		other := s.nodes["b"]
		s.until("the purge to be refused", 5*time.Minute, func() bool { return other.PurgeProblem() != nil })
		if _, ok := other.Blobs.Has(ctx, again.Ref); !ok {
			s.t.Error("a server that was cut off removed a file")
		}
	})
}
