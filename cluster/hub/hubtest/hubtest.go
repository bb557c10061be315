// Package hubtest is a mock of Hugging Face and Civitai, with the storage behind their redirects. It
// follows Civitai's source (the download route, and models and model-versions in its v1 API), and
// Hugging Face's documentation and client library (resolve, the model listing, error codes).
//
//	hubtest.go  the server and its storage     services.go  the routes of the two services
//	account.go  the token's account, its access to gated repositories, and expiry
package hubtest

import (
	"bytes"
	"fmt"
	"mime"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Server answers for both services. Set its fields before the first request. It closes each connection
// after one answer, so a client in a synctest bubble can use a Server that was started outside.
type Server struct {
	URL          string
	Repositories map[string]Repository // by ORG/REPO
	Models       []Model
	Token        string // opens gated repositories and versions that require a sign-in
	User         string // whose token it is; "instructor" by default

	// NoGatedAccess makes Token a fine-grained one without the permission to read gated repositories.
	NoGatedAccess bool

	// SignsRanges makes Hugging Face sign an address for the range that was requested, if there was one,
	// as users of its Xet storage report.
	SignsRanges bool

	// Storage may refuse the nth request to the storage, which uses the given signature, by returning a
	// status other than 0. Both count from 1.
	Storage func(nth, signature int64) int

	Downloads atomic.Int64 // requests that a service has counted and redirected
	Reads     atomic.Int64 // requests to the storage

	signed  sync.Map // stored by signature
	denied  sync.Map // bool by repository
	revoked atomic.Bool
}

type stored struct {
	name      string
	data      []byte
	onlyRange string // "" allows any
}

// New starts a Server, which stops with the test.
func New(t testing.TB) *Server {
	s := &Server{}
	server := httptest.NewUnstartedServer(s)
	// A client keeps the connection that it dialled for a cancelled request. Waiting on it would
	// stop a test's virtual time for ever.
	server.Config.ReadHeaderTimeout = 5 * time.Second
	server.Start()
	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close")
	mux := http.NewServeMux()
	mux.HandleFunc("GET /storage", s.read)
	mux.HandleFunc("GET /api/whoami-v2", s.whoami)
	mux.HandleFunc("GET /api/v1/me", s.me)
	mux.HandleFunc("GET /api/models/{org}/{repo}", s.listRepository)
	mux.HandleFunc("GET /api/models/{org}/{repo}/revision/{revision}", s.listRepository)
	mux.HandleFunc("GET /api/v1/models/{id}", s.describeModel)
	mux.HandleFunc("GET /api/v1/model-versions/{id}", s.describeVersion)
	mux.HandleFunc("GET /api/v1/model-versions/mini/{id}", s.describeAccess)
	mux.HandleFunc("GET /api/download/models/{id}", s.downloadVersion)
	mux.HandleFunc("GET /api/", http.NotFound)
	mux.HandleFunc("GET /", s.fileOrPage)
	mux.ServeHTTP(w, r)
}

func (s *Server) signedIn(r *http.Request) bool {
	return s.Token != "" && !s.revoked.Load() && r.Header.Get("Authorization") == "Bearer "+s.Token
}

// redirect counts a download and signs an address for it.
func (s *Server) redirect(w http.ResponseWriter, r *http.Request, file stored) {
	signature := s.Downloads.Add(1)
	s.signed.Store(signature, file)
	http.Redirect(w, r, fmt.Sprint("/storage?X-Amz-Signature=", signature), http.StatusFound)
}

func (s *Server) read(w http.ResponseWriter, r *http.Request) {
	nth := s.Reads.Add(1)
	signature, _ := strconv.ParseInt(r.FormValue("X-Amz-Signature"), 10, 64) // 0 was never signed
	found, _ := s.signed.Load(signature)
	file, ok := found.(stored)
	status := 0
	if !ok || file.onlyRange != "" && file.onlyRange != r.Header.Get("Range") {
		status = http.StatusForbidden
	} else if s.Storage != nil {
		status = s.Storage(nth, signature)
	}
	if status != 0 {
		w.WriteHeader(status)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": file.name}))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(file.data))
}
