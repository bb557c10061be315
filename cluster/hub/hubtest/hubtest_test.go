package hubtest_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
)

const fileURL = "/studio/model/resolve/main/weights.bin"

func newServer(gated bool) *hubtest.Server {
	data := []byte("weights")
	return &hubtest.Server{
		Token:        "token",
		Repositories: map[string]hubtest.Repository{"studio/model": {Gated: gated, Revisions: map[string]map[string][]byte{"main": {"weights.bin": data}}}},
		Models:       []hubtest.Model{{ID: 1, Versions: []hubtest.Version{{ID: 2, RequireAuth: gated, Files: []hubtest.File{{Name: "weights.bin", Data: data}}}}}},
	}
}

func get(s *hubtest.Server, url, header, value string) *httptest.ResponseRecorder {
	request, response := httptest.NewRequest(http.MethodGet, url, nil), httptest.NewRecorder()
	request.Header.Set(header, value)
	s.ServeHTTP(response, request)
	return response
}

func TestGatedFilesNeedTheTokenOnlyAtTheService(t *testing.T) {
	for _, url := range []string{fileURL, "/api/download/models/2"} {
		s := newServer(true)
		if got := get(s, url, "Authorization", "Bearer wrong").Code; got != http.StatusUnauthorized {
			t.Errorf("%s with a wrong token: status %d, want 401", url, got)
		}
		signed := get(s, url, "Authorization", "Bearer token").Header().Get("Location")
		if got := get(s, signed, "Authorization", "").Body.String(); got != "weights" {
			t.Errorf("%s: the storage returned %q, want the file", url, got)
		}
		if downloads, reads := s.Downloads.Load(), s.Reads.Load(); downloads != 1 || reads != 1 {
			t.Errorf("%s: counted %d downloads and %d reads, want one of each", url, downloads, reads)
		}
	}
}

func TestStorageServesOnlyTheSignedRange(t *testing.T) {
	s := newServer(false)
	s.SignsRanges = true
	signed := get(s, fileURL, "Range", "bytes=0-1").Header().Get("Location")
	for byteRange, want := range map[string]int{"bytes=0-1": http.StatusPartialContent, "bytes=2-3": http.StatusForbidden} {
		if got := get(s, signed, "Range", byteRange).Code; got != want {
			t.Errorf("%s: status %d, want %d", byteRange, got, want)
		}
	}
}
