package dashboard

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// username returns the existing username that typed means, ignoring letter case.
func (v *Core) username(typed cluster.User) cluster.User {
	v.Node.Core.Machine.People(func(t *people.Table) { typed = signin.Username(t, "", typed) })
	return typed
}

// namedPeople lists everyone that an action names in User, Users or Scope, once each.
func (v *Core) namedPeople(a status.Action) (named []cluster.User) {
	typed := slices.Clone(a.Users)
	if a.User != "" {
		typed = append(typed, a.User)
	}
	if name, ok := userInScope(a.Scope); ok {
		typed = append(typed, name)
	}
	for _, u := range typed {
		if u = v.username(u); !slices.Contains(named, u) {
			named = append(named, u)
		}
	}
	return named
}

func userInScope(scope string) (cluster.User, bool) {
	name, ok := strings.CutPrefix(scope, string(state.PauseUser("")))
	return cluster.User(name), ok
}

// resolvePeople corrects the letter case of an action's usernames, and moves the people that it names
// into the field that its verb reads. It refuses an action that cannot be limited to them.
func (v *Core) resolvePeople(op api.Operation, a status.Action) (status.Action, error) {
	a.Jobs = slices.Clone(a.Jobs)
	for i := range a.Jobs {
		a.Jobs[i].User = v.username(a.Jobs[i].User)
	}
	if a.Before != nil {
		a.Before = &jobs.ID{User: v.username(a.Before.User), Prompt: a.Before.Prompt}
	}
	named := v.namedPeople(a)
	if len(named) == 0 {
		return a, nil
	}
	if slices.Contains(named, "") {
		return a, cluster.Errorf(cluster.Invalid, "A username can't be empty.")
	}
	a.User, a.Users = named[0], named
	switch {
	case op.Reads("users"):
		return a, nil
	case op.Reads("jobs"):
		if i := slices.IndexFunc(a.Jobs, func(id jobs.ID) bool { return !slices.Contains(named, id.User) }); i >= 0 {
			return a, cluster.Errorf(cluster.Invalid, "Job %s belongs to someone other than the user you specified.", a.Jobs[i])
		}
		if len(a.Jobs) > 0 {
			return a, nil
		}
	case op.Reads("scope"):
		if _, forUser := userInScope(a.Scope); a.Scope != "" && !forUser {
			return a, cluster.Errorf(cluster.Invalid, "Specify either a user or the scope %.80q, not both.", a.Scope)
		} else if !forUser { // A scope can still resume an account that was removed.
			if err := v.known(a.User); err != nil {
				return a, err
			}
		}
		a.Scope = string(state.PauseUser(a.User))
	case !op.Reads("user"):
		return a, cluster.Errorf(cluster.Invalid, "The action %q can't be applied to individual participants. Leave out the username.", a.Verb)
	}
	if len(named) > 1 {
		return a, cluster.Errorf(cluster.Invalid, "The action %.40q applies to one user at a time.", a.Verb)
	}
	return a, nil
}

// checkTargets refuses an action that names a job, GPU or machine, but would ignore it and affect more.
func checkTargets(op api.Operation, a status.Action) error {
	job := len(a.Jobs) > 0 || a.Prompt != ""
	gpu := a.Worker != "" || strings.HasPrefix(a.Scope, "worker/")
	var wider bool
	switch {
	case op.Reads("jobs") || op.Reads("prompt_id") || op.Reads("worker"):
	case op.Reads("node"):
		wider = job || gpu
	case op.Reads("scope") && strings.HasPrefix(a.Scope, "worker/"):
		wider = job || a.Worker != "" && a.Scope != "worker/"+string(a.Worker)
	case a.User != "" && !op.Reads("scope") && a.Verb != status.BoostPerson: // It applies to an account, not to jobs.
	default:
		wider = job || gpu || a.Node != ""
	}
	if wider {
		return cluster.Errorf(cluster.Invalid, "The action %q can't be limited to the job, GPU or machine that you specified. Nothing was changed.", a.Verb)
	}
	return nil
}
