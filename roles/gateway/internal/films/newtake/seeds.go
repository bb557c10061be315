package newtake

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/paidnodes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// maxSeed is the largest new seed. Browsers keep it exact, and nodes that state no limit accept it.
const maxSeed = math.MaxInt32

// seedGroup holds the seeds that have one value. They stay equal, because a workflow may depend on that.
type seedGroup struct {
	inputs    []workflow.InputID
	value     json.RawMessage
	low, high int64 // the range that all of them accept
}

// seedGroups returns the seeds that affect any output of the job, including those in primitives and subgraphs.
// All outputs run again, so a branch that kept its seed would only repeat itself. A seed that only leads to text,
// such as a prompt enhancer's, would make it another shot, so it counts only if there is no other. The same
// goes for a paid node's fixed seed, which would buy its result again.
func (src *source) seedGroups() []seedGroup {
	direct, kept := src.nodesBeforeText(), src.nodesWithFixedPaidSeeds()
	groups := src.seedGroupsOf(func(node string) bool { return direct[node] && !kept[node] })
	if len(groups) == 0 && len(kept) > 0 {
		groups = src.seedGroupsOf(func(node string) bool { return direct[node] })
	}
	if len(groups) > 0 {
		return groups
	}
	return src.seedGroupsOf(func(string) bool { return true })
}

// nodesWithFixedPaidSeeds returns the paid nodes whose seed is set to fixed, and the primitives that hold such
// a seed. A class template's seeds are only examples.
func (src *source) nodesWithFixedPaidSeeds() map[string]bool {
	paid := paidnodes.Running(src.graph, src.info, src.request.PartialExecutionTargets)
	if len(paid) == 0 || src.draft == nil && !src.saved {
		return nil
	}
	nodes, widgetOf := map[string]bool{}, drawingOf(src.request.ExtraData, src.graph).widgetOf
	for _, n := range paid {
		for _, in := range n.Inputs {
			holder := workflow.InputID{Node: n.ID, Input: in.Name}
			if in.Link != nil {
				holder = workflow.InputID{Node: in.Link.Node, Input: "value"}
			}
			if workflow.IsSeed(in.Name) && widgetOf[holder].Fixed {
				nodes[holder.Node] = true
			}
		}
	}
	return nodes
}

// replacesFixedSeed reports whether new seeds replace one that is set to fixed in a saved workflow.
func (src *source) replacesFixedSeed(groups []seedGroup) bool {
	if !src.saved {
		return false
	}
	widgetOf := src.located
	if widgetOf == nil {
		widgetOf = drawingOf(src.request.ExtraData, src.graph).widgetOf
	}
	return slices.ContainsFunc(groups, func(g seedGroup) bool {
		return slices.ContainsFunc(g.inputs, func(id workflow.InputID) bool { return widgetOf[id].Fixed })
	})
}

// nodesBeforeText returns the nodes that reach an output without their result being turned into text.
func (src *source) nodesBeforeText() map[string]bool {
	consumed, reached := map[string]bool{}, map[string]bool{}
	for _, n := range src.graph.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil {
				consumed[in.Link.Node] = true
			}
		}
	}
	pending := slices.DeleteFunc(slices.Clone(src.graph.Nodes), func(n *workflow.Node) bool {
		class, _ := src.info.Class(n.ClassType)
		return consumed[n.ID] && (class == nil || !class.OutputNode || src.isText(&workflow.Link{Node: n.ID}) && templates.SavedMedia(n.ClassType) == "")
	})
	for ; len(pending) > 0; pending = pending[1:] {
		n := pending[0]
		if reached[n.ID] {
			continue
		}
		reached[n.ID] = true
		for _, in := range n.Inputs {
			if in.Link == nil || src.isText(in.Link) {
				continue
			}
			if from, ok := src.graph.Node(in.Link.Node); ok {
				pending = append(pending, from)
			}
		}
	}
	return reached
}

func (src *source) isText(l *workflow.Link) bool {
	n, ok := src.graph.Node(l.Node)
	if !ok {
		return false
	}
	class, _ := src.info.Class(n.ClassType)
	return class != nil && l.Slot >= 0 && l.Slot < len(class.Outputs) && string(class.Outputs[l.Slot]) == `"STRING"`
}

func (src *source) seedGroupsOf(counts func(node string) bool) (groups []seedGroup) {
	usage, found := src.graph.Usage(src.request.PartialExecutionTargets...), 0
	inForm, linked, groupOf := map[workflow.InputID]bool{}, src.linkedSeeds(), map[string]int{}
	for _, f := range src.allFields() {
		for _, t := range f.Targets {
			if f.Role == templates.RoleSeed {
				inForm[inputID(t)] = true
			}
		}
	}
	for _, n := range src.graph.Nodes {
		for _, in := range n.Inputs {
			id := workflow.InputID{Node: n.ID, Input: in.Name}
			if _, isNumber := number(in.Raw); !isNumber || !usage.Nodes[n.ID] || !counts(n.ID) {
				continue
			}
			if !inForm[id] && !workflow.IsSeed(in.Name) && !slices.ContainsFunc(usage.Targets[id], workflow.IsSeed) {
				continue
			}
			if found == maxFields || !src.canChange(id) {
				continue
			}
			found++
			at, known := groupOf[string(in.Raw)]
			if !known {
				at, groups = len(groups), append(groups, seedGroup{value: in.Raw, high: maxSeed})
				groupOf[string(in.Raw)] = at
			}
			groups[at].inputs = append(groups[at].inputs, id)
			for _, limited := range append(linked[n.ID], id) {
				groups[at].narrow(src.spec(limited))
			}
		}
	}
	return slices.DeleteFunc(groups, func(g seedGroup) bool { return g.low >= g.high })
}

// linkedSeeds returns, for each node, the seed inputs that get their value from it.
func (src *source) linkedSeeds() map[string][]workflow.InputID {
	ids := map[string][]workflow.InputID{}
	for _, n := range src.graph.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil && workflow.IsSeed(in.Name) {
				ids[in.Link.Node] = append(ids[in.Link.Node], workflow.InputID{Node: n.ID, Input: in.Name})
			}
		}
	}
	return ids
}

func (g *seedGroup) narrow(spec workflow.InputSpec) {
	limit := func(n *json.Number, absent int64) int64 {
		if n == nil {
			return absent
		}
		value, _ := n.Float64() // it is infinite if out of range
		return int64(min(max(value, 0), maxSeed))
	}
	g.low, g.high = max(g.low, limit(spec.Min, 0)), min(g.high, limit(spec.Max, maxSeed))
}

// newSeeds returns the edits that give job number draw of a batch its seeds. They depend only on the
// arguments, so a request that is sent again makes the same jobs.
func (src *source) newSeeds(groups []seedGroup, batch string, draw int) (edits []edit) {
	for i, g := range groups {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", batch, i))
		count := g.high - g.low + 1
		old, err := strconv.ParseInt(string(g.value), 10, 64)
		skipOld := err == nil && old >= g.low && old <= g.high
		if skipOld {
			count--
		}
		// Consecutive seeds give unrelated results, and are distinct even in a small range.
		seed := g.low + (int64(binary.BigEndian.Uint32(sum[:]))+int64(draw))%count
		if skipOld && seed >= old {
			seed++
		}
		for _, id := range g.inputs {
			edits = append(edits, edit{setting{Node: id.Node, Input: id.Input, Name: "Seed", Value: g.value}, strconv.AppendInt(nil, seed, 10)})
		}
	}
	return edits
}
