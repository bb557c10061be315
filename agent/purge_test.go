package agent

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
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
			stored := time.Now()
			time.Sleep(time.Millisecond)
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
				err := os.Chtimes(filepath.Join(node.cfg.StateDir, "blobs", "blobs", string(ref[:2]), string(ref)), stored, stored)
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

		// An unfinished job keeps its input, and content that was stored again while it was running.
		input := store("input", true)
		lease := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "p"}, Worker: "gone/0", Epoch: 1}
		commit(&jobs.Submit{ID: lease.Job, BodyHash: "h", Body: []byte("body"), Inputs: []jobs.Input{{Name: "input", Ref: input.Ref}}})
		commit(&jobs.Assign{Lease: lease})
		commit(&jobs.Started{Lease: lease})
		store("result", false)
		result, unrelated := store("result", true), store("unrelated", true)
		commit(&files.Remove{User: "ann", Files: []files.Picked{input, result, unrelated}})
		s.until("the unrelated file to go", time.Minute, func() bool { return copies(unrelated.Ref) == 0 })
		if _, ok := lead.Blobs.Has(ctx, result.Ref); !ok || copies(input.Ref) != 2 {
			s.t.Errorf("the job's result is stored: %v; copies of its input: %d", ok, copies(input.Ref))
		}
		commit(&jobs.Cancel{IDs: []jobs.ID{lease.Job}})
		s.until("the job's files to go", 5*time.Minute, func() bool { return copies(input.Ref)+copies(result.Ref) == 0 })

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

func TestRollbackKeepsNewerFilesUntilSpaceIsFreed(t *testing.T) {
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
		routes := admin.Routes(admin.New(&lead.cfg, lead.Node, nil), http.NotFoundHandler(), prometheus.NewRegistry())
		snapshot := func(method, body string) string {
			w := httptest.NewRecorder()
			routes.ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, "/api/raft/snapshot?confirm=true", strings.NewReader(body)))
			if w.Code != http.StatusOK {
				s.t.Fatalf("%s: %d %s", method, w.Code, w.Body)
			}
			return w.Body.String()
		}
		s.until("the current data format", time.Minute, func() bool { return lead.Core.Machine.Level() == state.Level })
		commit(&state.FreeSpace{}) // the restored tables ask for a purge, as a short disk would
		older := snapshot("GET", "")

		ref := lead.storeInput(s, "newer")
		copies := func() (n int) {
			for _, node := range s.nodes {
				if _, ok := node.Blobs.Has(ctx, ref); ok {
					n++
				}
			}
			return n
		}
		s.until("both servers to have the file", time.Minute, func() bool { return copies() == 2 })
		for _, node := range s.nodes { // files get the real time, not the test's
			if err := os.Chtimes(filepath.Join(node.cfg.StateDir, "blobs", "blobs", string(ref[:2]), string(ref)), time.Now(), time.Now()); err != nil {
				s.t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		snapshot("POST", older)
		commit(&state.FreeSpace{User: "bob", Files: 1}) // deleting someone's files confirms nothing about the rollback
		for name, node := range s.nodes {
			s.until(name+" to say why it keeps the file", 5*time.Minute, func() bool {
				err := node.PurgeProblem()
				return err != nil && strings.Contains(err.Error(), "rolled back")
			})
		}
		if copies() != 2 {
			s.t.Fatalf("%d copies are left after the rollback", copies())
		}
		if lead.Core.Machine.Settings().KeepsRolledBackFiles(time.Now().Add(24 * time.Hour)) {
			s.t.Error("the file would be kept for more than a day")
		}
		commit(&state.FreeSpace{})
		s.until("the file to go", 5*time.Minute, func() bool { return copies() == 0 })
	})
}
