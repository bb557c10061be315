package doctor

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// describeIsolation explains one kind of protection. It reports false if there is nothing to say.
// The fix for a failed self-check names the worker.
func describeIsolation(node string, kind status.Isolation, worker cluster.WorkerID) (status.Finding, bool) {
	const noLandlock, leaks = "jobs run in private workspaces, but Landlock ", ", so workflows can use absolute paths to read other participants' files"
	found, a := condition.IsolationPartial, condition.Args{Node: node}
	switch kind {
	case status.IsolationPending, status.IsolationSimulator:
		return status.Finding{}, false
	case status.IsolationLandlock:
		return status.Finding{Check: "isolation", Node: node, Level: status.OK, What: "jobs run in private workspaces protected by Landlock"}, true
	case status.IsolationTurnedOff:
		a.Detail, a.Cure = noLandlock+"is turned off"+leaks, cure.TurnOnLandlock.Say()
	case status.IsolationNoLandlock:
		a.Detail, a.Cure = noLandlock+"isn't available in this kernel or container"+leaks, cure.GetLandlock.Say()
	case status.IsolationNotLinux:
		a.Detail, a.Cure = noLandlock+"isn't available on macOS"+leaks, cure.UseLinux.Say()
	case status.IsolationFailed:
		found, a.Worker, a.Detail = condition.IsolationFailed, worker, "the workspace self-check failed, so no jobs can run"
	case status.IsolationAttached:
		found, a.Detail = condition.PacksUnisolated, "an attached ComfyUI can't isolate node packs, so they can expose one participant's files to another"
	default:
		found, a.Detail, a.Cure = condition.PacksUnisolated, "this machine's agent doesn't report whether workspaces are isolated, so assume that node packs can expose one participant's files to another", cure.UpgradeForWorkspaces.Say()
	}
	return condition.Finding(found.New(a)), true
}

// isolationFindings has one finding for each kind of protection on each machine.
func isolationFindings(noun string, workers []status.Worker) (found []status.Finding) {
	type group struct {
		node string
		kind status.Isolation
	}
	var groups []group
	members := map[group][]string{}
	for _, w := range workers {
		if w.Isolation == "" && (!reports.Answers(w) || strings.Contains(w.Device, "sketch")) || w.State == reports.WorkerGone || w.State == reports.WorkerSilent {
			continue
		}
		g := group{w.Node, w.Isolation}
		if members[g] == nil {
			groups = append(groups, g)
		}
		members[g] = append(members[g], string(w.ID))
	}
	for _, g := range groups {
		if f, ok := describeIsolation(g.node, g.kind, cluster.WorkerID(members[g][0])); ok {
			f.What = noun + " " + strings.Join(members[g], ", ") + ": " + f.What
			found = append(found, f)
		}
	}
	return found
}

// isolation says which protection each machine has, except for those that are drained.
func (w *ward) isolation() {
	w.found = append(w.found, isolationFindings("GPU", slices.DeleteFunc(slices.Clone(w.Workers), w.drained))...)
	w.found = append(w.found, isolationFindings("worker", slices.DeleteFunc(slices.Clone(w.PaidWorkers), w.drained))...)
}

// plannedIsolation says which protection this machine will have when its agent runs.
func plannedIsolation(cfg *config.Config, node string) (found []status.Finding) {
	if !cfg.Has(cluster.GPU) {
		return nil
	}
	var kinds []status.Isolation
	if cfg.Starts() {
		kinds = append(kinds, gpus.PlannedIsolation(cfg))
	}
	if slices.ContainsFunc(cfg.ComfyUIURLs, func(url string) bool { return url != config.SketchURL }) {
		kinds = append(kinds, status.IsolationAttached)
	}
	for _, kind := range kinds {
		if f, ok := describeIsolation(node, kind, ""); ok {
			f.What = "expected once the agent starts: " + f.What
			if f.Level == status.OK {
				f = condition.CheckSkipped.Finding(f.Check, condition.Args{Node: node, Detail: f.What + " (if the self-check passes)"})
			}
			found = append(found, f)
		}
	}
	return found
}
