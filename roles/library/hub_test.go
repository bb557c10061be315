package library_test

import (
	"net/http"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/library"
)

// downloadFrom takes a pasted link through the whole path: a server resolves it and looks it up, and a
// machine with a client of its own downloads the file. Nobody asks a second time.
func downloadFrom(t *testing.T, link string, file []byte) {
	inShop(t, func(s *shop) {
		server := hub.New(nil)
		found, err := server.Resolve(s.t.Context(), hub.Link{URL: link, Near: true}, catalogue.ID{})
		if id := (catalogue.ID{Folder: found.Folder, Name: found.Name}); err != nil || id != lora {
			s.t.Fatalf("%+v, %v", found, err)
		}
		facts, err := server.Look(s.t.Context(), hub.Link{URL: found.Link, Near: true})
		if err != nil {
			s.t.Fatal(err)
		}
		s.file, s.configure = file, func(cfg *library.Config) { cfg.Hub = hub.New(nil) }
		a := s.start("a", s.t.TempDir())
		s.edit(lora, func(m *catalogue.Model) { m.Link, m.Facts, m.Wanted = found.Link, facts, 1 })
		s.reads("a: verified")
		s.have(a)
	})
}

func TestCivitaiCountsADownloadOnce(t *testing.T) {
	file, civitai := weightstest.Noise(1, 5e6), hubtest.New(t)
	civitai.Models = []hubtest.Model{{ID: 5, Type: "LORA", Versions: []hubtest.Version{{ID: 7, Files: []hubtest.File{{ID: 70, Name: lora.Name, Type: "Model", Data: file}}}}}}
	civitai.Storage = func(nth, _ int64) int {
		if nth == 3 { // the download ends, and a later attempt resumes it
			return http.StatusTooManyRequests
		}
		return 0
	}
	downloadFrom(t, civitai.URL+"/models/5/grain?modelVersionId=7", file)
	if downloads, ranges := civitai.Downloads.Load(), civitai.Reads.Load(); downloads != 1 || ranges < 5 {
		t.Errorf("%d ranges were counted as %d downloads", ranges, downloads)
	}
}

func TestRefusalInTheMiddleOfADownloadNeedsNobody(t *testing.T) {
	file := weightstest.Noise(1, 18<<20) // more ranges than run at once
	for name, refuses := range map[string]func(nth, signature int64) bool{
		"one refusal":        func(nth, _ int64) bool { return nth == 10 },
		"an expired address": func(nth, signature int64) bool { return nth >= 10 && signature == 2 },
	} {
		huggingFace := hubtest.New(t)
		huggingFace.Repositories = map[string]hubtest.Repository{"org/repo": {Revisions: map[string]map[string][]byte{"main": {"loras/" + lora.Name: file}}}}
		huggingFace.Storage = func(nth, signature int64) int {
			if refuses(nth, signature) {
				return http.StatusForbidden
			}
			return 0
		}
		downloadFrom(t, huggingFace.URL+"/org/repo", file)
		if got := huggingFace.Downloads.Load(); got != 3 {
			t.Errorf("%s: the link was followed %d times; want a lookup, the download and one renewal", name, got)
		}
	}
}
