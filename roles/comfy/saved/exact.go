package saved

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// ExactPrompt returns the prompt that ComfyUI's page sends for a workflow once it is repaired (see Repair). If
// that isn't certain, it returns an Invalid error whose message says why in a sentence.
//
// A page picks from each {a|b} at random, and ExactPrompt returns one of those prompts. A result of WithValues
// has no such choices. Nodes keep their ids, although a page renumbers those that two subgraphs share.
// A file that hasn't been chosen has an empty name.
func ExactPrompt(raw []byte, info *workflow.ObjectInfo) (map[string]Node, error) {
	raw, problems := Repair(raw)
	if len(problems) > 0 {
		return nil, cluster.Errorf(cluster.Invalid, "This workflow must be checked in ComfyUI: %s.", problems[0])
	}
	doc, err := parse(raw)
	if err != nil {
		return nil, unreadable(err)
	}
	m, err := convert(doc, info)
	if err != nil {
		return nil, unreadable(err)
	}
	if err := m.checkGraph(&doc.Graph, map[*graph]bool{}); err != nil {
		return nil, err
	}
	if len(m.out) == 0 {
		return nil, cluster.Errorf(cluster.Invalid, "This workflow has no nodes to run.")
	}
	expander, promoted := newExpander(raw), doc.promoted()
	for _, p := range m.placed {
		if err := m.finish(p, promoted, expander); err != nil {
			return nil, err
		}
	}
	if m.fuel <= 0 {
		return nil, unreadable(errLoop)
	}
	return m.out, nil
}

// nodeName identifies a node in a message.
func nodeName(n *node) string {
	return fmt.Sprintf("node %s (%s)", cluster.Plain(string(n.ID), 20), cluster.Plain(cmp.Or(string(n.Title), n.Type), 60))
}

// decline returns the error for a node that only a page can convert.
func decline(n *node, reason string) error {
	return cluster.Errorf(cluster.Invalid, "Only ComfyUI can queue this workflow, because %s %s.", nodeName(n), reason)
}

// pagePattern matches the parts of a file name that a page fills in: its local time, or another node's value.
var pagePattern = regexp.MustCompile(`%(date:[^%]*|[^%.]*\.[^%.]*)%`)

// finish does to a node of the prompt what a page does when it queues it.
func (m *maker) finish(p placement, promoted map[nodeWidget]bool, expander *promptExpander) error {
	out := m.out[p.id]
	for _, w := range m.read(p.node).widgets {
		value := out.Inputs[w.name]
		if workflow.ParseLink(value) != nil {
			continue
		}
		if options := customOptions(p.node); !fitsWidget(w.spec, value) || options != nil && !slices.Contains(options, rawjson.Scalar(value)) {
			return decline(p.node, fmt.Sprintf("has no usable value for %.40q", w.name))
		}
		holder := m.holder(p, w.name, promoted)
		if n, isNumber := numberOf(value); isNumber {
			if holder != nil && holder != p.node && !keepsNumber(w.spec, n) {
				return decline(p.node, "rounds the value of a primitive node")
			}
			out.Inputs[w.name] = pageNumber(n)
		}
		switch text, isText := rawjson.Text(value); {
		case !isText || holder == nil:
		case w.name == "filename_prefix" && pagePattern.MatchString(text):
			return decline(p.node, "has a file name that the browser fills in, such as %date:yyyy%")
		case optionsOf(w.spec).DynamicPrompts:
			expanded := expander.expand(text, 0)
			if expander.tooDeep || expanded != text && w.name != w.spec.Name {
				return decline(p.node, "has a text with braces or comments that only the browser can expand")
			}
			out.Inputs[w.name] = rawjson.Quote(expanded)
		}
	}
	class, _ := m.info.Class(p.node.Type) // checkGraph has found it
	out.Meta = map[string]string{"title": cmp.Or(string(p.node.Title), class.DisplayName, class.Name)}
	m.out[p.id] = out
	return nil
}

// fitsWidget reports whether a value has the type that its widget holds.
func fitsWidget(spec workflow.InputSpec, value json.RawMessage) bool {
	_, isNumber := numberOf(value)
	text, isText := rawjson.Text(value)
	isBoolean := string(value) == "true" || string(value) == "false"
	switch optionsOf(spec).WidgetType {
	case "INT", "FLOAT":
		return isNumber
	case "BOOLEAN":
		return isBoolean
	case "STRING", "COLOR":
		return isText
	case workflow.TypeCombo: // A page renames the samplers of early versions.
		return isNumber || isBoolean || isText && (spec.Name != "sampler_name" || !strings.HasPrefix(text, "sample_"))
	}
	type option struct{ Key string }
	var dynamic struct{ Options []option }
	return isText && json.Unmarshal(spec.Config, &dynamic) == nil && slices.Contains(dynamic.Options, option{text})
}

