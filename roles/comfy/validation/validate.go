package validation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Options says what Check may know beyond the classes.
type Options struct {
	// PartialTargets limits the outputs to these nodes; nil means all.
	PartialTargets []string
	// FileExists reports whether a file input's value names a file of this user.
	// The value is as in the prompt, " [output]" and subfolder included. Nil: file
	// inputs are not checked.
	FileExists func(name string) bool
	// FolderExists reports the same of a folder whose files a node reads. Nil: it must
	// stand in the list of the class.
	FolderExists func(name string) bool
	// Missing reports whether a node pack's list of the user's files lacks a value. checked is false
	// for any other input. Nil: no such list is known.
	Missing func(class *workflow.Class, input, value string) (missing, checked bool)
	// Replaced reports whether a server knows a class under a newer name, so that
	// its absence from the classes is no error. Nil: none is replaced.
	Replaced func(class string) bool
	// Forms are the classes that some servers have beside the one of that name: what one of
	// them takes is good. Nil: there are none.
	Forms map[string][]*workflow.Class
	// Strict checks custom nodes like core ones. Only the server that has them may.
	Strict bool
}

// Check checks a prompt against the classes of a server, in ComfyUI's order
// and words. outputs are the nodes that will give a result; nodeErrors can be
// there although some outputs are good. err is nil when at least one is.
func Check(g *workflow.Graph, info *workflow.ObjectInfo, opt Options) (outputs []string, nodeErrors comfy.NodeErrors, err *comfy.PromptError) {
	if len(g.Nodes) == 0 {
		return nil, nil, comfy.EmptyPrompt()
	}
	v := &validation{graph: g, info: info, opt: opt, done: map[string]*verdict{}, needs: map[string][]string{}}
	candidates, err := v.outputs()
	if err != nil {
		return nil, nil, err
	}
	for _, id := range candidates {
		v.check(id, "exception_during_validation", "Exception when validating node")
	}
	var lines []string
	nodeErrors = comfy.NodeErrors{}
	foreign, seen := v.foreign(), map[string]bool{}
	for i, id := range candidates {
		d := v.done[id]
		if d.ok && !foreign[id] {
			outputs = append(outputs, id)
			continue
		}
		for _, e := range d.errors {
			lines = append(lines, e.Message+": "+e.Details)
		}
		if i < maxListed { // an error names some of the outputs that it spoils; of thousands nobody reads
			seen = map[string]bool{}
		}
		v.collect(id, id, nodeErrors, seen)
	}
	if len(outputs) == 0 {
		return nil, nodeErrors, comfy.OutputsFailed(nodeErrors, lines)
	}
	return outputs, nodeErrors, nil
}

// validation is one run of Check.
type validation struct {
	graph    *workflow.Graph
	info     *workflow.ObjectInfo
	opt      Options
	done     map[string]*verdict
	visiting []string            // the nodes that led to the one being checked
	needs    map[string][]string // which nodes a node takes from
}

// verdict is what was found about a node: its own errors, and ok only if the
// nodes that it needs are good as well.
type verdict struct {
	ok     bool
	errors []comfy.ErrorDetail
	raised *comfy.ErrorDetail // where ComfyUI gives up on the node: nothing else is said of it then
}

// outputs lists the nodes that give results. A node that a server will replace
// may be one, so it counts when nothing takes from it.
func (v *validation) outputs() ([]string, *comfy.PromptError) {
	used := map[string]bool{}
	for _, n := range v.graph.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil {
				used[in.Link.Node] = true
			}
		}
	}
	var out []string
	for _, n := range v.graph.Nodes {
		if n.ClassType == "" {
			return nil, comfy.MissingClassType(n.ID, n.Title)
		}
		class, ok := v.info.Class(n.ClassType)
		if !ok && !v.replaced(n.ClassType) {
			return nil, comfy.UnknownClass(n.ID, n.ClassType, n.Title)
		}
		gives := ok && class.OutputNode || !ok && !used[n.ID]
		if gives && (v.opt.PartialTargets == nil || slices.Contains(v.opt.PartialTargets, n.ID)) {
			out = append(out, n.ID)
		}
	}
	if len(out) == 0 {
		return nil, comfy.NoOutputs()
	}
	return out, nil
}

