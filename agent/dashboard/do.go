package dashboard

import (
	"context"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// Do commits what a button or a command asks for, audited under actor.
func (v *Core) Do(ctx context.Context, actor string, a status.Action) error {
	a, err := v.resolvePeople(a)
	if err != nil {
		return err
	}
	p := v.Node.Core.Propose.As(actor)
	switch a.Verb {
	case status.CancelJob:
		if len(a.Jobs) > 0 {
			return v.cancelAll(ctx, p, a.Jobs, actor)
		}
		return v.cancel(ctx, p, jobs.ID{User: a.User, Prompt: a.Prompt}, actor)
	case status.RetryJob:
		_, err := v.Retry(cluster.ActedBy(ctx, actor), jobs.ID{User: a.User, Prompt: a.Prompt})
		return err
	case status.FrontJobs:
		return moved(p.Propose(ctx, &jobs.Front{IDs: a.Jobs}))
	case status.NowJobs:
		return moved(p.Propose(ctx, &jobs.Now{IDs: a.Jobs}))
	case status.MoveJobs, status.UnmoveJobs:
		return v.move(ctx, p, a)
	case status.SayText:
		return v.say(ctx, p, a)
	case status.UnsayText:
		return cluster.Commit(ctx, p, &classroom.Say{Undo: a.Until})
	case status.LowerHand:
		return cluster.Commit(ctx, p, &classroom.RaiseHand{User: a.User, Undo: true})
	case status.RecallHandout:
		return cluster.Commit(ctx, p, &classroom.Recall{Number: a.N})
	case status.SetLesson:
		return cluster.Commit(ctx, p, &classroom.SetLesson{Name: cluster.Visible(a.Text), Undo: a.Text == ""})
	case status.PlanDailies:
		return v.planNight(ctx, p, a.Night)
	case status.SetLooks:
		if a.Mode != "told" && a.Mode != "ask" {
			return cluster.Errorf(cluster.Invalid, "Use \"told\" if the class knows you may view their workspaces, or \"ask\" to ask each person first.")
		}
		return cluster.Commit(ctx, p, &classroom.SetLooks{Undo: a.Mode == "ask"})
	case status.SetClass:
		mode, err := policy.ParseClassMode(a.Mode)
		switch {
		case err != nil:
			return err
		case mode == policy.Sprint && a.N <= 0:
			return cluster.Errorf(cluster.Invalid, "Specify the number of jobs per person for Job limit mode, such as 3.")
		case mode == policy.WindDown && a.Until <= v.Now().UnixMilli():
			return cluster.Errorf(cluster.Invalid, "Specify a future end time for Wind down mode, such as 17:30.")
		}
		return cluster.Commit(ctx, p, &state.SetClass{Mode: string(mode), N: a.N, Until: a.Until})
	case status.SetQuota:
		return cluster.Commit(ctx, p, &state.SetQuota{Quota: state.Quota{User: a.User, Queued: a.Queued, Running: a.N, Minutes: a.Minutes}})
	case status.SetDisk:
		return cluster.Commit(ctx, p, &state.SetDisk{User: a.User, Bytes: a.Bytes})
	case status.BoostPerson:
		return cluster.Commit(ctx, p, &state.SetBoost{User: a.User, Until: a.Until})
	case status.DisablePerson, status.EnablePerson:
		return cluster.Commit(ctx, p, &people.Disable{Name: a.User, Undo: a.Verb == status.EnablePerson})
	case status.SignOutPerson:
		return v.signOut(ctx, p, a.User)
	case status.PauseQueue, status.ResumeQueue:
		scope := state.Scope(a.Scope)
		if scope == "" {
			scope = state.PauseAll
		}
		return cluster.Commit(ctx, p, &state.SetPause{Scope: scope, Undo: a.Verb == status.ResumeQueue, Why: a.Why})
	case status.SetMode:
		mode, err := policy.ParseMode(a.Mode)
		if err != nil {
			return err
		}
		return cluster.Commit(ctx, p, &state.SetMode{Mode: string(mode)})
	case status.RestartWorker, status.StopWorker, status.StartWorker, status.FreeWorker, status.ReleaseWorker:
		return v.commandWorker(ctx, p, actor, a)
	case status.PaidWorker, status.GPUWorker:
		return v.setPaidOnly(ctx, p, a.Worker, a.Verb == status.GPUWorker)
	case status.AllowPack:
		return v.allowPack(ctx, actor, a)
	case status.ForbidPack:
		return cluster.Commit(ctx, p, &models.SetPack{Name: a.Pack})
	case status.DrainNode, status.UndrainNode, status.ForgetNode:
		n, err := v.node(a.Node)
		if err != nil {
			return err
		}
		if a.Verb == status.ForgetNode {
			return v.forget(ctx, p, n, a.N)
		}
		if err := cluster.Commit(ctx, p, &state.DrainNode{ID: n.ID, Undo: a.Verb == status.UndrainNode}); err != nil || a.Verb == status.DrainNode && a.Within <= 0 {
			return err
		}
		return v.drainWithin(ctx, n, actor, a)
	}
	return cluster.Errorf(cluster.Invalid, "unknown action %q", a.Verb)
}

// Pass makes a sign-in link or a token with its usual life.
func (v *Core) Pass(ctx context.Context, actor string, u cluster.User, kind status.PassKind) (status.Pass, error) {
	return v.Give(cluster.ActedBy(ctx, actor), v.username(u), kind)
}

// signOut ends all that stands for somebody's password: sessions, links, tokens.
func (v *Core) signOut(ctx context.Context, p cluster.Proposer, u cluster.User) error {
	if err := v.known(u); err != nil {
		return err
	}
	return cluster.Commit(ctx, p, &people.EndPass{Name: u, All: true})
}

// known refuses names that nobody has.
func (v *Core) known(all ...cluster.User) (err error) {
	v.Node.Core.Machine.People(func(t *people.Table) {
		for _, u := range all {
			if _, ok := t.Person(u); !ok {
				err = cluster.Errorf(cluster.NotFound, "there is no user %q: %s", u, cure.SeeUsers.Say())
			}
		}
	})
	return err
}

// say says a sentence to people.
func (v *Core) say(ctx context.Context, p cluster.Proposer, a status.Action) error {
	if err := v.known(a.Users...); err != nil {
		return err
	}
	return cluster.Commit(ctx, p, &classroom.Say{Text: cluster.Visible(a.Text), To: a.Users})
}

func (v *Core) cancel(ctx context.Context, p cluster.Proposer, id jobs.ID, actor string) error {
	var j jobs.Job
	var ok bool
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) { j, ok = t.Job(id) })
	switch {
	case !ok:
		return cluster.Errorf(cluster.NotFound, "there is no job %s", id)
	case j.State.Ended():
		return cluster.Errorf(cluster.Conflict, "job %s has already finished (%s)", id, j.State)
	}
	return cluster.Commit(ctx, p, &jobs.Cancel{IDs: []jobs.ID{id}, Reason: jobs.Because(jobs.WhyCancelled, actor)})
}

