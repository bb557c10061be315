package catalogue

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// folderMark separates the folder from the name in a qualified name. No file's name contains it.
const folderMark = "//"

// Qualified is how jobs name a shared model when another folder has a file of the same name.
func (id ID) Qualified() string { return id.Folder + folderMark + id.Name }

// ParseQualified is the reverse of Qualified.
func ParseQualified(inJobs string) (id ID, ok bool) {
	id.Folder, id.Name, ok = strings.Cut(inJobs, folderMark)
	return id, ok && id.Check() == nil
}

// Matches reports whether a job's name for a model, qualified or not, can mean this one.
func (id ID) Matches(inJobs string) bool {
	return strings.HasSuffix(inJobs, id.Name) && (inJobs == id.InJobs() || id.Owner == "" && inJobs == id.Qualified())
}

// Folders lists the folders in which a shared model of this name is held or requested.
func (t *Table) Folders(name string) (folders []string) {
	add := func(id ID) {
		if id.Name == name && id.Owner == "" && !slices.Contains(folders, id.Folder) {
			folders = append(folders, id.Folder)
		}
	}
	for i := range t.models {
		if t.models[i].Wanted != 0 {
			add(t.models[i].ID)
		}
	}
	for _, h := range t.holdings {
		for i := range h.Copies {
			add(h.Copies[i].ID)
		}
	}
	return folders
}

// Usable reports whether a machine has a valid copy of a shared model. known is false if the machine
// reports no file of that name in any folder: its ComfyUI may read folders that the agent does not.
func (t *Table) Usable(n cluster.NodeID, id ID) (usable, known bool) {
	i := slices.IndexFunc(t.holdings, func(h Holding) bool { return h.Node == n })
	if i < 0 {
		return false, false
	}
	if c, has := t.holdings[i].Copy(id); has {
		row := t.Model(id)
		return row.Judge(c) == "", true
	}
	return false, slices.ContainsFunc(t.holdings[i].Copies, func(c Copy) bool { return c.Owner == "" && c.Name == id.Name })
}
