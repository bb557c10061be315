package widgets

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

const (
	maxSteps = 2_000_000 // for all Locate calls on one workflow
	maxHops  = 100       // links between an input and its widget
)

// Widget is the place where a user edits a value.
type Widget struct {
	// ID is the same for all inputs that get their value from this widget.
	ID ID
	// Fixed reports that its "control after generate" is set to fixed.
	Fixed  bool
	copies []rawjson.Span
}

// ID identifies a widget within one Workflow.
type ID struct {
	node int
	name string
}

// scope is one instance of a graph.
type scope struct {
	*graph
	host   *node // the subgraph node in parent; nil at the top level
	parent *scope
	shared bool // the definition has other instances
}

// holder is a node that may store a value.
type holder struct {
	node   *node
	name   string
	shared bool
	copies []rawjson.Span // nil if the node has no such value, or if its position is not certain
	empty  bool           // the node certainly has no such value
}

// Locate finds the widget that a literal input of a prompt node got its value from. It reports false
// unless that widget is certain and holds the input's value.
func (w *Workflow) Locate(prompted *workflow.Node, input workflow.Input) (Widget, bool) {
	s, n := w.find(prompted.ID)
	if n == nil || !w.spend(len(prompted.Inputs)+len(n.values)+len(n.named)) {
		return Widget{}, false
	}
	own := holder{node: n, name: input.Name, shared: s.shared, copies: w.ownValue(n, prompted, input.Name)}
	chain, ok := w.follow(s, own)
	if !ok {
		return Widget{}, false
	}
	outermost, fixed := chain[len(chain)-1], w.isFixed(chain)
	for chain[len(chain)-1].empty { // the value then comes from further inside
		chain = chain[:len(chain)-1]
	}
	owner := chain[len(chain)-1]
	if !w.holds(owner, input.Raw) || outermost.empty && owner.shared {
		return Widget{}, false
	}
	widget := Widget{ID: ID{outermost.node.Start, outermost.name}, Fixed: fixed, copies: owner.copies}
	for _, inner := range chain[:len(chain)-1] { // the frontend displays these, but does not send them
		if !inner.shared && w.holds(inner, input.Raw) {
			widget.copies = append(widget.copies, inner.copies...)
		}
	}
	return widget, true
}

// isFixed reads the outermost control that follows a value. Subgraph nodes usually save none.
func (w *Workflow) isFixed(chain []holder) bool {
	for _, h := range slices.Backward(chain) {
		if len(h.copies) == 0 {
			continue
		}
		if next := slices.Index(h.node.values, h.copies[0]) + 1; next > 0 && next < len(h.node.values) {
			if control := w.bytes(h.node.values[next]); savedfile.IsControl(control) {
				return string(control) == `"fixed"`
			}
		}
	}
	return false
}

// Exhausted reports whether the workflow was too complex, so that Locate failed for lack of time.
func (w *Workflow) Exhausted() bool { return w.steps < 0 }

func (w *Workflow) spend(steps int) bool {
	w.steps -= 1 + steps
	return !w.Exhausted()
}

// find resolves a prompt's node id: "75:62" is node 62 in the subgraph of node 75.
func (w *Workflow) find(id string) (*scope, *node) {
	s := &scope{graph: w.root}
	for w.spend(0) {
		first, rest, nested := strings.Cut(id, ":")
		n := s.nodes[savedfile.Scalar(first)]
		if n == nil || !nested {
			return s, n
		}
		definition := w.subgraphs[n.Type]
		if definition == nil {
			break
		}
		s, id = &scope{definition, n, s, s.shared || w.instances[n.Type] > 1}, rest
	}
	return nil, nil
}

