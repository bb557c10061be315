package admin

import (
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// MinInstructorPassword is the length of the shortest new password, in characters.
const MinInstructorPassword = 12

// changeInstructorPassword asks for the current password, so that an unattended tab isn't enough to lock the instructor out.
func (a *API) changeInstructorPassword(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Current  string `json:"current"`
		Password string `json:"password"`
	}
	_, err := a.core()
	if err == nil {
		err = site.Decode(w, r, &in)
	}
	if err == nil { // All dashboards share one rate limit.
		_, err = a.Sign.Password(r.Context(), cluster.User(a.cfg.AdminUsername), in.Current, "dashboard")
	}
	switch {
	case cluster.CodeOf(err) == cluster.Unauthorized: // That code would sign the tab out.
		site.Refuse(w, cluster.Errorf(cluster.Invalid, "Your current password is incorrect."))
	case err != nil:
		site.Refuse(w, err)
	default:
		a.setInstructorPassword(w, r, in.Password, false)
	}
}

// setInstructorPassword also ends the instructor's sessions. Only a generated password is returned.
func (a *API) setInstructorPassword(w http.ResponseWriter, r *http.Request, password string, generate bool) {
	reply := status.NewUser{Name: cluster.User(a.cfg.AdminUsername)}
	if generate {
		password = signin.GeneratePassword()
		reply.Password = password
	}
	if utf8.RuneCountInString(strings.TrimSpace(password)) < MinInstructorPassword {
		site.Refuse(w, cluster.Errorf(cluster.Invalid, "The new password needs at least %d characters.", MinInstructorPassword))
		return
	}
	hash, err := signin.HashPassword(password)
	if err == nil {
		err = a.propose(r, &state.SetInstructor{Hash: hash})
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, reply)
}