func (v *validation) replaced(class string) bool {
	return v.opt.Replaced != nil && v.opt.Replaced(class)
}

// check judges a node and, through its links, all that it needs. What ComfyUI stumbles over
// it calls an exception, of another name in the node that gives the result than before it.
func (v *validation) check(id, exception, message string) *verdict {
	if d, ok := v.done[id]; ok {
		return d
	}
	if i := slices.Index(v.visiting, id); i >= 0 {
		return v.circle(append(slices.Clone(v.visiting[i:]), id))
	}
	v.visiting = append(v.visiting, id)
	d := v.checkNode(id)
	v.visiting = v.visiting[:len(v.visiting)-1]
	if d.raised != nil {
		d.raised.Type, d.raised.Message = exception, message
		d.errors = []comfy.ErrorDetail{*d.raised}
	}
	if circle, ok := v.done[id]; ok {
		d.errors = append(slices.Clone(circle.errors), d.errors...)
	}
	d.ok = d.ok && len(d.errors) == 0
	v.done[id] = d
	return d
}

// foreign are the nodes that read files which are not the user's, and those that need them. A server runs,
// and never checks, what is linked to inputs that a class does not have: so every link counts, and every node.
func (v *validation) foreign() map[string]bool {
	takers, found := map[string][]string{}, map[string]bool{}
	var next []string
	for _, n := range v.graph.Nodes {
		class, _ := v.info.Class(n.ClassType)
		d := &verdict{}
		for _, in := range n.Inputs {
			if in.Link != nil {
				takers[in.Link.Node] = append(takers[in.Link.Node], n.ID)
				continue
			}
			spec, ok := class.Input(in.Name)
			if !ok {
				spec.Name = in.Name
			}
			v.checkFiles(d, n.ClassType, spec, unwrapped(in.Raw))
		}
		if len(d.errors) == 0 {
			continue
		}
		next = append(next, n.ID)
		if before := v.done[n.ID]; before == nil || before.ok {
			v.done[n.ID] = d
		}
	}
	for len(next) > 0 {
		id := next[len(next)-1]
		next = next[:len(next)-1]
		if found[id] {
			continue
		}
		found[id] = true
		for _, taker := range takers[id] {
			v.needs[taker] = append(v.needs[taker], id)
			next = append(next, taker)
		}
	}
	return found
}

// circle tells every node of one.
func (v *validation) circle(path []string) *verdict {
	var names []string
	for _, id := range path {
		n, _ := v.graph.Node(id)
		names = append(names, fmt.Sprintf("%s (%s)", id, n.ClassType))
	}
	nodes := path[1:]
	for _, id := range nodes {
		v.done[id] = &verdict{errors: []comfy.ErrorDetail{{
			Type: "dependency_cycle", Message: "Dependency cycle detected", Details: strings.Join(names, " -> "),
			ExtraInfo: rawjson.Encode(map[string]any{"node_id": id, "cycle_nodes": nodes}),
		}}}
	}
	return v.done[path[0]]
}

// collect gathers the errors of all that output needs.
func (v *validation) collect(output, id string, into comfy.NodeErrors, seen map[string]bool) {
	d, ok := v.done[id]
	if !ok || seen[id] {
		return
	}
	seen[id] = true
	if len(d.errors) > 0 {
		e := into[id]
		if e == nil {
			n, _ := v.graph.Node(id)
			e = &comfy.NodeError{Errors: d.errors, ClassType: n.ClassType}
			into[id] = e
		}
		e.DependentOutputs = append(e.DependentOutputs, output)
	}
	for _, need := range v.needs[id] {
		v.collect(output, need, into, seen)
	}
}