// nodeWidget identifies a widget.
type nodeWidget struct {
	node *node
	name string
}

// promoted returns the inner widgets in all proxyWidgets. A page turns them into subgraph fields.
func (d document) promoted() map[nodeWidget]bool {
	out := map[nodeWidget]bool{}
	for _, n := range d.All {
		for _, entry := range n.Properties.ProxyWidgets {
			if g := d.Subgraphs[n.Type]; g != nil && showsInnerWidget(entry) {
				out[nodeWidget{g.Node(entry[0]), string(entry[1])}] = true
			}
		}
	}
	return out
}

// holder returns the node that stores the value that a page finds in a widget: the widget's own node, or a
// primitive node. It returns nil if the page takes the value from a link or a subgraph field instead.
func (m *maker) holder(p placement, name string, promoted map[nodeWidget]bool) *node {
	in, holder := p.node.Input(name), p.node
	if m.follow(p.scope, in.Link, in.Type) != nil {
		holder, name = p.scope.Node(p.scope.Link(in.Link).From), "value"
		if holder == nil || holder.Type != "PrimitiveNode" {
			return nil
		}
	}
	if promoted[nodeWidget{holder, name}] {
		return nil
	}
	return holder
}

// Reasons that several checks give.
const (
	otherVersion = "was saved with other settings than it has in this version of ComfyUI"
	ownControls  = "has controls that work only in the browser"
)

// checkGraph declines a graph that a page may convert differently. checked holds the subgraphs that have passed.
func (m *maker) checkGraph(g *graph, checked map[*graph]bool) error {
	top := len(checked) == 0
	checked[g] = true
	if err := m.checkLinks(g); err != nil {
		return err
	}
	for i := range g.Nodes {
		n := &g.Nodes[i]
		inner := m.subgraphs[n.Type]
		var reason string
		switch {
		case slices.Contains([]string{"Note", "MarkdownNote", "Reroute", "PrimitiveNode"}, n.Type):
		case inner != nil && n.Disabled():
			if !top && slices.ContainsFunc(inner.Nodes, func(n node) bool { return !n.Disabled() }) {
				reason = "is a disabled subgraph inside another one" // a page sends its nodes anyway
			}
		case inner != nil:
			if !checked[inner] {
				if err := m.checkGraph(inner, checked); err != nil {
					return err
				}
			}
			reason = m.subgraphDoubt(n, inner)
		case !n.Disabled() || PageOnly(n.Type):
			reason = m.nodeDoubt(n)
		}
		if reason != "" {
			return decline(n, reason)
		}
	}
	return nil
}

// checkLinks declines a graph whose list of links disagrees with its nodes, or in which a primitive
// node feeds anything but a widget.
func (m *maker) checkLinks(g *graph) error {
	if len(g.Links) > workflow.MaxNodes {
		return unreadable(errLoop)
	}
	nodes := map[id]*node{}
	for i := range g.Nodes {
		n := &g.Nodes[i]
		if nodes[n.ID] != nil {
			return decline(n, "has the same number as another node")
		}
		nodes[n.ID] = n
		for _, in := range n.Inputs {
			if l := g.Link(in.Link); l != nil && l.To != n.ID {
				return decline(n, "has a damaged link")
			}
		}
	}
	for _, l := range g.Links {
		from, to := nodes[l.From], nodes[l.To]
		if from != nil && from.Type == "PrimitiveNode" && l.To == savedfile.Outlet {
			return decline(from, "is a primitive node that isn't linked directly to a setting")
		}
		if to == nil || m.fuel <= 0 {
			continue
		}
		at := slices.IndexFunc(to.Inputs, func(in slot) bool { return in.Link == l.ID })
		switch slotAt := l.ToSlot.Index(); {
		case at < 0 && slotAt < len(to.Inputs) && g.Link(to.Inputs[slotAt].Link) != nil: // a leftover of a replaced link
		case at < 0 || from == nil && l.From != savedfile.Inlet:
			return decline(to, "has a damaged link")
		case from != nil && from.Type == "PrimitiveNode" && !to.Disabled():
			if _, isWidget := m.read(to).widget(to.Inputs[at].Name); !isWidget {
				return decline(from, "is a primitive node that isn't linked directly to a setting")
			}
			replaces := string(from.Properties.Replaces) == "true" && strings.Contains(variable(from), "%")
			if m.fuel -= weight(from); from.Disabled() || len(from.List()) == 0 || replaces {
				return decline(from, "is a primitive node whose value the browser decides")
			}
		}
	}
	return nil
}

