package hubtest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Repository is one on Hugging Face.
type Repository struct {
	Tags      []string
	Gated     bool
	Revisions map[string]map[string][]byte // files by revision and path
	NoLFS     bool                         // its files are stored in Git, so the hub serves them itself, with no SHA-256 checksum
	Licence   string                       // the name of a custom licence; "" for Apache 2.0
	RenamedTo string                       // the repository that its links redirect to
}

// Model is one on Civitai. Its page shows the first version.
type Model struct {
	ID       int
	Type     string
	Versions []Version
}

// Version is one of a Model. Its first file is the primary one.
type Version struct {
	ID          int
	RequireAuth bool
	Files       []File
}

// File is one of a Version.
type File struct {
	ID         int
	Name, Type string
	Metadata   map[string]string // format, size, fp and quantType
	Data       []byte
}

type object = map[string]any

func answer(w http.ResponseWriter, status int, body object) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may have gone
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("X-Error-Code", code)
	w.WriteHeader(status)
}

func commitOf(revision string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(revision)))[:40] }

// revision finds one by its name or its commit, or refuses the request.
func (s *Server) revision(w http.ResponseWriter, repository, wanted string) (commit string, files map[string][]byte) {
	repo, ok := s.Repositories[repository]
	if !ok {
		refuse(w, http.StatusUnauthorized, "RepoNotFound")
		return "", nil
	}
	for name, files := range repo.Revisions {
		if wanted == name || wanted == commitOf(name) {
			return commitOf(name), files
		}
	}
	refuse(w, http.StatusNotFound, "RevisionNotFound")
	return "", nil
}

func (s *Server) listRepository(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("org") + "/" + r.PathValue("repo")
	commit, files := s.revision(w, name, cmp.Or(r.PathValue("revision"), "main"))
	if commit == "" {
		return
	}
	siblings := []object{{"rfilename": ".gitattributes"}, {"rfilename": "README.md"}}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		siblings = append(siblings, object{"rfilename": file})
	}
	body := object{"id": name, "sha": commit, "gated": false, "tags": s.Repositories[name].Tags, "siblings": siblings, "cardData": object{"license": "apache-2.0"}}
	if licence := s.Repositories[name].Licence; licence != "" {
		body["cardData"] = object{"license": "other", "license_name": licence}
	}
	if s.Repositories[name].Gated {
		body["gated"] = "auto"
	}
	answer(w, http.StatusOK, body)
}

var resolveRoute = regexp.MustCompile(`^/([^/]+/[^/]+)/resolve/(refs/pr/\d+|[^/]+)/(.+)$`)

func (s *Server) fileOrPage(w http.ResponseWriter, r *http.Request) {
	parts := resolveRoute.FindStringSubmatch(r.URL.Path)
	if parts == nil {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write([]byte("<!doctype html><title>A page</title>"))
		return
	}
	repo := s.Repositories[parts[1]]
	if s.refusesToken(w, r) {
		return
	}
	if repo.RenamedTo != "" {
		http.Redirect(w, r, strings.Replace(r.URL.Path, parts[1], repo.RenamedTo, 1), http.StatusTemporaryRedirect)
		return
	}
	commit, files := s.revision(w, parts[1], parts[2])
	switch data, ok := files[parts[3]]; {
	case commit == "":
	case repo.Gated && s.refusesGated(w, r, parts[1]):
	case !ok:
		refuse(w, http.StatusNotFound, "EntryNotFound")
	case repo.NoLFS:
		w.Header().Set("X-Repo-Commit", commit)
		w.Header().Set("ETag", `"`+commitOf(string(data))+`"`)
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
	default:
		w.Header().Set("X-Repo-Commit", commit)
		w.Header().Set("X-Linked-Etag", fmt.Sprintf(`"%x"`, sha256.Sum256(data)))
		w.Header().Set("X-Linked-Size", strconv.Itoa(len(data)))
		w.Header().Set("RateLimit", `"resolvers";r=2999;t=135`)
		file := stored{name: path.Base(parts[3]), data: data}
		if s.SignsRanges {
			file.onlyRange = r.Header.Get("Range")
		}
		s.redirect(w, r, file)
	}
}

// version finds the one that a request names, or refuses the request.
func (s *Server) version(w http.ResponseWriter, r *http.Request) (Model, Version, bool) {
	for _, m := range s.Models {
		for _, v := range m.Versions {
			if strconv.Itoa(v.ID) == r.PathValue("id") {
				return m, v, true
			}
		}
	}
	answer(w, http.StatusNotFound, object{"error": "Model not found"})
	return Model{}, Version{}, false
}

func (s *Server) versionBody(v Version) object {
	link, files := fmt.Sprint(s.URL, "/api/download/models/", v.ID), []object{}
	for i, f := range v.Files {
		files = append(files, object{
			"id": f.ID, "name": f.Name, "type": f.Type, "sizeKB": float64(len(f.Data)) / 1024, "metadata": f.Metadata, "primary": i == 0,
			"hashes": object{"SHA256": fmt.Sprintf("%X", sha256.Sum256(f.Data))}, "downloadUrl": fmt.Sprint(link, "?fileId=", f.ID),
		})
	}
	return object{"id": v.ID, "files": files, "downloadUrl": link}
}

func (s *Server) describeModel(w http.ResponseWriter, r *http.Request) {
	for _, m := range s.Models {
		if strconv.Itoa(m.ID) == r.PathValue("id") {
			var versions []object
			for _, v := range m.Versions {
				versions = append(versions, s.versionBody(v))
			}
			answer(w, http.StatusOK, object{"id": m.ID, "type": m.Type, "modelVersions": versions})
			return
		}
	}
	answer(w, http.StatusNotFound, object{"error": "No model with id " + r.PathValue("id")})
}

func (s *Server) describeVersion(w http.ResponseWriter, r *http.Request) {
	if m, v, ok := s.version(w, r); ok {
		body := s.versionBody(v)
		body["modelId"], body["model"] = m.ID, object{"type": m.Type}
		answer(w, http.StatusOK, body)
	}
}

func (s *Server) describeAccess(w http.ResponseWriter, r *http.Request) {
	if _, v, ok := s.version(w, r); ok {
		answer(w, http.StatusOK, object{"requireAuth": v.RequireAuth, "checkPermission": false})
	}
}

func (s *Server) downloadVersion(w http.ResponseWriter, r *http.Request) {
	_, v, ok := s.version(w, r)
	if !ok {
		return
	}
	if v.RequireAuth && !s.signedIn(r) {
		answer(w, http.StatusUnauthorized, object{"error": "Unauthorized", "message": "The creator of this asset requires you to be logged in to download it"})
		return
	}
	for _, f := range v.Files {
		if f.matches(r) {
			s.redirect(w, r, stored{name: f.Name, data: f.Data})
			return
		}
	}
	answer(w, http.StatusNotFound, object{"error": "File not found"})
}

func (f File) matches(r *http.Request) bool {
	has := map[string]string{"fileId": strconv.Itoa(f.ID), "type": f.Type}
	maps.Copy(has, f.Metadata)
	for key, values := range r.URL.Query() {
		if has[key] != "" && has[key] != strings.Join(values, ",") {
			return false
		}
	}
	return true
}
