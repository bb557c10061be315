// Package shots decides which shot a job belongs to and what each shot is called.
//
// A shot is all takes of one workflow. ComfyUI sends only a workflow id with a job, and ids are not unique: handouts,
// imported files and Save As from an unsaved tab all keep the id of their original. The shot is therefore chosen when
// the job is queued, and stored as the job's workflow id in one of five forms:
//
//	ID                 the first workflow that had this id, or an unnamed one that has not been saved yet
//	ID::copy:CREATED   a later saved workflow with the same id; its creation time survives a rename
//	ID::name:NAME      a handout, or a named workflow that is not saved, such as an official template
//	ID::copy:film-FILM-N::name:NAME    a workflow's shot in a further film
//	ID::copy:shot-RANDOM::name:TITLE   a shot that was created on the Film page; RANDOM starts with "auto-" if TITLE is from a prompt
//
// Names are looked up when takes are listed. Renaming a workflow renames its shot, and saving a copy moves no takes.
// The shot of a deleted workflow keeps its name for as long as one of its jobs is in the history.
package shots

import (
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

const (
	copyMark = "::copy:"
	nameMark = "::name:"

	maxKey = 200 // bytes of a workflow id that a job's row stores
)

func copyKey(id string, created int64) string {
	return cluster.Clip(id+copyMark+strconv.FormatInt(created, 10), maxKey)
}

func nameKey(id, name string) string { return cluster.Clip(id+nameMark+name, maxKey) }

// ProgramShot returns the key of the shot for a film's jobs that came without a workflow.
func ProgramShot(film string) string { return nameKey(copyMark+"film-"+film, APITitle) }

// WorkflowID returns the id that ComfyUI knows a shot's workflow by.
func WorkflowID(key string) string {
	id, _, _ := strings.Cut(key, nameMark)
	id, _, _ = strings.Cut(id, copyMark)
	return id
}

// ValidKey reports whether a job could be stored under a key.
func ValidKey(key string) bool { return key != "" && len(key) <= maxKey }
