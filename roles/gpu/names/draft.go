package names

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/embedded"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// Draft is a job's prompt on its way to one ComfyUI, and what things are called there.
type Draft struct {
	ID      string // the prompt's at ComfyUI
	user    cluster.User
	inputs  []jobs.Input
	folders map[string]bool // the values of folder inputs; set by Read
	rooms   Rooms
	Listed  Listing         // what ComfyUI listed
	Graph   *workflow.Graph // as ComfyUI gets it
	Undo    *undo
	Names   *embedded.Names // maps the names embedded in ComfyUI's files to the user's names
	Saves   bool            // it leaves something at ComfyUI for later jobs
	// Deliver uploads an input into a folder and returns how the graph has to name it.
	Deliver func(ctx context.Context, in jobs.Input, folder, name string) (string, error)
	log     *slog.Logger
}

// NewDraft has no graph before Read. Deliver must be set before Adapt.
func NewDraft(id string, user cluster.User, inputs []jobs.Input, names Rooms, listed Listing, log *slog.Logger) Draft {
	return Draft{ID: id, user: user, inputs: inputs, rooms: names, Listed: listed, Undo: newUndo(names.results(user, nil, inputs), names.Saved(user)), log: log}
}

// Read takes a prompt over. What is wrong with it is an error.
func (d *Draft) Read(prompt json.RawMessage) (err error) {
	if d.Graph, err = workflow.ParseGraph(prompt); err != nil {
		return err
	}
	if err := d.slashModels(); err != nil {
		return err
	}
	if err := d.Graph.Settle(d.Listed.Info, string(d.user), d.Owns); err != nil {
		return err
	}
	if err := d.dropUnusedInputs(); err != nil {
		return err
	}
	d.Undo = newUndo(d.rooms.results(d.user, prompt, d.inputs), d.rooms.Saved(d.user))
	return nil
}

// slashModels respells the models of a workflow that was saved on Windows, if this ComfyUI lists them with slashes.
func (d *Draft) slashModels() error {
	return d.Graph.Strings(func(_ *workflow.Node, _, value string) (string, error) {
		name := workflow.SlashedName(value)
		if name == value || d.Listed.windows[name] == value || !d.Listed.shared[name] && d.Listed.saved[d.user][name] == "" {
			return value, nil
		}
		return name, nil
	})
}

// dropUnusedInputs keeps only the inputs that Adapt uploads and renames. The gateway adds others for
// workers that have workspaces. Here they would make a path such as "temp" pass as the user's own
// folder while it still led to everyone's files.
func (d *Draft) dropUnusedInputs() error {
	values, folders, paths := map[string]bool{}, map[string]bool{}, map[string]bool{}
	err := d.Graph.Strings(func(n *workflow.Node, input, value string) (string, error) {
		values[value] = true
		switch d.takes(n, input) {
		case workflow.Folder:
			folders[value] = true
		case workflow.AnyPath:
			paths[value] = true
		}
		return value, nil
	})
	d.inputs = slices.DeleteFunc(slices.Clone(d.inputs), func(in jobs.Input) bool {
		if _, area := workflow.SplitAnnotation(in.Value); area == "" {
			for dir := path.Dir(in.Value); dir != "." && dir != "/"; dir = path.Dir(dir) {
				if folders[dir] {
					return false
				}
			}
		}
		return !values[in.Value]
	})
	maps.DeleteFunc(folders, func(value string, _ bool) bool { return paths[value] }) // a path is not renamed
	d.folders = folders
	return err
}

// Adapt brings the inputs to ComfyUI and gives all files the names that they have
// there.
func (d *Draft) Adapt(ctx context.Context) error {
	if err := d.stage(ctx); err != nil {
		return err
	}
	if err := errors.Join(d.localNames(), d.renameEmbeddings(), d.hideOthersModels()); err != nil {
		return outcome.Unusable(err)
	}
	d.prefixes()
	d.sign()
	return nil
}

// Owns reports whether a string of the graph names what the job brings along.
func (d *Draft) Owns(value string) bool {
	return slices.ContainsFunc(d.inputs, func(in jobs.Input) bool { return in.Value == value }) || d.folders[value] && len(inFolder(d.inputs, value)) > 0
}

// ClassOf is the class of a node, "" for one that is not in the graph.
func (d *Draft) ClassOf(node string) string {
	if d.Graph == nil {
		return ""
	}
	if n, ok := d.Graph.Node(node); ok {
		return n.ClassType
	}
	return ""
}

// takes says what a node of the graph does with an input.
func (d *Draft) takes(n *workflow.Node, input string) workflow.Takes {
	class, _ := d.Listed.Info.Class(n.ClassType)
	return class.Takes(n.ClassType, input)
}