// follow lists the holders of a value, from the node that uses it outwards.
func (w *Workflow) follow(s *scope, own holder) ([]holder, bool) {
	chain := []holder{own}
	linkID := own.node.links[own.name]
	if linkID == "" && s.host != nil && w.spend(len(s.host.Properties.ProxyWidgets)) {
		// Older frontends show an inner widget on the subgraph node without linking it.
		showsOwn := func(p []savedfile.Scalar) bool { return len(p) > 1 && p[0] == own.node.ID && string(p[1]) == own.name }
		if i := slices.IndexFunc(s.host.Properties.ProxyWidgets, showsOwn); i >= 0 {
			if proxy := w.holderAt(s, string(own.node.ID)+":"+own.name, i); !proxy.empty {
				chain = append(chain, proxy)
			}
		}
	}
	for hops := 0; linkID != ""; hops++ {
		l := s.Link(linkID)
		if l == nil || hops == maxHops || !w.spend(0) {
			return nil, false
		}
		origin := s.nodes[l.From]
		switch {
		case l.From == savedfile.Inlet && s.host != nil && l.FromSlot.Index() < len(s.Inputs):
			name := s.Inputs[l.FromSlot.Index()].Name
			chain = append(chain, w.promoted(s, name))
			s, linkID = s.parent, s.host.links[name]
		case origin == nil:
			return nil, false
		case origin.Disabled() && len(origin.links) == 0:
			return chain[:1], true // nothing arrives, so the frontend sends the node's own value
		case origin.Type == "PrimitiveNode":
			return append(chain, holder{node: origin, shared: s.shared, copies: w.copiesAt(origin, 0, "value")}), true
		case origin.Type == "Reroute" && len(origin.links) == 1:
			for _, next := range origin.links {
				linkID = next
			}
		default:
			return nil, false
		}
	}
	return chain, true
}

// promoted returns the value that a subgraph node stores for one of the subgraph's inputs.
func (w *Workflow) promoted(s *scope, name string) holder {
	host := s.host
	unknown := holder{node: host, name: name, shared: s.parent.shared}
	switch {
	case !w.spend(len(host.named) + len(host.Properties.ProxyWidgets) + len(s.Inputs)):
		return unknown
	case len(host.values) == 0:
		return w.holderAt(s, name, -1)
	}
	names := host.ValueNames(s.Graph)
	if names != nil && (len(host.Properties.ProxyWidgets) > 0 || len(names) == len(host.values)) {
		return w.holderAt(s, name, slices.Index(names, name))
	}
	if at := w.positionByName(host, name); at >= 0 {
		return w.holderAt(s, name, at)
	}
	unknown.empty = len(host.named) == len(host.values) && indexOfKey(host.named, name) < 0
	return unknown
}

// holderAt returns value i of the subgraph node of s. i may be out of range.
func (w *Workflow) holderAt(s *scope, name string, i int) holder {
	copies := w.copiesAt(s.host, i, name)
	return holder{s.host, name, s.parent.shared, copies, copies == nil || rawjson.IsNull(w.bytes(copies[0]))}
}

// holds reports whether every copy that h has equals value. A seed's copy by name may differ: a script that
// draws one while queueing updates only widgets_values.
func (w *Workflow) holds(h holder, value json.RawMessage) bool {
	for i, span := range h.copies {
		drawn := i > 0 && workflow.IsSeed(span.Key)
		if !w.spend((span.End-span.Start)/256) || !drawn && !Equal(w.bytes(span), value) {
			return false
		}
	}
	return h.copies != nil
}

func indexOfKey(spans []rawjson.Span, key string) int {
	if key == "" {
		return -1
	}
	return slices.IndexFunc(spans, func(s rawjson.Span) bool { return s.Key == key })
}

// Equal compares two widget values; 1 equals 1.0.
func Equal(a, b json.RawMessage) bool {
	x, errA := strconv.ParseFloat(strings.TrimSpace(string(a)), 64)
	y, errB := strconv.ParseFloat(strings.TrimSpace(string(b)), 64)
	if errA == nil || errB == nil {
		return errA == nil && errB == nil && x == y
	}
	return rawjson.Scalar(a) == rawjson.Scalar(b)
}
