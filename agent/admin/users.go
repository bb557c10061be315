package admin

import (
	"cmp"
	"net/http"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/passphrase"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// addUser creates one account without a sign-in card. The dashboard uses POST /api/people instead.
func (a *API) addUser(w http.ResponseWriter, r *http.Request) {
	var u status.NewUser
	err := site.Decode(w, r, &u)
	if err == nil {
		u.Name = a.Username(u.Name) // so that a name that differs only in case counts as taken
		err = config.CheckName(u.Name, cluster.User(a.cfg.AdminUsername))
	}
	if c := a.node.Core; err == nil && c != nil {
		err = roster.CheckCourse(c.Machine)
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	a.putUser(w, r, &people.Put{Name: u.Name, IfAbsent: true}, u.Password)
}

// password changes an existing account's password.
func (a *API) password(w http.ResponseWriter, r *http.Request) {
	var u status.NewUser
	if err := site.Decode(w, r, &u); err != nil {
		site.Refuse(w, err)
		return
	}
	if r.PathValue("name") == a.cfg.AdminUsername {
		a.setInstructorPassword(w, r, u.Password, u.Password == "")
		return
	}
	a.putUser(w, r, &people.Put{Name: cluster.User(r.PathValue("name")), IfPresent: true}, u.Password)
}

// putUser commits put with the password's hash. An empty password is generated, and only then returned.
func (a *API) putUser(w http.ResponseWriter, r *http.Request, put *people.Put, password string) {
	generated := ""
	if password == "" {
		generated = passphrase.New()
	}
	hash, err := signin.HashPassword(cmp.Or(password, generated))
	if err == nil {
		put.Hash = hash
		err = a.propose(r, put)
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, status.NewUser{Name: put.Name, Password: generated})
}

// disableUser blocks an account, or unblocks it if the body has "undo": true.
func (a *API) disableUser(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Undo bool `json:"undo"`
	}
	err := site.Decode(w, r, &body)
	if err == nil {
		err = a.propose(r, &people.Disable{Name: cluster.User(r.PathValue("name")), Undo: body.Undo})
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, struct{}{})
}
