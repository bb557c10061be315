package admin

import (
	"cmp"
	"context"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/passphrase"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// addUser creates one account without a sign-in card. The dashboard uses POST /api/people instead.
func (a *API) addUser(ctx context.Context, u status.NewUser) (status.NewUser, error) {
	u.Name = a.Username(u.Name) // so that a name that differs only in case counts as taken
	err := config.CheckName(u.Name, cluster.User(a.cfg.AdminUsername))
	if c := a.node.Core; err == nil && c != nil {
		err = roster.CheckCourse(c.Machine)
	}
	if err != nil {
		return status.NewUser{}, err
	}
	return a.putUser(ctx, &people.Put{Name: u.Name, IfAbsent: true}, u.Password)
}

type userPath struct {
	User cluster.User `path:"name" json:"-"`
}

type passwordRequest struct {
	userPath
	status.NewUser
}

// password changes an existing account's password.
func (a *API) password(ctx context.Context, in passwordRequest) (status.NewUser, error) {
	if in.User == cluster.User(a.cfg.AdminUsername) {
		return a.setInstructorPassword(ctx, in.Password, in.Password == "")
	}
	return a.putUser(ctx, &people.Put{Name: in.User, IfPresent: true}, in.Password)
}

// putUser commits put with the password's hash. An empty password is generated, and only then returned.
func (a *API) putUser(ctx context.Context, put *people.Put, password string) (_ status.NewUser, err error) {
	generated := ""
	if password == "" {
		generated = passphrase.New()
	}
	if put.Hash, err = signin.HashPassword(cmp.Or(password, generated)); err == nil {
		err = a.propose(ctx, put)
	}
	return status.NewUser{Name: put.Name, Password: generated}, err
}

type disableRequest struct {
	userPath
	Undo bool `json:"undo"` // unblocks the account
}

func (a *API) disableUser(ctx context.Context, in disableRequest) error {
	if in.Undo {
		return a.do(ctx, status.Action{Verb: status.EnablePerson, User: in.User})
	}
	return a.do(ctx, status.Action{Verb: status.DisablePerson, User: in.User})
}
