package world

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// phase has the words of one, what to do if it fails, and the seconds that it may take in a data centre.
type phase struct {
	words string
	cure  cure.Cure
	usual int64
}

func phases() map[operations.Phase]phase {
	return map[operations.Phase]phase{
		operations.Packages:  {"installing system packages", cure.OtherImage, 60},
		operations.Share:     {"mounting the shared volume", cure.MountShare, 5},
		operations.Driver:    {"detecting the GPU", cure.Driver, 0},
		operations.Unpack:    {"unpacking ComfyUI from the shared volume", cure.InstallAgain, 40},
		operations.Download:  {"downloading the source code", cure.RightSource, 10},
		operations.Python:    {"installing Python", cure.InstallAgain, 10},
		operations.Libraries: {"installing Python libraries", cure.InstallAgain, 120},
		operations.Starting:  {"starting ComfyUI", cure.NotStarting, 30},
		operations.Models:    {"downloading models", cure.SeeModels, 0},
		operations.FirstJob:  {"running a test job", cure.Doctor, 5},
		operations.Ready:     {"ready", "", 0},
	}
}

// Task puts a machine's progress into words.
func Task(machine string, p operations.Progress) status.Task {
	all, order := phases(), operations.Phases()
	now := all[p.Phase]
	if p.Failed && p.Unwritable {
		now.words, now.cure = "creating the models folder on the shared volume", cure.UnwritableShare
	}
	t := status.Task{Node: machine, Phase: p.Phase, Words: cmp.Or(now.words, "about to start"), Failed: p.Failed}
	if p.Failed {
		t.Words, t.Lines, t.Cure, t.Advice = "failed while "+t.Words, p.Lines, now.cure.Say(), now.cure.Advice()
		return t
	}
	if now.usual > 0 && p.Seconds > 2*now.usual+60 {
		t.Words += fmt.Sprintf(" for %d min (longer than usual)", p.Seconds/60)
		return t
	}
	t.Left = max(0, now.usual-p.Seconds)
	if p.Phase == operations.Unpack {
		p.Phase = operations.Libraries
	}
	for _, next := range order[slices.Index(order, p.Phase)+1:] {
		if next != operations.Unpack {
			t.Left += all[next].usual
		}
	}
	return t
}
