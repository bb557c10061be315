package hubtest

import (
	"cmp"
	"net/http"
)

// AddGated adds a file to a gated repository, given as ORG/REPO, and returns its link. Call it before
// the first request. The account has accepted the licence unless SetAccepted says otherwise.
func (s *Server) AddGated(repository, path string, data []byte) string {
	if s.Repositories == nil {
		s.Repositories = map[string]Repository{}
	}
	if _, ok := s.Repositories[repository]; !ok {
		s.Repositories[repository] = Repository{Gated: true, Revisions: map[string]map[string][]byte{"main": {}}}
	}
	s.Repositories[repository].Revisions["main"][path] = data
	return s.URL + "/" + repository + "/resolve/main/" + path
}

// SetAccepted records whether the account has accepted a repository's licence. It may be called at any time.
func (s *Server) SetAccepted(repository string, accepted bool) { s.denied.Store(repository, !accepted) }

// SetRevoked decides whether the services refuse Token. It may be called at any time.
func (s *Server) SetRevoked(revoked bool) { s.revoked.Store(revoked) }

// Expire makes the storage refuse every address that has been signed so far. It may be called at any time.
func (s *Server) Expire() { s.signed.Clear() }

func (s *Server) user() string { return cmp.Or(s.User, "instructor") }

// refusesToken answers a request whose token Hugging Face doesn't know, even if it is for a public file.
func (s *Server) refusesToken(w http.ResponseWriter, r *http.Request) bool {
	if r.Header.Get("Authorization") == "" || s.signedIn(r) {
		return false
	}
	explain(w, http.StatusUnauthorized, "Invalid credentials in Authorization header")
	return true
}

func explain(w http.ResponseWriter, status int, message string) {
	w.Header().Set("X-Error-Message", message)
	answer(w, status, object{"error": message})
}

// refusesGated answers a request for a gated repository's file, unless the token opens it.
func (s *Server) refusesGated(w http.ResponseWriter, r *http.Request, repository string) bool {
	switch denied, _ := s.denied.Load(repository); {
	case !s.signedIn(r):
		refuse(w, http.StatusUnauthorized, "GatedRepo")
	case s.NoGatedAccess:
		explain(w, http.StatusForbidden, "Please enable access to public gated repositories in your fine-grained token settings to view this repository.")
	case denied == true:
		refuse(w, http.StatusForbidden, "GatedRepo")
	default:
		return false
	}
	return true
}

func (s *Server) whoami(w http.ResponseWriter, r *http.Request) {
	if !s.signedIn(r) {
		explain(w, http.StatusUnauthorized, "Invalid credentials in Authorization header")
		return
	}
	token := object{"displayName": "workshop", "role": "read"}
	if s.NoGatedAccess {
		token["role"], token["fineGrained"] = "fineGrained", object{"canReadGatedRepos": false, "global": []string{}, "scoped": []object{}}
	}
	answer(w, http.StatusOK, object{"type": "user", "name": s.user(), "orgs": []object{}, "auth": object{"type": "access_token", "accessToken": token}})
}

func (s *Server) me(w http.ResponseWriter, r *http.Request) {
	if !s.signedIn(r) {
		answer(w, http.StatusUnauthorized, object{"error": "Unauthorized"})
		return
	}
	answer(w, http.StatusOK, object{"id": 1, "username": s.user(), "tier": "free", "status": "active", "isMember": false})
}
