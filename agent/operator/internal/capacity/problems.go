package capacity

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	// tolerance is how long a call that is being retried may fail before it is reported.
	tolerance = 2 * minute
	// stockNotice is how long before a class its stock is checked.
	stockNotice = 3 * hour
)

// Concerns lists what could cost money or leave the class without GPUs.
func (c *Controller) Concerns() []status.Problem {
	o, s := observe(c.World), c.snapshot()
	o.addSnapshot(s)
	return slices.Concat(c.problems(o, s, c.Money.Outlook()), c.wakeProblems(o, s), o.deadlineProblems(c.TimeZone()))
}

func (c *Controller) problems(o *observation, s *snapshot, outlook spending.Outlook) []status.Problem {
	if !c.connected() {
		if !o.usesVerda() {
			return nil
		}
		return []status.Problem{condition.VerdaDisconnected.New(condition.Args{
			Detail: "Verda isn't connected, so the workshop can't rent machines or delete the ones you're paying for",
		})}
	}
	funds := fundsProblems(outlook, s.refusal(), o.table.Timetable, c.TimeZone())
	return slices.Concat(pauseProblems(o, s, c.TimeZone()), callProblems(o, s), machineProblems(o, s), c.strangers(o, &s.account, outlook), funds, accountProblems(o, &s.account),
		stockProblems(o, &s.account), priceProblems(o, &s.account), c.dryRunProblems(o.Renting, &s.account), unknownValues(&s.account),
		attachmentProblems(&s.account), memoryProblems(o, &s.account))
}

// usesVerda reports whether the workshop rents, or has something left to delete.
func (o *observation) usesVerda() bool {
	renting := o.table.Renting
	return renting.Settings.On || renting.Scaled != "" || slices.ContainsFunc(renting.Machines, func(r operations.Rented) bool { return r.Stage != operations.StageDeleted })
}

// unknownValues reports what Verda bills for in a way that this version can't interpret.
func unknownValues(a *account) (out []status.Problem) {
	add := func(name, format string, args ...any) {
		out = append(out, condition.VerdaUnrecognised.New(condition.Args{
			Name: strings.ToLower(name), Label: name,
			Detail: fmt.Sprintf(format, args...),
		}))
	}
	const unknownState = "Verda reports the unrecognised state %.40q for %s, so it is assumed to exist and to be billed"
	for _, in := range a.instances {
		switch {
		case !in.KnownStatus():
			add(in.Hostname, unknownState, in.Status, "the instance "+in.Hostname)
		case in.Billed() && a.types != nil && a.price(in.Instance).Hour <= 0:
			add(in.Hostname, "Verda gives no price in %s for the instance %s, of type %.40q, so your costs may be higher than shown", a.currency, in.Hostname, in.Type)
		}
	}
	if i := slices.IndexFunc(a.containers.replicas, func(r verda.Replica) bool { return !r.KnownStatus() }); i >= 0 {
		add(a.containers.name, unknownState, a.containers.replicas[i].Status, "a replica of "+a.containers.name)
	}
	return out
}

// callProblems reports the calls to Verda that are failing.
func callProblems(o *observation, s *snapshot) (out []status.Problem) {
	for _, task := range readTasks() {
		if task == readContainerTypes && !o.Renting.Containers {
			continue
		}
		if a := s.attempts[task]; a.err != nil && (o.Now-a.failingSince >= tolerance || errors.Is(a.err, verda.ErrUnauthorized)) {
			kind, args := condition.VerdaUnreadable, condition.Args{Since: a.failingSince, Detail: fmt.Sprintf("cannot %s from Verda: %v", task, a.err)}
			if errors.Is(a.err, verda.ErrUnauthorized) && o.usesVerda() {
				kind, args.Name = condition.VerdaRejected, verdaConnection
			}
			out = append(out, kind.New(args))
			break
		}
	}
	out = append(out, orderProblems(o, s)...)
	scaling := s.attempts[taskScale]
	for _, name := range s.account.deploymentNames() {
		if scaling.err == nil {
			scaling = s.attempts[scaleTask(name)]
		}
	}
	if a := scaling; a.err != nil && s.refusal().Limit == "" {
		out = append(out, condition.ContainersNotScaled.New(condition.Args{
			Since:  a.failingSince,
			Detail: "the number of container replicas couldn't be changed: " + a.err.Error(),
		}))
	}
	if a := s.attempts[taskSweep]; a.err != nil && o.Now-a.failingSince >= tolerance {
		out = append(out, condition.VerdaLeftovers.New(condition.Args{
			Since:  a.failingSince,
			Detail: "a deleted machine's OS volume or startup script couldn't be removed: " + a.err.Error(),
		}))
	}
	return out
}

