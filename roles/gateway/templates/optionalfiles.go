package templates

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// OptionalFile is an input of a model that can be filled or emptied by changing only a workflow's top level.
type OptionalFile struct {
	Loader  saved.Loader
	Filled  bool
	Targets []saved.Target // the inputs of the prompt that get the file
	Kind    FieldKind
	Role    FieldRole
	Number  int    // by which the model knows it if all earlier ones are filled; 0 for a frame
	Name    string // that the instructor gave its role; "" if none
}

// Label returns a name such as "End image" or "Image 3".
func (f OptionalFile) Label() string {
	if f.Number == 0 {
		return capitalise(words(string(f.Role)))
	}
	return fmt.Sprintf("%s %d", capitalise(string(f.Kind)), f.Number)
}

// fileSeries describes the inputs of a model that take files of one role.
type fileSeries struct {
	role      FieldRole
	kind      FieldKind
	inputType string
	name      *regexp.Regexp
	limit     int // 1 if they aren't numbered
}

var allFileSeries = []fileSeries{
	{RoleStartImage, KindImage, "IMAGE", regexp.MustCompile(`^(start|first)_(image|frame)$`), 1},
	{RoleEndImage, KindImage, "IMAGE", regexp.MustCompile(`^(end|last)_(image|frame)$`), 1},
	{RoleImage, KindImage, "IMAGE", regexp.MustCompile(`image_?\d+$`), 9},
	{RoleAudio, KindAudio, "AUDIO", regexp.MustCompile(`audio_?\d+$`), 3},
}

// OptionalFiles lists a workflow's optional files, role by role in the model's order, with the filled ones first.
// g is its prompt. The workflow must be one that converts exactly.
func OptionalFiles(raw []byte, g *workflow.Graph, info *workflow.ObjectInfo, outputs []string) (files []OptionalFile) {
	used := g.Usage(outputs...).Nodes
	models := slices.DeleteFunc(slices.Clone(g.Nodes), func(n *workflow.Node) bool { return !used[n.ID] || !isLocalModel(n.ClassType, info) })
	w := wiring{raw: raw, graph: g, info: info}
	for _, series := range allFileSeries {
		if _, known := info.Class(saved.LoaderNodes[series.inputType].Class); known {
			files = append(files, w.optionalFiles(series, models)...)
		}
	}
	return files
}

func isLocalModel(name string, info *workflow.ObjectInfo) bool {
	class, known := info.Class(name)
	return known && !class.APINode && slices.ContainsFunc(class.Outputs, func(output json.RawMessage) bool {
		return slices.Contains([]string{"CONDITIONING", "LATENT"}, rawjson.Scalar(output))
	})
}

// inputs returns those of a node's definition that belong to the series. A reference video's soundtrack doesn't.
func (s fileSeries) inputs(n *workflow.Node, info *workflow.ObjectInfo) []workflow.InputSpec {
	class, _ := info.Class(n.ClassType)
	return slices.DeleteFunc(class.Live(n), func(in workflow.InputSpec) bool {
		return in.Type != s.inputType || !s.name.MatchString(in.Name) || strings.Contains(in.Name, "video")
	})
}

// wiring finds the top-level sockets through which files reach a prompt's inputs.
type wiring struct {
	raw   []byte
	graph *workflow.Graph
	info  *workflow.ObjectInfo
	doc   *savedfile.Document // parsed on first use
}

// optionalFiles returns the inputs of a series that follow its last required file. Several nodes, such as a positive and a
// negative encoder, get the same files if they have the same ones now.
func (w *wiring) optionalFiles(series fileSeries, models []*workflow.Node) (files []OptionalFile) {
	nodes := slices.DeleteFunc(slices.Clone(models), func(n *workflow.Node) bool { return len(series.inputs(n, w.info)) == 0 })
	if len(nodes) == 0 {
		return nil
	}
	if w.doc == nil {
		w.doc, _ = savedfile.Parse(w.raw) // It has been converted.
	}
	inputs, filled := series.inputs(nodes[0], w.info), 0
	for _, in := range inputs {
		from := linkedNode(nodes[0], in.Name)
		if slices.ContainsFunc(nodes, func(n *workflow.Node) bool {
			return n.ClassType != nodes[0].ClassType || linkedNode(n, in.Name) != from
		}) {
			return nil
		}
	}
	reached := w.traceSubgraphSockets(series.inputType)
	for position, in := range inputs {
		from := linkedNode(nodes[0], in.Name)
		f := OptionalFile{Loader: saved.Loader{Type: series.inputType}, Filled: from != "", Kind: series.kind, Role: series.role}
		for _, n := range nodes {
			f.Targets = append(f.Targets, saved.Target{Node: n.ID, Input: in.Name})
		}
		isOptional := in.Section == workflow.Optional && w.findSockets(&f, reached, nodes) && w.findLoader(&f, from)
		isOptional = isOptional && (series.limit > 1 || len(f.Loader.Sockets) == 1) // Separate nodes may make separate shots.
		if f.Filled {
			isSpare := isOptional && position == filled && !slices.ContainsFunc(f.Targets, w.isRequired) && (series.role == RoleAudio || series.role == RoleImage && filled > 0)
			isOptional = isSpare || isOptional && w.doc.Node(savedfile.Scalar(from)).Properties.Optional == "true"
			files = slices.DeleteFunc(files, func(earlier OptionalFile) bool { return !isOptional || !earlier.Filled })
			filled++
		}
		if isOptional {
			files = append(files, f)
		}
	}
	required := filled - len(slices.DeleteFunc(slices.Clone(files), func(f OptionalFile) bool { return !f.Filled }))
	files = files[:min(len(files), max(series.limit, filled)-required)]
	for i := range files {
		if series.limit > 1 {
			files[i].Number = required + i + 1
		}
		files[i].Loader.Title = files[i].Label()
	}
	return files
}

