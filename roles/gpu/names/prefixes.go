package names

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// prefixes puts what the job writes into folders of its own: results cannot meet
// another's, and a save node never answers from another user's cache. What a later
// job reads, datasets and models, lies in the room of its user.
func (d *Draft) prefixes() {
	saved := d.rooms.Saved(d.user)
	for _, n := range d.Graph.Nodes {
		for _, in := range n.Inputs {
			name, ok := n.Text(in.Name)
			if !ok {
				continue
			}
			name = fetchable(name)
			kind, rest, deeper := strings.Cut(strings.ReplaceAll(name, `\`, "/"), "/")
			switch d.takes(n, in.Name) {
			case workflow.Dataset:
				d.ownDataset(n, in.Name)
				continue
			case workflow.Writes:
				name = d.Undo.folder + "/" + name
			case workflow.WritesModel:
				if d.Saves = true; deeper && slices.Contains(workflow.OutputModelFolders(), kind) {
					name = kind + "/" + saved + "/" + rest
				} else {
					name = saved + "/" + name
				}
			case workflow.WritesDataset:
				d.Saves, name = true, saved+"/"+name
			case workflow.WritesBeside:
			default:
				continue
			}
			if err := d.Graph.SetText(n.ID, in.Name, name); err != nil {
				d.log.Warn("could not rewrite a file name prefix", "attempt", d.ID, "node", n.ID, "err", err)
			}
		}
	}
}

// ownDataset has a node read the user's own dataset, unless it is one that
// everybody may read.
func (d *Draft) ownDataset(n *workflow.Node, input string) {
	name, _ := n.Text(input)
	class, _ := d.Listed.Info.Class(n.ClassType)
	if spec, known := class.Input(input); known && slices.Contains(spec.OptionNames(), name) {
		return
	}
	there := path.Join(d.rooms.Saved(d.user), fetchable(name))
	if err := d.Graph.SetText(n.ID, input, there); err == nil {
		d.Undo.input(there, name)
	}
}

// fetchable is a prefix whose files can be had from any ComfyUI: below the folder that it is put
// into, in folders also where "\" parts them on the page's machine only, without the two dots that
// /view refuses in every name, and with a name where only a folder was given.
func fetchable(prefix string) string {
	slashed := strings.ReplaceAll(prefix, `\`, "/")
	name := strings.TrimPrefix(path.Clean("/"+slashed), "/")
	for strings.Contains(name, "..") {
		name = strings.ReplaceAll(name, "..", ".")
	}
	if name = strings.TrimSuffix(name, "."); name == "" || strings.HasSuffix(slashed, "/") {
		name = path.Join(name, "ComfyUI")
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, name)
}

// sign makes nodes that show, save or embed something this user's own: ComfyUI
// answers from its cache when all inputs are the same, also those that a class
// does not know, and would hand one person the file of another with the other's
// workflow in it. Loaded models stay everybody's.
func (d *Draft) sign() {
	own := private.Folder + "/" + d.rooms.of(d.user) + "/own"
	for _, n := range d.Graph.Nodes {
		if class, ok := d.Listed.Info.Class(n.ClassType); !ok || !signed(class) {
			continue
		}
		if err := d.Graph.AddText(n.ID, "gw", own); err != nil {
			d.log.Warn("could not set up a per-user cache for a workflow node", "attempt", d.ID, "node", n.ID, "err", err)
		}
	}
	d.Names = d.Undo.embedded()
	d.Names.Mark(own)
}

// signed reports whether a class has results that are their user's alone: they end
// in something to see, or it is given the whole prompt.
func signed(class *workflow.Class) bool {
	return class.OutputNode || slices.ContainsFunc(class.Inputs, func(in workflow.InputSpec) bool {
		return in.Section == workflow.Hidden && slices.Contains([]string{"PROMPT", "DYNPROMPT", "EXTRA_PNGINFO"}, in.Type)
	})
}
