package workflow

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxTraceSteps bounds the work of one tracer. It allows a few dozen visits to every node of the
// largest graph; real workflows need a few thousand steps.
const maxTraceSteps = 40 * MaxNodes

// maxNameBytes bounds the ids, classes and input names that a tracer accepts, which keeps each step cheap.
const maxNameBytes = 256

// tracer follows a graph's links upstream. Once its budget is spent every lookup fails, and callers
// must discard what they found.
type tracer struct {
	graph      *Graph
	steps      int // remaining
	textBytes  int // remaining for computed strings
	typedBytes int // remaining for typed texts
	regexWork  int // remaining for searches
	inputs     map[*Node]map[string]*Input
	constants  map[Link]constant
	sizes      map[*Node]dimensions

	mode    sizeMode
	info    *ObjectInfo                // may be nil
	assumed []*Node                    // the unknown nodes whose size was guessed
	read    map[*Input]bool            // the literals that were evaluated, unless it is nil
	changed map[*Input]json.RawMessage // replaces the values of literals
}

func newTracer(g *Graph) *tracer {
	t := &tracer{
		graph:      g,
		steps:      maxTraceSteps,
		textBytes:  maxComputedText,
		typedBytes: maxTypedBytes,
		regexWork:  maxRegexWork,
		inputs:     map[*Node]map[string]*Input{},
		constants:  map[Link]constant{},
		sizes:      map[*Node]dimensions{},
	}
	if slices.ContainsFunc(g.Nodes, hasOverlongName) {
		t.steps = -1
	}
	return t
}

func hasOverlongName(n *Node) bool {
	return len(n.ID) > maxNameBytes || len(n.ClassType) > maxNameBytes || slices.ContainsFunc(n.Inputs, func(in Input) bool {
		return len(in.Name) > maxNameBytes || in.Link != nil && len(in.Link.Node) > maxNameBytes
	})
}

// spend takes n steps from the budget and reports whether any remain.
func (t *tracer) spend(n int) bool {
	t.steps -= n
	return !t.exhausted()
}

func (t *tracer) exhausted() bool { return t.steps < 0 }

// input returns the first of the named inputs that n has, or nil. n may be nil.
func (t *tracer) input(n *Node, names ...string) *Input {
	if n == nil || !t.spend(1) {
		return nil
	}
	byName, indexed := t.inputs[n]
	if !indexed {
		byName = make(map[string]*Input, len(n.Inputs))
		for i := range n.Inputs {
			byName[n.Inputs[i].Name] = &n.Inputs[i]
		}
		t.inputs[n] = byName
	}
	for _, name := range names {
		if in := byName[name]; in != nil {
			return in
		}
	}
	return nil
}

// linked reports whether one of the named inputs of n is a link.
func (t *tracer) linked(n *Node, names ...string) bool {
	for _, name := range names {
		if in := t.input(n, name); in != nil && in.Link != nil {
			return true
		}
	}
	return false
}

// switchClass matches nodes that run only one of their inputs, including those of node packs.
var switchClass = regexp.MustCompile(`(?i)switch|if_?else|^BranchNode$`)

// branch returns the input that a switch forwards, or nil if n is not a switch or chooses at run time.
func (t *tracer) branch(n *Node) *Input {
	if n.ClassType == "BranchNode" {
		return t.namedBranch(n)
	}
	if n.ClassType != "ComfySwitchNode" && n.ClassType != "ComfySoftSwitchNode" {
		return nil
	}
	onTrue, onFalse := t.input(n, "on_true"), t.input(n, "on_false")
	if n.ClassType == "ComfySoftSwitchNode" && (onTrue == nil || onFalse == nil) {
		return t.input(n, "on_true", "on_false")
	}
	switch selector := t.constantAt(n, "switch"); {
	case selector.kind != kindBool:
		return nil
	case selector.text == "true":
		return onTrue
	default:
		return onFalse
	}
}

// namedBranch is branch for a Branch node, which chooses one of its inputs by the name that the user gave it.
func (t *tracer) namedBranch(n *Node) *Input {
	var names struct {
		List []string `json:"__value__"`
	}
	selector, in := t.constantAt(n, "branch"), t.input(n, "branch_names")
	if selector.kind != kindString || in == nil || !t.spend(len(in.Raw)/64) || json.Unmarshal(in.Raw, &names) != nil {
		return nil
	}
	return t.input(n, "autogrow.branch"+strconv.Itoa(slices.Index(names.List, selector.text)))
}

