package agent

import (
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// newSignIn is the sign-in of a node that holds the table: the gateway asks it who
// comes, and the command line and the dashboard for links.
func (a *Agent) newSignIn() (*signin.SignIn, error) {
	c := a.node.Core
	return signin.New(signin.Config{
		Person: a.admin.Person, Instructor: cluster.User(a.cfg.AdminUsername), InstructorHash: func() string { return c.Machine.Settings().Instructor }, Logger: a.cfg.Logger,
		Pause:     time.Second,
		Opening:   func() bool { return a.accounts != nil && a.accounts.Prepared() != nil },
		AwaitOpen: a.startup.Wait,
		Key:       c.Signing, Keys: c.Keys, People: c.Machine.People, Propose: c.Propose,
		MayLook: func(at cluster.User, began int64) (may bool) {
			c.Machine.Classroom(func(t *classroom.Table) { may = t.GoesOn(at, began, time.Now().UnixMilli()) })
			return may
		},
	})
}
