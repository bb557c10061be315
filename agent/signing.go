package agent

import (
	"time"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// newSignIn returns a gateway's accounts, and a server's sign-in service: the gateway asks it who
// comes, and the command line and the dashboard for links. Each is nil on other machines.
func (a *clusterStage) newSignIn() (users *accounts.Accounts, sign *signin.SignIn, err error) {
	c := a.node.Core
	if c == nil {
		return nil, nil, nil
	}
	if a.cfg.Has(cluster.Gateway) {
		if users, err = accounts.New(&a.cfg, c.Propose, c.Machine, a.log); err != nil {
			return nil, nil, err
		}
	}
	sign, err = signin.New(signin.Config{
		Instructor: a.instructor(), InstructorHash: func() string { return c.Machine.Settings().Instructor }, Logger: a.cfg.Logger,
		Pause:     time.Second,
		Opening:   func() bool { return users != nil && users.Prepared() != nil },
		AwaitOpen: a.startup.Wait,
		Key:       c.Signing, Keys: c.Keys, People: c.Machine.People, Propose: c.Propose,
		Person: func(u cluster.User) (p people.Person, ok bool) {
			c.Machine.People(func(t *people.Table) { p, ok = t.Person(u) })
			return p, ok
		},
		MayLook: func(at cluster.User, began int64) (may bool) {
			c.Machine.Classroom(func(t *classroom.Table) { may = t.GoesOn(at, began, cluster.Now().UnixMilli()) })
			return may
		},
	})
	return users, sign, err
}
