package film

import "slices"

// maxUndoable is how many deleted shots, and how many removed references, can be restored.
const maxUndoable = 20

// deletedItems holds what Undo needs, the latest last. A deleted shot also stays listed in its film, without a title
// or prompt, so that it keeps its place while other shots are deleted or restored.
type deletedItems struct {
	Shots      []Shot             `json:"shots,omitempty"`
	References []removedReference `json:"references,omitempty"`
}

type removedReference struct {
	Reference
	Position int `json:"position"`
}

func latest[T any](items []T) []T { return items[max(0, len(items)-maxUndoable):] }

func (all *collection) deletedAt(id string) int {
	return slices.IndexFunc(all.Undo.Shots, func(s Shot) bool { return s.ID == id })
}

func (all *collection) isDeleted(shot Shot) bool {
	return shot.Title == "" && all.deletedAt(shot.ID) >= 0
}

// deleteShot returns what stays listed in the shot's place.
func (all *collection) deleteShot(shot Shot) Shot {
	others := slices.DeleteFunc(all.Undo.Shots, func(s Shot) bool { return s.ID == shot.ID })
	all.Undo.Shots = latest(append(others, shot))
	return Shot{ID: shot.ID, Aside: shot.Aside, Chosen: shot.Chosen}
}

// restoreShot does nothing unless the shot is deleted.
func (all *collection) restoreShot(id string) {
	at, f := all.deletedAt(id), all.owners[id]
	if at < 0 || f == nil || f.index(id) < 0 {
		return
	}
	if shot, was := &f.Shots[f.index(id)], all.Undo.Shots[at]; shot.Title == "" {
		shot.Title, shot.FromPrompt, shot.Prompt = was.Title, was.FromPrompt, was.Prompt
	}
	all.Undo.Shots = slices.Delete(all.Undo.Shots, at, at+1)
}
