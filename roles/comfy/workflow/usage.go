package workflow

import "slices"

// EndLoop is the node type that closes a loop. Whatever feeds it runs with the loop, even if it leads to no output.
const EndLoop = "EndLoop"

// InputID names one input of one node.
type InputID struct{ Node, Input string }

// Usage says which parts of a graph contribute to an output.
type Usage struct {
	// Nodes holds the ids of the nodes that feed the output.
	Nodes map[string]bool
	// Targets maps the literal of a primitive or a switch to the names of the inputs that receive it.
	Targets map[InputID][]string
	// Operands maps a literal to the names of the inputs that are calculated from it.
	Operands map[InputID][]string
}

// Usage traces the graph from the given output nodes, or from every node that feeds no other if none
// is given. For a graph that is too complex to trace, every node counts as used.
func (g *Graph) Usage(outputs ...string) Usage {
	t := newTracer(g)
	u := Usage{Nodes: map[string]bool{}, Targets: map[InputID][]string{}, Operands: map[InputID][]string{}}
	hasLoop := false
	use := func(output *Node) {
		for _, n := range t.walk(output, func(n *Node) bool { return !u.Nodes[n.ID] }) {
			u.Nodes[n.ID], hasLoop = true, hasLoop || n.ClassType == "StartLoop"
		}
	}
	for _, output := range g.outputNodes(outputs) {
		use(output)
	}
	for _, n := range g.Nodes {
		if hasLoop && n.ClassType == EndLoop {
			use(n)
		}
	}
	for _, n := range g.Nodes {
		if !u.Nodes[n.ID] || t.forwarded(n) != nil || n.ClassType == "ComfyMathExpression" {
			continue
		}
		for i := range n.Inputs {
			if in := &n.Inputs[i]; in.Link != nil {
				t.recordLiterals(&u, n, in, leafName(in.Name), u.Targets, map[*Input]bool{})
			}
		}
	}
	if t.exhausted() {
		u = Usage{Nodes: map[string]bool{}}
		for _, n := range g.Nodes {
			u.Nodes[n.ID] = true
		}
	}
	return u
}

// recordLiterals adds target to the entries of the literals that determine input in of node n.
func (t *tracer) recordLiterals(u *Usage, n *Node, in *Input, target string, into map[InputID][]string, seen map[*Input]bool) {
	if seen[in] || !t.spend(1) {
		return
	}
	seen[in] = true
	if in.Link == nil {
		id := InputID{n.ID, in.Name}
		if len(into[id]) < maxListed && !slices.Contains(into[id], target) {
			into[id] = append(into[id], target)
		}
		return
	}
	from, ok := t.graph.Node(in.Link.Node)
	if !ok {
		return
	}
	if next := t.forwarded(from); next != nil {
		t.recordLiterals(u, from, next, target, into, seen)
		return
	}
	if from.ClassType == "ComfyMathExpression" && t.spend(len(from.Inputs)) {
		for i := range from.Inputs {
			t.recordLiterals(u, from, &from.Inputs[i], target, u.Operands, seen)
		}
	}
}
