package state

import (
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

// SaveProbe is the actor of a Noop that tests whether a save would be accepted.
const SaveProbe = "health check"

// IsSave reports whether an encoded command adds people's work. The log refuses these on a full
// disk, and keeps its reserve for the rest: deleting, signing in, ending jobs and returning
// rented machines.
func (*Machine) IsSave(raw []byte) bool {
	envelope, cmd, err := Decode(raw)
	if err != nil {
		return false
	}
	switch cmd.(type) {
	case *Noop:
		return envelope.Actor == SaveProbe
	case *files.PutDoc, *files.MoveDoc, *files.PutSettings, *files.PutInput, *files.Adopt,
		*jobs.Submit, *jobs.Adopt, *dailies.Ask, *takes.SetMark, *takes.SetNote, *takes.RenameShot, *takes.MoveTakes, *takes.SetVersion,
		*sharing.Put, *sharing.AddComment, *sharing.MarkRead, *sharing.Recover,
		*classroom.HandOut, *classroom.Opened, *course.Restore, *course.RestorePart:
		return true
	}
	return false
}

// AllowedWhileHeld reports whether a superseded server needs an encoded command to start, or to sign people in or out.
func (*Machine) AllowedWhileHeld(raw []byte) bool {
	envelope, cmd, err := Decode(raw)
	if err != nil {
		return false
	}
	switch cmd.(type) {
	case *Noop, *Checkpoint, *SetLevel, *PutNode, *SetStandby, *people.Redeem, *people.SignIn:
		return true
	case *people.Put, *people.Given, *people.EndPass, *SetInstructor: // Without an actor, passwords come from the server's settings.
		return envelope.Actor == ""
	}
	return false
}