// stage uploads the inputs and puts their names there into the graph.
func (d *Draft) stage(ctx context.Context) error {
	wanted := make(map[string]jobs.Input, len(d.inputs))
	for _, in := range d.inputs {
		wanted[in.Value] = in
	}
	return d.Graph.Strings(func(n *workflow.Node, input, value string) (string, error) {
		folder, before := d.inputFolder(n.ClassType, input)
		var now string
		var err error
		if in, ok := wanted[value]; ok {
			name := before + string(in.Ref[:min(16, len(in.Ref))]) + "-" + safeName(in.Name)
			now, err = d.Deliver(ctx, in, wide(folder, name, value), name)
		} else if d.takes(n, input) == workflow.Folder {
			now, err = d.bringSet(ctx, value, folder)
		} else {
			return value, nil
		}
		if err != nil {
			return "", err
		}
		d.Undo.input(now, value)
		return now, nil
	})
}

// inFolder are the inputs that lie in a folder or below it.
func inFolder(all []jobs.Input, folder string) (out []jobs.Input) {
	for _, in := range all {
		if strings.HasPrefix(in.Value, folder+"/") {
			out = append(out, in)
		}
	}
	return out
}

// bringSet uploads the files of a folder into one that is named after all that
// is in it: a set that changed is another one, and nothing of an older one is
// read with it. In it they keep their names, by which pictures find their texts.
func (d *Draft) bringSet(ctx context.Context, folder, base string) (string, error) {
	set := inFolder(d.inputs, folder)
	if len(set) == 0 { // any other folder there is another user's, or everybody's
		return "", outcome.Refuse("input_missing", jobs.WhyFolderMissing, folder)
	}
	h := sha256.New()
	for _, in := range set {
		fmt.Fprintf(h, "%q %s\n", in.Value, in.Ref)
	}
	name := "set-" + hex.EncodeToString(h.Sum(nil)[:8])
	there := wide(base, name, folder) + "/" + name
	for _, in := range set {
		sub := path.Join(there, path.Dir(strings.TrimPrefix(in.Value, folder+"/")))
		got, err := d.Deliver(ctx, in, sub, in.Name)
		if err != nil {
			return "", err
		}
		if want := path.Join(sub, in.Name); got != want {
			return "", outcome.Refuse("input_refused", jobs.WhyFolderRenamed, in.Name, folder)
		}
	}
	return there, nil
}

// wide is a folder in which a name is long enough for its user's own to take its
// place in files that embed it. Few names are so long.
func wide(folder, name, own string) string {
	for len(folder)+len(name)+1 < embedded.Room(own) {
		folder = strings.TrimPrefix(folder+"/", "/") + strings.Repeat("_", 100)
	}
	return folder
}

// inputFolder is where a class looks for its files, and what their names begin
// with. Nearly all find them in any folder; a few only offer what lies in one.
func (d *Draft) inputFolder(class, input string) (folder, before string) {
	room := d.rooms.inputs(d.user)
	switch {
	case strings.HasPrefix(class, "Load3D") && input == "model_file":
		return "3d/" + room, ""
	case class == comfy.LoadHeld:
		return comfy.Held, ""
	case class == "OpenAIInputFiles", class == "GeminiInputFiles":
		return "", strings.ReplaceAll(room, "/", "-") + "-"
	}
	return room, ""
}

// safeName keeps what every file system takes; the digest before it keeps names
// apart.
func safeName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '-' || r == '_' {
			return r
		}
		return '_'
	}, name)
	if len(name) > 80 {
		ext := path.Ext(name)
		ext = ext[max(0, len(ext)-10):]
		name = name[:80-len(ext)] + ext
	}
	return name
}

// localNames gives models the names that a ComfyUI on Windows has for them, and
// those that their user has saved there the names under which they lie there.
func (d *Draft) localNames() error {
	saved := d.Listed.saved[d.user]
	if len(d.Listed.windows)+len(saved) == 0 {
		return nil
	}
	return d.Graph.Strings(func(_ *workflow.Node, _, value string) (string, error) {
		local, ok := d.Listed.windows[value]
		if !ok && workflow.IsModel(value) {
			local, ok = saved[value]
		}
		if !ok {
			return value, nil
		}
		d.Undo.input(local, value)
		return local, nil
	})
}

// Rejected is a prompt that ComfyUI refused although the gateway had let it pass.
// The first node of the graph with a complaint is to blame.
func (d *Draft) Rejected(r *comfy.PromptError) error {
	f, said := jobs.Failure{Type: r.Detail.Type}, r.Error()
	for _, n := range d.Graph.Nodes {
		bad := r.Nodes[n.ID]
		if bad == nil {
			continue
		}
		if f.NodeID == "" {
			f.NodeID, f.NodeType = n.ID, n.ClassType
		}
		for _, e := range bad.Errors {
			said += fmt.Sprintf("\nNode %s (%s): %s", n.ID, n.ClassType, (&comfy.PromptError{Detail: e}).Error())
		}
	}
	f.Message = jobs.Said(TrimPaths(d.Undo.Plain(said)))
	return &outcome.Refusal{Failure: f}
}
