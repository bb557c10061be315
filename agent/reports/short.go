package reports

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// Say is what a node says is not well, for people. Its checks of health send their names as
// Short. gpu is how people call a worker.
func (r *Report) Say(gpu func(cluster.WorkerID) string, now time.Time) (out []status.Problem) {
	for _, p := range r.Problems {
		p.Cause, p.Short = r.cause(p.Short), r.short(p.Short, r.Member.Name)
		out = append(out, p)
	}
	for _, w := range r.Wrong {
		p, known := w.Problem(r.Member.Name, r.Bill, now)
		if !known || w.Kind == NameComfyUI && len(r.Workers) == 1 && r.Workers[0].State == WorkerSetUp { // the leader tells how far it is
			continue
		}
		whose := r.Member.Name
		if w.Worker != "" && w.Kind != NameComfyUI {
			whose = gpu(w.Worker)
		}
		p.Cause, p.Short = r.cause(string(w.Kind)), r.short(string(w.Kind), whose)
		out = append(out, p)
	}
	return out
}

// cause is "" for what is not worth a message.
func (r *Report) cause(kind string) string {
	switch wrongKind(kind) {
	case "backup", "certificate", "renewal", NameDisk, WrongNoGPU, WrongLoops:
		return kind + "@" + r.Member.Name
	case WrongIdle: // it is over when the machine has gone
		return kind + " " + r.Member.Name
	case NameComfyUI:
		if slices.Contains(r.Member.Roles, cluster.Gateway) {
			return status.NoGPU
		}
	}
	return ""
}

// short is what is wrong in a few words; %s is the machine, or its GPU.
func (r *Report) short(kind, whose string) string {
	switch {
	case kind == NameDisk && r.Disk >= 0:
		return fmt.Sprintf("Disk of %s %d %% full", whose, r.Disk)
	case kind == NameComfyUI && !slices.Contains(r.Member.Roles, cluster.GPU): // it looks at all machines
		return "No GPU works"
	}
	words, known := map[string]string{
		"commit":             "%s can't save changes",
		"frontend":           "ComfyUI pages of %s damaged",
		"accounts":           "Nobody can sign in at %s",
		"certificate":        "Certificate of %s not valid",
		"renewal":            "Certificate of %s ends soon",
		"backup":             "Backup on %s needs you",
		"notify":             "Messages of %s don't arrive",
		"scrub":              "Files on %s not checked",
		"templates":          "Template on %s can't be read",
		"node docs":          "No help pages for nodes on %s",
		"official templates": "No official templates on %s",
		NameJoined:           "%s has not joined",
		NameDisk:             "Disk of %s can't be measured",
		NameComfyUI:          "No ComfyUI works on %s",

		string(WrongNoGPU):    "%s has no GPU",
		string(WrongBlind):    "GPUs of %s can't be measured",
		string(WrongLeaves):   "%s takes no new jobs",
		string(WrongIdle):     "%s costs money and is idle",
		string(WrongLoops):    "%s keeps ending",
		string(WrongUnlisted): "%s overlooks models",
		string(WrongPointers): "%s lacks real model files",
		string(WrongAside):    "%s takes no jobs",
		string(WrongDeaf):     "%s loses touch",
		string(WrongOurUser):  "Workflows can change %s",
		string(WrongOneUser):  "Workflows are not apart on %s",
		string(WrongWritable): "Workflows can change models on %s",
	}[kind]
	if !known && kind != "" {
		words = "%s: " + kind
	}
	return strings.Replace(words, "%s", whose, 1)
}
