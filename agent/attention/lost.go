package attention

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// recentLoss is how long a machine that is gone explains why jobs are waiting.
const recentLoss = time.Hour

// notResponding describes a machine that doesn't respond. A GPU-only machine is named by its GPUs.
func notResponding(m status.Machine, seen status.View) status.Problem {
	roles := []cluster.Role{cluster.GPU}
	if n := nodeOf(m, seen); n.Roles != nil {
		roles = n.Roles
	}
	a := condition.Args{Node: m.Name, Since: m.Since, Detail: fmt.Sprintf("machine %s (%s) is not responding", m.Name, config.JoinRoles(roles))}
	if !slices.Contains(roles, cluster.GPU) {
		return condition.ServerOffline.New(a)
	}
	var names []string
	for _, w := range seen.Workers {
		if w.Node == m.Name && len(roles) == 1 {
			names = append(names, w.Name)
		}
	}
	a.Label = english.WordSeries(names, "and")
	switch r := m.Rental; {
	case r != nil && r.ReplacedBy != "":
		a.Value = r.ReplacedBy
		return condition.RentalReplaced.New(a)
	case isReplaceable(m):
		a.Name = r.Name
		return condition.RentalNotResponding.New(a)
	}
	return condition.GPUMachineOffline.New(a)
}

// nodeOf returns the zero value for a machine that isn't a member of the workshop.
func nodeOf(m status.Machine, seen status.View) status.Node {
	if i := slices.IndexFunc(seen.Nodes, func(n status.Node) bool { return n.ID == m.Node && n.Name == m.Name }); i >= 0 {
		return seen.Nodes[i]
	}
	return status.Node{}
}

func isReplaceable(m status.Machine) bool { return m.Rental != nil && m.Rental.Replaceable }

func isBrokenRental(m status.Machine) bool {
	return m.Rental != nil && m.State == status.MachineNotWorking
}

func isOnItsWay(m status.Machine) bool {
	return m.State == status.MachineOrdered || m.State == status.MachineSettingUp || m.State == status.MachineStarting
}

// jobsLostTheirGPU reports whether jobs are waiting because a machine failed, rather than for the
// first machine to start. It only applies while no GPU accepts jobs.
func jobsLostTheirGPU(seen status.View, s Supply, arriving func(node string) bool) bool {
	if seen.Counts.Waiting == 0 {
		return false
	}
	lostAt := s.LostAt
	for _, m := range seen.Machines {
		silent, broken := m.State == status.MachineNotResponding, m.State == status.MachineNotWorking
		isNew := arriving != nil && arriving(m.Name)
		if m.Rental != nil && (silent || broken && !isNew || isNew && m.Rental.Replaces != "") {
			return true
		}
		if silent && len(m.GPUs) > 0 && nodeOf(m, seen).Drained == "" {
			lostAt = max(lostAt, m.Since)
		}
		for _, w := range seen.Workers {
			if broken && !isNew && w.Node == m.Name {
				lostAt = max(lostAt, w.Since)
			}
		}
	}
	return seen.Now-lostAt < recentLoss.Milliseconds() && slices.ContainsFunc(seen.Queue, func(j status.Job) bool { return j.Created < lostAt })
}

// lostStop says what is being done for jobs that have lost their last GPU.
func lostStop(seen status.View, arriving func(node string) bool) *stop {
	for _, m := range seen.Machines {
		restarting := m.Rental != nil && m.State == status.MachineStarting && arriving != nil && !arriving(m.Name)
		if isOnItsWay(m) && !restarting {
			return &stop{status.StopGPUsOffline, "replacing a GPU", condition.ReplacementStarting.New(condition.Args{Node: m.Name})}
		}
	}
	return &stop{status.StopGPUsOffline, "GPUs offline", condition.LastGPULost.New(condition.Args{})}
}