// cancelAll cancels those that have not ended, with one entry.
func (v *Core) cancelAll(ctx context.Context, p cluster.Proposer, ids []jobs.ID, actor string) error {
	var open []jobs.ID
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) {
		for _, id := range ids {
			if j, ok := t.Job(id); ok && !j.State.Ended() {
				open = append(open, id)
			}
		}
	})
	if len(open) == 0 {
		return cluster.Errorf(cluster.Conflict, "These jobs have already finished.")
	}
	return cluster.Commit(ctx, p, &jobs.Cancel{IDs: open, Reason: jobs.Because(jobs.WhyCancelled, actor)})
}

// move puts waiting jobs before another one, in the order in which the page shows them, or
// back to their own places.
func (v *Core) move(ctx context.Context, p peer.Proposals, a status.Action) (err error) {
	var m *jobs.Move
	forecast := v.Node.Forecast()
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) {
		if a.Verb == status.UnmoveJobs {
			m = forecast.Back(t, a.Jobs)
		} else {
			m, err = forecast.Move(t, a.Jobs, a.Before)
		}
	})
	if err != nil {
		return err
	}
	return moved(p.Propose(ctx, m))
}

// moved reads an answer; that nothing was moved is a refusal.
func moved(out cluster.Outcome, err error) error {
	if err != nil {
		return err
	}
	var moved jobs.Touched
	if err := out.Decode(&moved); err != nil {
		return fmt.Errorf("could not read the list of moved jobs: %w", err)
	}
	if len(moved.IDs) == 0 {
		return cluster.Errorf(cluster.Conflict, "these jobs are no longer waiting, so they cannot be moved")
	}
	return nil
}

// node finds a node that is still in the workshop.
func (v *Core) node(word string) (state.Node, error) {
	here := slices.DeleteFunc(v.Node.Core.Machine.Nodes(), func(n state.Node) bool { return n.Left > 0 })
	return reports.FindNode(here, word, func(n state.Node) (string, cluster.NodeID) { return n.Name, n.ID })
}

// forget takes a node out of the workshop for good. One that is alive would
// only come back. abandoned is how many files may be lost with it.
func (v *Core) forget(ctx context.Context, p cluster.Proposer, n state.Node, abandoned int64) error {
	if n.ID == v.Node.Self.ID || v.Node.Gossip.Load() != nil && !v.Node.Gone(n.ID) && v.heard(n.ID) {
		return cluster.Errorf(cluster.Conflict, "machine %s is still online: %s", n.Name, cure.LeaveThere.Say())
	}
	if err := v.Node.CheckOnlyCopies(ctx, n, abandoned); err != nil {
		return err
	}
	if err := cluster.Commit(ctx, p, &state.LeaveNode{ID: n.ID}); err != nil {
		return err
	}
	v.Node.Core.ForgetWorkers(ctx, p, node.WorkersOf(n.ID))
	v.Node.Reports.Forget(n.ID)
	v.Node.ForgetOnNetwork(n.ID)
	return nil
}

// heard reports whether a node has reported a moment ago.
func (v *Core) heard(id cluster.NodeID) bool {
	return slices.ContainsFunc(v.Node.Reports.List(), func(h reports.Heard) bool { return h.Member.ID == id && v.Now().Sub(h.At) < reports.Fresh })
}
