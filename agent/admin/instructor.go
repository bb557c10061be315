package admin

import (
	"context"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// MinInstructorPassword is the length of the shortest new password, in characters.
const MinInstructorPassword = 12

type passwordChange struct {
	Current  string `json:"current"`
	Password string `json:"password"`
}

// changeInstructorPassword asks for the current password, so that an unattended tab isn't enough to lock the instructor out.
func (a *API) changeInstructorPassword(ctx context.Context, in passwordChange) (status.NewUser, error) {
	_, err := a.core()
	if err == nil { // All dashboards share one rate limit.
		_, err = a.Sign.Password(ctx, cluster.User(a.cfg.AdminUsername), in.Current, "dashboard")
	}
	if cluster.CodeOf(err) == cluster.Unauthorized { // That code would sign the tab out.
		err = cluster.Errorf(cluster.Invalid, "Your current password is incorrect.")
	}
	if err != nil {
		return status.NewUser{}, err
	}
	return a.setInstructorPassword(ctx, in.Password, false)
}

// setInstructorPassword also ends the instructor's sessions, and My ComfyUI's sessions, links and API tokens.
// Only a generated password is returned.
func (a *API) setInstructorPassword(ctx context.Context, password string, generate bool) (status.NewUser, error) {
	reply := status.NewUser{Name: cluster.User(a.cfg.AdminUsername)}
	if generate {
		password = signin.GeneratePassword()
		reply.Password = password
	}
	if utf8.RuneCountInString(strings.TrimSpace(password)) < MinInstructorPassword {
		return reply, cluster.Errorf(cluster.Invalid, "The new password needs at least %d characters.", MinInstructorPassword)
	}
	hash, err := signin.HashPassword(password)
	if err != nil {
		return reply, err
	}
	c, err := a.core()
	if err != nil {
		return reply, err
	}
	_, err = c.Propose.As(cluster.Actor(ctx)).Propose(ctx, &people.EndPass{Name: config.OwnName(reply.Name), All: true}, &state.SetInstructor{Hash: hash})
	return reply, err
}
