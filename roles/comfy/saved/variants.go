package saved

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// maxVariants bounds the copies that Variants makes of one workflow.
const maxVariants = 24

// Variants yields copies of a workflow with one of its built-in alternatives turned on: a disabled
// output branch in place of the enabled nodes, or a boolean that was false. isOutput recognises the
// node types that save a result. A variant is not necessarily a valid workflow.
func Variants(raw []byte, isOutput func(nodeType string) bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		doc, err := parse(raw)
		if err != nil {
			return
		}
		count := 0
		emit := func(changed []*node, change func(*node, rawjson.Object) []byte) bool {
			var edits []rawjson.Edit
			for _, n := range changed {
				if object, err := rawjson.ParseObject(raw[n.Start:n.End]); err == nil {
					edits = append(edits, rawjson.Edit{Start: n.Start, End: n.End, Value: change(n, object)})
				}
			}
			count++
			return yield(rawjson.Splice(raw, edits)) && count < maxVariants
		}
		// An app's form names the enabled nodes, and Get nodes hide what feeds a branch.
		canSwap := !bytes.Contains(raw, []byte(`"linearData"`)) && !slices.ContainsFunc(doc.Nodes, func(n node) bool { return setterOf(n.Type) != "" })
		for _, n := range doc.All[:len(doc.Nodes)] {
			if canSwap && n.Disabled() && isOutput(n.Type) && !emit(doc.swapToBranch(n), toggleMode) {
				return
			}
		}
		for _, n := range doc.All {
			if n.Disabled() || n.Type != "PrimitiveBoolean" && n.Type != "ComfySwitchNode" && doc.Subgraphs[n.Type] == nil {
				continue
			}
			values := n.List()
			for i, value := range values {
				turnOn := func(_ *node, object rawjson.Object) []byte {
					return storeValues(object, slices.Concat(values[:i], []json.RawMessage{[]byte("true")}, values[i+1:]))
				}
				if string(value) == "false" && !emit([]*node{n}, turnOn) {
					return
				}
			}
		}
	}
}

func toggleMode(n *node, object rawjson.Object) []byte {
	mode := savedfile.Bypassed
	if n.Disabled() {
		mode = 0
	}
	object.Set("mode", rawjson.Encode(mode))
	return object.Bytes()
}

// swapToBranch lists, in the order of the file, the nodes to toggle so that only a top-level output and what feeds it run.
func (d document) swapToBranch(output *node) []*node {
	branch, toggled := map[*node]bool{}, map[*node]bool{}
	for queue := []*node{output}; len(queue) > 0; queue = queue[1:] {
		if n := queue[0]; n != nil && !branch[n] {
			branch[n] = true
			for _, in := range n.Inputs {
				if l := d.Link(in.Link); l != nil {
					queue = append(queue, d.Node(l.From))
				}
			}
		}
	}
	// Some frontends disable every node in a subgraph together with the subgraph's own node.
	entered := map[*graph]bool{}
	var enable func(n *node)
	enable = func(n *node) {
		toggled[n] = true
		g := d.Subgraphs[n.Type]
		if g == nil || entered[g] {
			return
		}
		entered[g] = true
		if !slices.ContainsFunc(g.Nodes, func(inner node) bool { return !inner.Disabled() }) {
			for i := range g.Nodes {
				enable(&g.Nodes[i])
			}
		}
	}
	for _, n := range d.All[:len(d.Nodes)] {
		if branch[n] && n.Disabled() {
			enable(n)
		} else if !branch[n] && !n.Disabled() && !PageOnly(n.Type) {
			toggled[n] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(d.All), func(n *node) bool { return !toggled[n] })
}