// strangers reports GPU instances that are billed but are not part of the workshop.
func (c *Controller) strangers(o *observation, a *account, outlook spending.Outlook) (out []status.Problem) {
	for _, in := range a.instances {
		if !in.Billed() || !a.hasGPU(in.Instance) {
			continue
		}
		ours := slices.ContainsFunc(o.table.Renting.Machines, func(r operations.Rented) bool { return r.Instance == in.ID || r.Name == in.Tags[tagKey] })
		if ours {
			continue
		}
		if c.isUnrecorded(o.table.Renting, in) {
			out = append(out, condition.InstanceRecognised.New(condition.Args{
				Name: in.Hostname, Label: in.Hostname,
				Detail: fmt.Sprintf("this workshop rented %s after its restored data was saved. The machine is being billed, and won't be deleted until you choose Manage again on the dashboard", in.Hostname),
			}))
			continue
		}
		if in.Tags[tagKey] != "" {
			out = append(out, condition.InstanceUnrecorded.New(condition.Args{
				Name: strings.ToLower(in.Hostname), Label: in.Hostname,
				Detail: fmt.Sprintf("the instance %s was rented by ComfyuME and is being billed, but this workshop has no record of it and won't delete it. It either belongs to another workshop or was rented by an earlier release after the backup you restored", in.Hostname),
			}))
			continue
		}
		nodes := slices.DeleteFunc(c.Nodes(), func(n state.Node) bool { return !IsHost(n.Name, in.Hostname) })
		starting := len(nodes) == 0 && o.Now-in.Created.UnixMilli() < health.JoinLimit
		if starting || slices.ContainsFunc(nodes, func(n state.Node) bool { return n.Left == 0 }) {
			continue
		}
		price := a.price(in.Instance)
		out = append(out, condition.InstanceUnused.New(condition.Args{
			Name: strings.ToLower(in.Hostname), Label: in.Hostname,
			Detail: fmt.Sprintf("Verda is billing %s per hour for the instance %s, which isn't part of the workshop", status.MoneyAt(price.Hour, price.Currency, c.Operations().Ledger.Display), in.Hostname),
		}))
	}
	for i := range out {
		out[i] = WithSentences(out[i], outlook.DescribeOwnEmpty(c.TimeZone()))
	}
	return out
}

// accountProblems reports settings that Verda's state defeats.
func accountProblems(o *observation, a *account) (out []status.Problem) {
	if rentsMachines(o.Renting) && a.volumeDeleted(o.Renting) {
		out = append(out, condition.VolumeDeleted.New(condition.Args{Label: a.deletedVolume.Name}))
	}
	if _, planned := upcomingClass(o.table.Timetable, o.Now, math.MaxInt64); rentsMachines(o.Renting) && o.Renting.Spot && (planned || o.InClass) {
		if why := a.choice(o.table.Renting).NoFallback(); why != "" {
			out = append(out, condition.NoOnDemandFallback.New(condition.Args{Detail: why}))
		}
	}
	if delay := a.containers.scaling.DownDelay; o.Renting.On && delay.Milliseconds() > 5*minute {
		out = append(out, condition.ContainersLinger.New(condition.Args{
			Detail: fmt.Sprintf("the deployment %s keeps idle replicas running for %s, and you're billed for that time", a.containers.name, delay),
		}))
	}
	return out
}