// subgraphDoubt returns why a page may give a subgraph node's fields other values, or "".
func (m *maker) subgraphDoubt(n *node, g *graph) string {
	for _, in := range g.Inputs {
		if m.fuel -= 1 + len(g.Nodes)/10; m.fuel <= 0 {
			return ""
		}
		if hasField(g, in.Name) != slices.ContainsFunc(fedBy(g, in.Name), m.isWidgetInput) {
			return otherVersion
		}
	}
	values := n.List()
	for i, name := range n.ValueNames(g) {
		if i < len(values) && name != "" && !isSet(values[i]) && n.Input(name).Link == "" && !m.feedsFile(g, name) {
			return fmt.Sprintf("has no usable value for %.40q", name)
		}
	}
	for i, entry := range n.Properties.ProxyWidgets {
		if !showsInnerWidget(entry) || strings.HasPrefix(string(entry[1]), "$$") { // a preview
			continue
		}
		inner, name := g.Node(entry[0]), string(entry[1])
		if inner == nil {
			continue
		}
		nested := m.subgraphs[inner.Type]
		if i < len(values) && !isSet(values[i]) && m.isFile(inner, name) {
			continue // The inner node's file applies.
		}
		if i < len(values) && !sameValue(values[i], m.widgets(inner)[name]) || nested != nil && !hasField(nested, name) {
			return "stores its settings in a way that differs between versions of ComfyUI"
		}
	}
	return ""
}

func hasField(g *graph, name string) bool {
	return slices.ContainsFunc(g.Fields(), func(f field) bool { return f.Name == name })
}

// isWidgetInput reports whether a page has a widget for an input.
func (m *maker) isWidgetInput(in nodeInput) bool {
	if g := m.subgraphs[in.node.Type]; g != nil {
		return hasField(g, in.input.Name)
	}
	_, found := m.read(in.node).widget(in.input.Name)
	return found
}

// scriptedType matches the input types for which the frontend has a widget that is more than a plain value.
var scriptedType = regexp.MustCompile(`^(AUDIO_RECORD|AUDIO_UI|BOUNDING_BOX(ES)?|CHART|COLORS|COMPOSITOR|CURVE|GALLERIA|` +
	`LOAD_3D\w*|MARKDOWN|PAINTER|RANGE|TEXTAREA|VIDEO_EDIT|WEBCAM|\w+_PREVIEW|COMFY_DYNAMIC(GROUP|SLOT)_V3|COMFY_BRANCH\w+)$`)

// scriptedClass matches ComfyUI's own nodes to which the frontend adds values.
var scriptedClass = regexp.MustCompile(`^(Painter|SaveGLB|CameraAngle|CreateCameraInfo|(Load|Preview|Save)(3D|GaussianSplat|PointCloud)\w*)$`)

// nodeDoubt returns why a page may send other values for a node, or "".
func (m *maker) nodeDoubt(n *node) string {
	class, known := m.info.Class(n.Type)
	switch {
	case PageOnly(n.Type) || known && FromPack(class):
		return "is from a node pack, whose scripts could change what is sent"
	case !known:
		return "isn't installed, or works only in the browser"
	case scriptedClass.MatchString(n.Type), n.Type == customCombo && customOptions(n) == nil:
		return ownControls
	}
	r := m.read(n)
	inputs := slices.Clone(class.Inputs)
	for _, w := range r.widgets {
		inputs = append(inputs, w.spec.Brings(r.out[w.name])...)
	}
	hasUpload, hasForced := false, false
	for _, in := range inputs {
		o := optionsOf(in)
		hasUpload, hasForced = hasUpload || in.Upload != "", hasForced || o.ForceInput
		if in.Section == workflow.Hidden || o.ForceInput || o.displayOnly() {
			continue
		}
		if in.UnknownKind() || in.Remote || in.Multiselect || scriptedType.MatchString(o.WidgetType) ||
			o.Socketless && !savedfile.IsWidget(o.WidgetType) || o.WidgetType == workflow.TypeCombo && o.hasControl(in.Name) {
			return ownControls
		}
	}
	// A page ignores surplus values, but they may belong to controls that it adds itself. Those of upload
	// buttons and previews are never sent, and the video nodes have gained settings in recent versions.
	surplus := slices.ContainsFunc(r.values, isSet) && !hasUpload && !slices.Contains([]string{"CreateVideo", "SaveVideo", "PreviewAny", "ImageCompare", customCombo}, n.Type)
	if r.shifted || len(r.named) > 0 || surplus || hasForced && len(r.values) > 0 {
		return otherVersion
	}
	return ""
}