// linkedNode returns the ID of the node that feeds an input, or "".
func linkedNode(n *workflow.Node, input string) string {
	if in, ok := n.Input(input); ok && in.Link != nil {
		return in.Link.Node
	}
	return ""
}

// fedInputs returns the inputs that a node feeds.
func fedInputs(g *workflow.Graph, id string) (targets []saved.Target) {
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil && in.Link.Node == id {
				targets = append(targets, saved.Target{Node: n.ID, Input: in.Name})
			}
		}
	}
	return targets
}

// maxTracedSockets limits the work for a workflow with many subgraph nodes.
const maxTracedSockets = 100

// traceSubgraphSockets returns the inputs that each socket of a subgraph node leads to, by converting a copy of the
// workflow that has a loader on every one.
func (w *wiring) traceSubgraphSockets(inputType string) map[saved.Socket][]saved.Target {
	var probes []saved.Loader
	for _, n := range w.doc.Nodes {
		if g := w.doc.Subgraphs[n.Type]; g != nil && !n.Disabled() {
			for _, in := range g.Inputs {
				if slices.Contains(strings.Split(string(in.Type), ","), inputType) && len(probes) < maxTracedSockets {
					probes = append(probes, saved.Loader{Type: inputType, Sockets: []saved.Socket{{Node: string(n.ID), Name: in.Name}}})
				}
			}
		}
	}
	if len(probes) == 0 {
		return nil
	}
	probed, _ := saved.WithLoaders(w.raw, probes) // If a step fails, so does the last, and no socket leads anywhere.
	nodes, _ := saved.Prompt(probed, w.info)
	g, err := workflow.ParseGraph(rawjson.Encode(nodes))
	if err != nil {
		return nil
	}
	reached := map[saved.Socket][]saved.Target{}
	for _, probe := range probes {
		reached[probe.Sockets[0]] = fedInputs(g, probe.ID)
	}
	return reached
}

// findSockets reports whether each of a file's targets has a top-level socket, and adds the inputs of other nodes that
// it feeds. A top-level model must take an image already: a text-to-video template may load weights that can't use one.
func (w *wiring) findSockets(f *OptionalFile, reached map[saved.Socket][]saved.Target, nodes []*workflow.Node) bool {
	isOther := func(t saved.Target) bool {
		return t.Input != f.Targets[0].Input && slices.ContainsFunc(nodes, func(n *workflow.Node) bool { return n.ID == t.Node })
	}
	for i, t := range f.Targets {
		socket, found := saved.Socket{Node: t.Node, Name: t.Input}, w.doc.Node(savedfile.Scalar(t.Node)) != nil && w.takesImage(nodes[i])
		for s, targets := range reached {
			if slices.Contains(targets, t) {
				socket, found = s, !slices.ContainsFunc(targets, isOther)
			}
		}
		if !found {
			return false
		}
		if !slices.Contains(f.Loader.Sockets, socket) {
			f.Loader.Sockets = append(f.Loader.Sockets, socket)
			f.Targets = append(f.Targets, without(reached[socket], f.Targets)...)
		}
	}
	return !slices.ContainsFunc(f.Targets, func(t saved.Target) bool { _, exists := w.graph.Node(t.Node); return !exists })
}

func without(all, some []saved.Target) []saved.Target {
	return slices.DeleteFunc(slices.Clone(all), func(t saved.Target) bool { return slices.Contains(some, t) })
}

func (w *wiring) isRequired(t saved.Target) bool {
	n, _ := w.graph.Node(t.Node) // findSockets has checked it.
	class, _ := w.info.Class(n.ClassType)
	return !slices.ContainsFunc(class.Live(n), func(in workflow.InputSpec) bool { return in.Name == t.Input && in.Section == workflow.Optional })
}

func (w *wiring) takesImage(n *workflow.Node) bool {
	class, _ := w.info.Class(n.ClassType)
	return slices.ContainsFunc(class.Live(n), func(in workflow.InputSpec) bool { return in.Type == "IMAGE" && linkedNode(n, in.Name) != "" })
}

// findLoader reports whether a file's sockets are all free, or all linked to a loader that feeds nothing else. That
// loader must be the prompt's node from, or be muted if there is none.
func (w *wiring) findLoader(f *OptionalFile, from string) bool {
	var origins []savedfile.Scalar
	for _, s := range f.Loader.Sockets {
		if link := w.doc.Link(w.doc.Node(savedfile.Scalar(s.Node)).Input(s.Name).Link); link != nil {
			origins = append(origins, link.From)
		}
	}
	if len(origins) == 0 {
		return from == ""
	}
	links := slices.DeleteFunc(slices.Clone(w.doc.Links), func(l savedfile.Link) bool { return l.From != origins[0] })
	n, isShared := w.doc.Node(origins[0]), len(links) != len(origins)
	if n == nil || n.Type != saved.LoaderNodes[f.Loader.Type].Class || isShared || len(origins) != len(f.Loader.Sockets) || len(slices.Compact(origins)) > 1 {
		return false
	}
	f.Loader.ID = string(n.ID)
	return from == f.Loader.ID && len(without(fedInputs(w.graph, from), f.Targets)) == 0 || from == "" && n.Mode == savedfile.Muted
}