// source returns the node and output slot that feed in, looking through switches. The node is nil
// if in is nil or a literal, or if its link leads nowhere.
func (t *tracer) source(in *Input) (*Node, int) {
	for in != nil && in.Link != nil && t.spend(1) {
		n, ok := t.graph.Node(in.Link.Node)
		if !ok {
			break
		}
		next := t.branch(n)
		if next == nil {
			return n, in.Link.Slot
		}
		in = next
	}
	return nil, 0
}

// upstream returns the node that feeds the first of the named inputs that n has, or nil.
func (t *tracer) upstream(n *Node, names ...string) *Node {
	from, _ := t.source(t.input(n, names...))
	return from
}

// ancestry is the part of a graph that feeds one output node.
type ancestry struct {
	nodes   []*Node        // in execution order, the output last
	certain map[*Node]bool // false behind a switch that chooses at run time
	media   map[*Node]bool // another node consumes its result as an image, video, audio or mesh
	video   map[*Node]bool // another node consumes its result as a video
}

var mediaInput = regexp.MustCompile(`(?i)image|video|audio|frame$|mesh|svg|3d`)

func (t *tracer) ancestry(output *Node) ancestry {
	a := ancestry{certain: map[*Node]bool{}, media: map[*Node]bool{output: true}, video: map[*Node]bool{}}
	a.nodes = t.walk(output, func(*Node) bool { return true })
	decided := func(n *Node) bool { return t.branch(n) != nil || !switchClass.MatchString(n.ClassType) }
	for _, n := range t.walk(output, decided) {
		a.certain[n] = true
	}
	for _, n := range a.nodes {
		for i := range n.Inputs {
			if in := &n.Inputs[i]; in.Link != nil && mediaInput.MatchString(in.Name) && !isLatentInput(in.Name) {
				from, _ := t.source(in)
				a.media[from] = true
				a.video[from] = a.video[from] || strings.HasPrefix(leafName(in.Name), "video")
			}
		}
	}
	return a
}

// walk lists root and the nodes that feed it, each after its own inputs. It skips the unused branch
// of a switch, and the inputs of nodes that enter rejects.
func (t *tracer) walk(root *Node, enter func(*Node) bool) []*Node {
	var order []*Node
	seen := map[*Node]bool{}
	var visit func(n *Node)
	visit = func(n *Node) {
		if seen[n] || !t.spend(1+len(n.Inputs)/8) {
			return
		}
		seen[n] = true
		if enter(n) {
			for _, in := range t.activeInputs(n) {
				if from, ok := t.graph.Node(in.Link.Node); ok {
					visit(from)
				}
			}
		}
		order = append(order, n)
	}
	visit(root)
	return order
}

// activeInputs lists the links that n evaluates. Latents come first, so that a walk reaches an
// earlier sampling pass before anything that only a later pass uses.
func (t *tracer) activeInputs(n *Node) []*Input {
	var latents, others []*Input
	chosen := t.branch(n)
	for i := range n.Inputs {
		in := &n.Inputs[i]
		switch {
		case in.Link == nil:
		case chosen != nil && in != chosen && in.Name != "switch" && in.Name != "branch":
		case isLatentInput(in.Name):
			latents = append(latents, in)
		default:
			others = append(others, in)
		}
	}
	return append(latents, others...)
}

func isLatentInput(name string) bool {
	return strings.Contains(name, "latent") || strings.HasPrefix(name, "samples") || name == "destination"
}

// leafName strips the prefix of a dynamic input: "sampling_mode.seed" becomes "seed".
func leafName(name string) string {
	return name[strings.LastIndexByte(name, '.')+1:]
}

// outputNodes resolves node ids. Without any ids it returns the nodes that feed no other node.
func (g *Graph) outputNodes(ids []string) []*Node {
	var out []*Node
	for _, id := range ids {
		if n, ok := g.Node(id); ok {
			out = append(out, n)
		}
	}
	if len(ids) > 0 {
		return out
	}
	consumed := map[string]bool{}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil {
				consumed[in.Link.Node] = true
			}
		}
	}
	for _, n := range g.Nodes {
		if !consumed[n.ID] {
			out = append(out, n)
		}
	}
	return out
}
