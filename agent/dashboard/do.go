package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// Do commits what a button or a command asks for, audited under actor.
func (v *Core) Do(ctx context.Context, actor string, a status.Action) error {
	op, known := v.actions().Find(string(a.Verb))
	if !known {
		return cluster.Errorf(cluster.Invalid, "unknown action %q", a.Verb)
	}
	a, err := v.resolvePeople(op, a)
	if err == nil {
		err = checkTargets(op, a)
	}
	if err == nil {
		_, err = api.Call[struct{}](cluster.ActedBy(ctx, actor), op, a)
	}
	return err
}

func (v *Core) proposer(ctx context.Context) peer.Proposals {
	return v.Node.Core.Propose.As(cluster.Actor(ctx))
}

func (v *Core) commit(ctx context.Context, c cluster.Command) error {
	return cluster.Commit(ctx, v.proposer(ctx), c)
}

func (v *Core) pause(ctx context.Context, in pauseRequest) error {
	scope := cmp.Or(state.Scope(in.Scope), state.PauseAll)
	if _, person := userInScope(in.Scope); !person && scope != state.PauseAll {
		if err := api.Machines.Check(ctx); err != nil {
			return err
		}
	}
	if err := cluster.CheckLength("reason", in.Why, state.MaxPauseReason); err != nil {
		return err
	}
	return v.commit(ctx, &state.SetPause{Scope: scope, Undo: in.Verb == status.ResumeQueue, Why: in.Why})
}

func (v *Core) setOrder(ctx context.Context, in modeRequest) error {
	mode, err := policy.ParseMode(in.Mode)
	if err != nil {
		return err
	}
	return v.commit(ctx, &state.SetMode{Mode: string(mode)})
}

func (v *Core) setClass(ctx context.Context, in classRequest) error {
	mode, err := policy.ParseClassMode(in.Mode)
	switch {
	case err != nil:
		return err
	case mode == policy.Sprint && in.Jobs <= 0:
		return cluster.Errorf(cluster.Invalid, "Specify the number of jobs per person for Job limit mode, such as 3.")
	case mode == policy.WindDown && in.Until <= v.Now().UnixMilli():
		return cluster.Errorf(cluster.Invalid, "Specify a future end time for Wind down mode, such as 17:30.")
	}
	return v.commit(ctx, &state.SetClass{Mode: string(mode), N: in.Jobs, Until: in.Until})
}

func (v *Core) setLooks(ctx context.Context, in modeRequest) error {
	if in.Mode != "told" && in.Mode != "ask" {
		return cluster.Errorf(cluster.Invalid, "Use \"told\" if the class knows you may view their workspaces, or \"ask\" to ask each person first.")
	}
	return v.commit(ctx, &classroom.SetLooks{Undo: in.Mode == "ask"})
}

func (v *Core) retry(ctx context.Context, id jobs.ID) error {
	_, err := v.Retry(ctx, id)
	return err
}

func (v *Core) drain(ctx context.Context, in drainRequest) error {
	n, err := v.node(in.Node)
	if err != nil {
		return err
	}
	undo := in.Verb == status.UndrainNode
	if err := v.commit(ctx, &state.DrainNode{ID: n.ID, Undo: undo}); err != nil || !undo && in.Within <= 0 {
		return err
	}
	return v.drainWithin(ctx, n, in)
}

// Pass makes a sign-in link or a token with its usual life.
func (v *Core) Pass(ctx context.Context, actor string, u cluster.User, kind status.PassKind) (status.Pass, error) {
	return v.Give(cluster.ActedBy(ctx, actor), v.username(u), kind)
}

