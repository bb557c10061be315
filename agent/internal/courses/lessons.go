package courses

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
)

// saveLessons copies every lesson's steps into the workspaces that stay, because archiving removes all handouts.
func (a *Archiver) saveLessons(ctx context.Context) error {
	var handouts []classroom.Handout
	a.Machine.Classroom(func(t *classroom.Table) { handouts = t.Handouts() })
	for _, u := range a.Machine.Course().Ending.Staff {
		for _, h := range slices.Backward(handouts) { // Send workflow lists the newest file first.
			if h.Step == 0 {
				continue
			}
			if err := a.saveStep(ctx, u, &h); err != nil {
				return fmt.Errorf("could not save step %d of the lesson %q in your workflows: %w", h.Step, h.Lesson, err)
			}
		}
	}
	return nil
}

// saveStep gives a user a step's input files, and its workflow under an unused name. Repeating it adds nothing.
func (a *Archiver) saveStep(ctx context.Context, u cluster.User, h *classroom.Handout) error {
	flow, err := comfy.Unpack(h.Data)
	if err != nil {
		return err
	}
	ref, size, err := a.Blobs.Put(ctx, bytes.NewReader(flow), int64(len(flow)))
	if err != nil {
		return err
	}
	name := fmt.Sprintf("workflows/Lessons/%s, step %d", h.Lesson, h.Step)
	path := name + ".json"
	for n := 2; ; n++ {
		var doc files.Doc
		var exists bool
		a.Machine.Files(func(t *files.Table) { doc, exists = t.Doc(u, path) })
		if !exists {
			break
		}
		if doc.Ref == ref {
			return nil
		}
		path = fmt.Sprintf("%s (%d).json", name, n)
	}
	inputs := &files.Adopt{User: u}
	for _, in := range h.Inputs {
		inputs.Files = append(inputs.Files, files.File{Place: files.PlaceOf(files.Input, in.Name), Ref: in.Ref, Size: in.Size, Created: h.At})
	}
	if err := cluster.Commit(ctx, a.Propose, inputs); err != nil {
		return err
	}
	return cluster.Commit(ctx, a.Propose, &files.PutDoc{User: u, Path: path, Ref: ref, Size: size, IfAbsent: true})
}
