package operator

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// Inviter returns the setup script for a machine that is about to be rented. With checkOnly it
// creates no auth key.
type Inviter func(ctx context.Context, hostname, nfs string, flags map[string]string, checkOnly bool) (string, error)

// SetInviter replaces Services.Invite.
func (o *Operator) SetInviter(invite Inviter) { o.inviter.Store(&invite) }

// Viewer returns the workshop's status.
type Viewer interface{ View() status.View }

// workloads describes the class to the capacity controller.
type workloads struct {
	viewer Viewer
	world  *world.World
	models func(context.Context, status.ModelAction) (status.Models, error)
}

// Workload implements capacity.WorkloadSource.
func (w *workloads) Workload(ctx context.Context) (recommend.Workload, error) {
	if w.viewer == nil {
		return recommend.Workload{}, nil
	}
	all, err := w.models(ctx, status.ModelAction{Verb: "show"})
	if err != nil {
		return recommend.Workload{}, err
	}
	return recommend.NewWorkload(w.viewer.View(), all.Models, w.world.Operations()), nil
}

func (o *Operator) newCapacity(cfg *config.Config, w *world.World, class *workloads) *capacity.Controller {
	n, wakeLimit := o.node, 0
	if cfg.Wake != "" {
		wakeLimit = cfg.WakeReplicas
	}
	return &capacity.Controller{
		World:     w,
		Host:      capacityHost{o},
		WakeLimit: wakeLimit,
		Workshop:  n,
		Workloads: class,
		Verda:     &verda.Client{URL: cmp.Or(cfg.VerdaURL, verda.API), ID: string(cfg.VerdaID), Secret: string(cfg.VerdaSecret)},
		Release:   func(ctx context.Context, id cluster.NodeID) error { return gpus.Release(ctx, n.Client, id) },
	}
}

// capacityHost implements capacity.Host.
type capacityHost struct{ *Operator }

func (h capacityHost) SettingUp(name string) bool { return h.setup.GetsOn(name) }

func (h capacityHost) TailnetProblem() error {
	if network, ok := h.node.Network.(tailnet.Reconnector); ok {
		return network.ConnectionProblem()
	}
	return nil
}

func (h capacityHost) Runnable() []jobs.ID {
	if h.node.Core.Scheduler == nil {
		return nil
	}
	renting := h.capacity.Operations().Renting
	return rehearsal.WithoutStranded(h.capacity.World, h.node.Core.Scheduler.Runnable(), func(machine string) bool { return capacity.IsBeingDeleted(renting, machine) })
}

func (h capacityHost) Forecast() *policy.Forecast {
	if h.node.Core.Scheduler == nil {
		return nil
	}
	return h.node.Core.Scheduler.Forecast()
}

func (h capacityHost) Invite(ctx context.Context, in capacity.Invitation) (string, error) {
	invite := *h.inviter.Load()
	if invite == nil {
		return "", cluster.Errorf(cluster.Unavailable, "The server is still starting. Try again in a moment.")
	}
	return invite(ctx, in.Hostname, in.NFS, in.Flags, in.CheckOnly)
}

// Wanted is how many machines --wake should ask for; 0 unless this node leads and is not held.
func (o *Operator) Wanted() int {
	wanted := 0
	if o.node.Core != nil && o.node.Core.Raft.Leads() && !o.node.Core.Raft.IsHeld() {
		wanted = o.capacity.Wake()
	}
	if wanted == 0 {
		o.failures.record(taskWake, nil)
	}
	return wanted
}

// Woke records the outcome of a --wake command or request, for the dashboard.
func (o *Operator) Woke(err error) { o.failures.record(taskWake, err) }

// Explain adds to a core node's forecast which jobs are blocked, and which start no machine.
func (o *Operator) Explain(f *policy.Forecast) *policy.Forecast { return o.capacity.Explain(f) }

// Readiness returns a core node's warnings about renting for upcoming classes.
func (o *Operator) Readiness() []status.Problem { return o.capacity.Readiness() }

// EstimateCourse asks the leader for the classes' expected cost and wait. It is nil if no machines are rented for them.
func EstimateCourse(ctx context.Context, n *node.Node) (*status.CourseEstimate, error) {
	plan, err := (&Operator{node: n}).Do(ctx, status.Order{})
	return plan.Costs.Course, err
}

// CauseDryRun starts the cause of every problem that DryRun can return.
const CauseDryRun = "dry run"

// IsFromDryRun reports whether a problem is one that DryRun can return.
func IsFromDryRun(p status.Problem) bool {
	if p.Code == "" { // from an older leader
		return strings.HasPrefix(p.Cause, CauseDryRun)
	}
	return condition.Lookup(p.Code).Check == condition.CheckRenting
}

// DryRun has the leader prepare an order for each chosen GPU type, and send none. The summary is ""
// unless the workshop rents machines.
func DryRun(ctx context.Context, n *node.Node) (summary string, problems []status.Problem, err error) {
	plan, err := (&Operator{node: n}).Do(ctx, status.Order{Verb: capacity.VerbDryRun}) // Do only forwards to the leader
	problems = slices.DeleteFunc(plan.Renting.Problems, func(p status.Problem) bool { return !IsFromDryRun(p) })
	return plan.Words, problems, err
}
