package reports

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// Compare puts into words what the known workers lack for each template: what all of
// them do if it runs nowhere, else what those do that cannot run it.
func Compare(all []templates.Status, each []templates.WorkerLacks, known []cluster.WorkerID) (out []status.Template, lacks []Lack) {
	for _, t := range all {
		if t.Empty {
			continue
		}
		known, each := withEnvironments(t.Name, known, each)
		one, some := status.Template{Name: t.Name, Runs: slices.Clone(known), Default: t.Default, Thumbnail: t.Thumbnail, Version: t.Version}, []string{}
		one.Hidden, one.Source, one.Makes, one.Rehearsal, one.Changed = t.Hidden, t.Source, t.Makes, t.Rehearsal, t.Changed
		one.LoadsImage, one.Capture, one.Purpose, one.Paid, one.PaidOnly, one.FP8File = t.LoadsImage, t.Capture, t.Purpose, t.Paid, t.PaidOnly, t.FP8File
		one.LinksAgree = t.LinksAgree
		for _, l := range each {
			if l.Template == t.Name {
				what := named(l.Models, l.Classes)
				one.Runs = slices.DeleteFunc(one.Runs, func(w cluster.WorkerID) bool { return w == l.Worker })
				some = append(some, what...)
				if !t.Hidden {
					lacks = append(lacks, Lack{Template: t.Name, What: inWords(what), Worker: l.Worker})
				}
			}
		}
		if len(t.Models) > 0 && len(some) == 0 { // The template is newer than the comparison with each worker.
			one.Runs = one.Runs[:0]
		}
		nowhere := named(t.Models, t.Classes)
		switch {
		case len(known) == 0 || t.Hidden: // nothing is known of any, or nobody needs it
		case len(one.Runs) > 0 || len(nowhere) == 0:
			slices.Sort(some)
			if one.Lacks = inWords(slices.Compact(some)); len(one.Runs) == 0 {
				one.Lacks = "a single GPU that has all of these: " + one.Lacks
			}
		default:
			one.Lacks = inWords(nowhere)
			for _, class := range t.Classes[:min(len(t.Classes), maxNamed)] {
				one.MissingNodes = append(one.MissingNodes, cluster.Plain(class, maxWords/maxNamed))
			}
		}
		out = append(out, one)
	}
	return out[:min(len(out), maxTold)], lacks[:min(len(lacks), 2*maxTold)]
}

// withEnvironments leaves the environments out. What one of them can run, its machine can.
func withEnvironments(template string, known []cluster.WorkerID, each []templates.WorkerLacks) (workers []cluster.WorkerID, lacks []templates.WorkerLacks) {
	able := map[string]bool{}
	for _, id := range known {
		if models.EnvironmentOf(id) < 0 {
			workers = append(workers, id)
		} else if !slices.ContainsFunc(each, func(l templates.WorkerLacks) bool { return l.Worker == id && l.Template == template }) {
			able[path.Dir(string(id))] = true
		}
	}
	for _, l := range each {
		if models.EnvironmentOf(l.Worker) < 0 && !able[path.Dir(string(l.Worker))] {
			lacks = append(lacks, l)
		}
	}
	return workers, lacks
}

// named are models by their files, and nodes.
func named(models []templates.Model, classes []string) (out []string) {
	for _, m := range models {
		out = append(out, m.Name)
	}
	for _, class := range classes {
		out = append(out, "node "+class)
	}
	return out
}

// Bounds of what is told of templates, each second, and of what is named of one.
const (
	maxTold  = 200
	maxNamed = 4
	maxWords = 400 // bytes
)

func inWords(all []string) string {
	if over := len(all) - maxNamed; over > 0 {
		return cluster.Clip(strings.Join(all[:maxNamed], ", "), maxWords) + fmt.Sprintf(" and %d more", over)
	}
	return cluster.Clip(strings.Join(all, ", "), maxWords)
}
