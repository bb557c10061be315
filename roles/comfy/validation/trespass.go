package validation

import (
	"fmt"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Trespasses says what in a request leads, or could lead, to files of others at
// the ComfyUI that runs it; nil is one that may run. graph is its prompt, settled;
// info may be nil. owns reports whether a string names files of the user, which
// the agent brings there and names anew.
func Trespasses(req *comfy.PromptRequest, graph *workflow.Graph, info *workflow.ObjectInfo, owns func(value string) bool) *comfy.PromptError {
	if private.Named(string(req.ExtraData)) {
		return comfy.NewPromptError("not_your_file", "This workflow refers to files that aren't yours", "The references are in the workflow's extra_data. Remove them and save the workflow again.")
	}
	found := comfy.NodeErrors{}
	var lines []string
	for _, n := range graph.Nodes {
		class, _ := info.Class(n.ClassType)
		d := &verdict{}
		for _, in := range n.Inputs {
			trespass(d, n, class, in, owns)
		}
		if len(d.errors) == 0 && graph.HidesPrivate(n) {
			d.foreign(workflow.InputSpec{Name: n.ClassType}, workflow.Text, private.Folder)
		}
		if len(d.errors) == 0 {
			continue
		}
		found[n.ID] = &comfy.NodeError{Errors: d.errors, DependentOutputs: []string{}, ClassType: n.ClassType}
		for _, e := range d.errors {
			lines = append(lines, e.Message+": "+e.Details)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return comfy.OutputsFailed(found, lines)
}

// trespass looks at one input.
func trespass(d *verdict, n *workflow.Node, class *workflow.Class, in workflow.Input, owns func(string) bool) {
	takes := class.Takes(n.ClassType, in.Name)
	spec, ok := class.Input(in.Name)
	if !ok {
		spec = workflow.InputSpec{Name: in.Name}
	}
	if in.Link != nil {
		if takes.Literal() || takes == workflow.Writes && class.MaySaveModel() {
			d.add("custom_validation_failed", "Custom validation failed for node",
				fmt.Sprintf("%s - The file name comes from node #%s, so the workshop can't check that the file is yours. Enter or choose the file directly in this node", in.Name, in.Link.Node), spec, nil)
		}
		return
	}
	// The function changes nothing and never fails.
	_, _ = rawjson.RewriteStrings(in.Raw, func(s string) (string, error) {
		if s != "" && !owns(s) && Trespass(s, takes) {
			d.foreign(spec, takes, s)
		}
		return s, nil
	})
}

// foreign notes a value that is not the user's to name.
func (d *verdict) foreign(spec workflow.InputSpec, takes workflow.Takes, value string) {
	switch takes {
	case workflow.File:
		d.add("custom_validation_failed", "Custom validation failed for node", fmt.Sprintf("%s - Invalid %s file: %s", spec.Name, fileNoun(spec.Upload), value), spec, nil)
	case workflow.Folder, workflow.Dataset:
		d.add("value_not_in_list", "Value not in list", fmt.Sprintf("%s: '%s' is empty or isn't one of your folders", spec.Name, value), spec, nil)
	default:
		d.add("not_your_file", "This input refers to files that aren't yours",
			fmt.Sprintf("%s: %.200q points to a folder on the GPU machine that contains other users' files. Upload the file and select it, or use one of your own folders", spec.Name, value), spec, nil)
	}
}

// Trespass reports whether a string of a graph leads to what other people have
// at the ComfyUI that runs it. It is asked at the gateway and at the worker,
// about every string that is not one of the user's own files. takes says what
// the node does with the string: Text for what is not known. What it only writes
// the worker puts into a folder of the job's or the user's.
func Trespass(s string, takes workflow.Takes) bool {
	return private.Named(s) || takes < workflow.Writes && private.Leads(s, takes.Reads())
}