// signOut ends all that stands for somebody's password: sessions, links, tokens.
func (v *Core) signOut(ctx context.Context, in userRequest) error {
	if err := v.known(in.User); err != nil {
		return err
	}
	return v.commit(ctx, &people.EndPass{Name: in.User, All: true})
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
func (v *Core) say(ctx context.Context, a sayRequest) error {
	if err := v.known(a.Users...); err != nil {
		return err
	}
	text := strings.TrimSpace(cluster.Visible(a.Text))
	if err := cluster.CheckLength("message", text, classroom.MaxText); err != nil {
		return err
	}
	return v.commit(ctx, &classroom.Say{Text: text, To: a.Users})
}

func (v *Core) cancel(ctx context.Context, in cancelRequest) error {
	if len(in.Jobs) > 0 {
		if err := v.cancelAll(ctx, in.Jobs); err != nil || !in.Followers {
			return err
		}
		return v.withdrawFollowers(ctx)
	}
	id := in.ID
	var j jobs.Job
	var ok bool
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) { j, ok = t.Job(id) })
	switch {
	case !ok:
		return cluster.Errorf(cluster.NotFound, "there is no job %s", id)
	case j.State.Ended():
		return cluster.Errorf(cluster.Conflict, "job %s has already finished (%s)", id, j.State)
	}
	return v.commit(ctx, &jobs.Cancel{IDs: []jobs.ID{id}, Reason: jobs.Because(jobs.WhyCancelled, cluster.Actor(ctx))})
}

// withdrawFollowers removes every full render that would enter the queue after an earlier shot.
func (v *Core) withdrawFollowers(ctx context.Context) error {
	var ids []jobs.ID
	v.Node.Core.Machine.Dailies(func(t *dailies.Table, _ *jobs.Table) { ids = t.Followers() })
	for _, id := range ids {
		if err := v.commit(ctx, &dailies.Withdraw{ID: id}); err != nil && cluster.CodeOf(err) != cluster.NotFound {
			return err
		}
	}
	return nil
}

// cancelAll cancels those that have not ended, with one entry.
func (v *Core) cancelAll(ctx context.Context, ids []jobs.ID) error {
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
	return v.commit(ctx, &jobs.Cancel{IDs: open, Reason: jobs.Because(jobs.WhyCancelled, cluster.Actor(ctx))})
}

// move puts waiting jobs before another one, in the order in which the page shows them, or
// back to their own places.
func (v *Core) move(ctx context.Context, a moveRequest) (err error) {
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
	return moved(v.proposer(ctx).Propose(ctx, m))
}

// prioritise starts or ends a participant's priority. A job that was placed behind another would
// keep waiting for it, so it gets its own position back.
func (v *Core) prioritise(ctx context.Context, in boostRequest) error {
	if err := v.commit(ctx, &state.SetBoost{User: in.User, Until: in.Until}); err != nil || in.Until <= v.Now().UnixMilli() {
		return err
	}
	var placed []jobs.ID
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(in.User) {
			if j.State.Waiting() && j.Behind != (jobs.ID{}) {
				placed = append(placed, j.ID)
			}
		}
	})
	if len(placed) == 0 {
		return nil
	}
	return v.move(ctx, moveRequest{Verb: status.UnmoveJobs, Jobs: placed})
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
// only come back.
func (v *Core) forget(ctx context.Context, in forgetRequest) error {
	n, err := v.node(in.Node)
	if err != nil {
		return err
	}
	if n.ID == v.Node.Self.ID || v.Node.Gossip.Load() != nil && !v.Node.Gone(n.ID) && v.heard(n.ID) {
		return cluster.Errorf(cluster.Conflict, "machine %s is still online: %s", n.Name, cure.LeaveThere.Say())
	}
	if err := v.Node.CheckOnlyCopies(ctx, n, in.AbandonFiles); err != nil {
		return err
	}
	if err := v.commit(ctx, &state.LeaveNode{ID: n.ID}); err != nil {
		return err
	}
	v.Node.Core.ForgetWorkers(ctx, v.proposer(ctx), node.WorkersOf(n.ID))
	v.Node.Reports.Forget(n.ID)
	v.Node.ForgetOnNetwork(n.ID)
	return nil
}

// heard reports whether a node has reported a moment ago.
func (v *Core) heard(id cluster.NodeID) bool {
	return slices.ContainsFunc(v.Node.Reports.List(), func(h reports.Heard) bool { return h.Member.ID == id && v.Now().Sub(h.At) < reports.Fresh })
}
