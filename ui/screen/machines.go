package screen

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/status"
)

// machines returns a view's machines. An older server only sends nodes.
func machines(v status.View) (out []status.Machine) {
	if v.Machines != nil {
		return v.Machines
	}
	for _, n := range v.Nodes {
		out = append(out, machineOf(v, n))
	}
	return out
}

func machineOf(v status.View, n status.Node) status.Machine {
	if i := slices.IndexFunc(v.Machines, func(m status.Machine) bool { return m.Node == n.ID }); i >= 0 {
		return v.Machines[i]
	}
	return status.Machine{Name: n.Name, Node: n.ID, Since: n.Since, Activity: status.Activity{Label: n.State}}
}

func stateName(a status.Activity) string { return strings.ToLower(a.Label) }

// machineNotes explains a machine's state, and describes its rental.
func machineNotes(m status.Machine) (notes []string) {
	note := func(applies bool, text string) {
		if applies {
			notes = append(notes, text)
		}
	}
	note(m.Detail != "", m.Detail)
	note(m.Replica, "serverless replica")
	if r := m.Rental; r != nil {
		note(r.Location != "", "rented in "+r.Location)
		note(r.WithoutVolume, "without the shared volume")
		note(r.Replaces != "", "replaces "+r.Replaces)
		note(r.ReplacedBy != "", "replaced by "+r.ReplacedBy)
	}
	return notes
}

// RentalState returns the state of a rented machine and a note, as two table cells.
func RentalState(v status.View, rental status.RentedMachine) string {
	i := slices.IndexFunc(v.Machines, func(m status.Machine) bool { return m.Rental != nil && m.Rental.Name == rental.Name })
	if i < 0 {
		return string(rental.Stage) + "\t" + rental.Words
	}
	m := v.Machines[i]
	if !rental.Stage.Active() {
		m.Detail = rental.Words
	}
	notes := machineNotes(m)
	if name := v.MachineNames[rental.Name]; name != "" {
		notes = append(notes, "shown as "+name)
	}
	return stateName(m.Activity) + "\t" + Dash(strings.Join(notes, "; "))
}

// WithMachineStates returns a copy of the workers with the states of the machine list, instead of their processes' phases.
func WithMachineStates(v status.View, workers []status.Worker) []status.Worker {
	workers = slices.Clone(workers)
	for i, w := range workers {
		workers[i].State = cmp.Or(stateName(v.ActivityOf(w)), w.State)
	}
	return workers
}
