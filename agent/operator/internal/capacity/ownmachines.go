package capacity

import (
	"path"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// ownMachines tracks which jobs the admin's own GPU machines can't run. It is kept in the leader's memory.
type ownMachines struct {
	declined        map[jobs.ID][]string // the machines that can't run each waiting job
	unsuitableUntil map[string]int64
}

// followOwnMachines stops counting the admin's own machines while a job waits that none of them can run. Once
// a rented machine has taken such a job, that lasts until the end of class, or else every pause would release it.
// It requires c.mu, and follows followJobs, so that a job which a rented machine has refused doesn't count.
func (c *Controller) followOwnMachines(o *observation, p prospects) {
	m := &c.memory
	before, own := m.own, ownMachines{map[jobs.ID][]string{}, map[string]int64{}}
	if m.own = own; !o.Renting.On {
		return
	}
	var working []string
	for _, machine := range o.Machines {
		if member, _ := o.member(machine.Name); machine.Available && (machine.Kind == Free || machine.Kind == Paid) && works(member) {
			working = append(working, machine.Name)
		}
		own.unsuitableUntil[machine.Name] = before.unsuitableUntil[machine.Name]
	}
	for id, names := range before.declined {
		j, _ := c.Job(id)
		if taker, _ := o.member(path.Dir(string(j.Worker))); j.Started > 0 && (o.isRented(taker) || o.isReplica(taker)) {
			for _, name := range names {
				own.unsuitableUntil[name] = o.ClassUntil
			}
		}
	}
	declining := map[string]bool{}
	for id, since := range m.waiting {
		if _, refused := m.refused[id]; refused {
			continue
		}
		own.declined[id] = before.declined[id]
		if obstacle := p.told[id].Obstacle; o.Now-since >= confirmTime && (isLack(obstacle) || obstacle.Lasting) {
			own.declined[id] = working
		}
		for _, name := range own.declined[id] {
			declining[name] = true
		}
	}
	// They may suit all other jobs, so only enough of them are left out to rent one machine.
	counted := len(working)
	for i, machine := range o.Machines {
		if (declining[machine.Name] || o.Now < own.unsuitableUntil[machine.Name]) && counted >= min(len(working), max(1, o.ClassMachines)) {
			o.Machines[i].Available = false
			counted--
		}
	}
}
