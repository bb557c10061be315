package packs

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// tooOld reports whether a machine would install some packs without their approved Git sources. A
// pack may then download code that nobody approved.
func tooOld(r operations.Report, packs ...operations.Pin) bool {
	return !r.FetchesSources && slices.ContainsFunc(packs, func(p operations.Pin) bool { return p.Sources != "" })
}

// OrdersFor leaves out the environments that a machine is too old to install.
func (d *Desk) OrdersFor(r operations.Report) operations.Orders {
	o := d.Orders()
	o.Environments = installable(o.Environments, r)
	return o
}

func installable(all []operations.Environment, r operations.Report) []operations.Environment {
	return slices.DeleteFunc(all, func(e operations.Environment) bool { return missingFeature(r, e) != "" })
}

// installTask describes how far a machine has got with an environment.
func installTask(m world.Machine, e operations.Environment) status.Task {
	if feature := missingFeature(m.Report, e); feature != "" {
		return status.Task{Node: m.Name, Phase: operations.Download, Failed: true, Words: "its agent is too old for " + feature, Cure: cure.UpgradeOlder.Say()}
	}
	task := world.Task(m.Name, m.Report.Tasks[e.Key()])
	if names := suspects(m, e); names != nil && !task.Failed {
		task.Words, task.Left = "checking why "+strings.Join(names, ", ")+" failed to load", 0
	}
	return task
}

// suspects returns the packs that failed to load on a machine that is still confirming the cause.
func suspects(m world.Machine, e operations.Environment) (names []string) {
	p := m.Report.Tasks[e.Key()]
	for _, pin := range e.Packs {
		if p.Phase != operations.Ready && slices.ContainsFunc(p.Warnings, func(w operations.Fault) bool { return w.Pack == pin.Name }) {
			names = append(names, pin.Name)
		}
	}
	return names
}

// failedToLoad reports whether a machine suspects or blames a pack for a failed start.
func failedToLoad(m world.Machine, e operations.Environment, pack string) bool {
	blamed := slices.ContainsFunc(m.Report.Tasks[e.Key()].Faults, func(f operations.Fault) bool { return f.Pack == pack })
	return blamed || slices.Contains(suspects(m, e), pack)
}

// installWarning returns what one machine says about a pack: why it failed to load, or what its
// install.py left undone. It returns "" if there is nothing.
func (d *Desk) installWarning(e operations.Environment, pack string) string {
	for _, m := range d.builders() {
		for _, w := range m.Report.Tasks[e.Key()].Warnings {
			if w.Pack == pack {
				return strings.Join(reportedBy(m, pack, w.Lines).Lines, "\n")
			}
		}
	}
	return ""
}

// missingFeature names what an environment needs and a machine's agent lacks, or returns "".
func missingFeature(r operations.Report, e operations.Environment) string {
	switch {
	case tooOld(r, e.Packs...):
		return "submodules and Git requirements"
	case e.Strict && !r.FetchesSources:
		return "strict mode"
	}
	return ""
}
