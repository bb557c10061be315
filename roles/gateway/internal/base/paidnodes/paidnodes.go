// Package paidnodes finds a prompt's paid API nodes, the texts that reach them, and their prices.
//
// A price comes from the JSONata formula in a node's definition, as the badge on ComfyUI's canvas does (badge.go).
// Untrusted machines report those definitions, so each formula runs in a limited subprocess (formula.go).
package paidnodes

import (
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func isPaid(n *workflow.Node, info *workflow.ObjectInfo) bool {
	class, known := info.Class(n.ClassType)
	return known && class.APINode
}

// outputNodes returns the nodes that ComfyUI runs a prompt for. A node of an unknown type may be one.
func outputNodes(g *workflow.Graph, info *workflow.ObjectInfo) (ids []string) {
	for _, n := range g.Nodes {
		if class, known := info.Class(n.ClassType); !known || class.OutputNode || n.ClassType == workflow.EndLoop {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Running returns the paid nodes that ComfyUI would run for these outputs, or for all if none is given.
func Running(g *workflow.Graph, info *workflow.ObjectInfo, outputs []string) []*workflow.Node {
	paid := slices.DeleteFunc(slices.Clone(g.Nodes), func(n *workflow.Node) bool { return !isPaid(n, info) })
	if len(paid) == 0 {
		return nil
	}
	if len(outputs) == 0 {
		outputs = outputNodes(g, info)
	}
	used := g.Usage(outputs...).Nodes
	return slices.DeleteFunc(paid, func(n *workflow.Node) bool { return !used[n.ID] })
}

// upstream returns the given nodes and all that feed them, through both branches of a switch.
func upstream(g *workflow.Graph, ids ...string) (nodes []*workflow.Node) {
	seen := map[string]bool{}
	for queue := slices.Clone(ids); len(queue) > 0; queue = queue[1:] {
		n, ok := g.Node(queue[0])
		if !ok || seen[n.ID] {
			continue
		}
		seen[n.ID], nodes = true, append(nodes, n)
		for _, in := range n.Inputs {
			if in.Link != nil {
				queue = append(queue, in.Link.Node)
			}
		}
	}
	return nodes
}

// Texts returns the typed texts of the paid nodes that lead to an output, and of every node that feeds them.
func Texts(g *workflow.Graph, info *workflow.ObjectInfo) (texts []workflow.InputID) {
	var paid []string
	for _, n := range upstream(g, outputNodes(g, info)...) {
		if isPaid(n, info) {
			paid = append(paid, n.ID)
		}
	}
	for _, n := range upstream(g, paid...) {
		class, _ := info.Class(n.ClassType)
		for _, in := range n.Inputs {
			if spec, _ := class.Input(in.Name); spec.Type == "STRING" && in.Link == nil {
				texts = append(texts, workflow.InputID{Node: n.ID, Input: in.Name})
			}
		}
	}
	return texts
}
