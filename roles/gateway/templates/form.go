package templates

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/paidnodes"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// Form lists the fields with which a template is used without its graph.
type Form struct {
	Fields      []Field  `json:"fields"`
	Others      []Field  `json:"others"`  // the settings that could be added as fields
	Outputs     []string `json:"outputs"` // the ids of the nodes whose results are shown
	Source      string   `json:"source"`  // where Fields come from, such as FormDerived
	OpensAsForm bool     `json:"opens_as_form"`
	// Outdated reports that the instructor's fields aren't used, because the template was replaced and lacks some.
	Outdated bool `json:"outdated,omitempty"`

	sizeSwitch []saved.Value // see findSizeSwitch
}

// Where a form's fields come from.
const (
	FormDerived = "derived"  // from the graph
	FormSaved   = "workflow" // from the workflow's own extra.linearData
	FormEdited  = "edited"   // from the instructor
)

// Field is one value of a form.
type Field struct {
	// Node and Widget identify the field, as in extra.linearData.
	Node     string    `json:"node"`
	Widget   string    `json:"widget"`
	Label    string    `json:"label"`
	NodeName string    `json:"node_name,omitempty"` // tells similar fields apart
	Kind     FieldKind `json:"kind"`
	Role     FieldRole `json:"role,omitempty"`
	// Value is the template's value. Numbers are text too, because seeds have 64 bits.
	Value   string   `json:"value"`
	Min     string   `json:"min,omitempty"`
	Max     string   `json:"max,omitempty"`
	Choices []string `json:"choices,omitempty"`
	// Targets are the inputs in the result of saved.Prompt that all receive the value.
	Targets []saved.Target `json:"targets,omitempty"`
	// PixelPower is set if the number scales both sides: the pixel count grows with this power of it.
	PixelPower int `json:"pixel_power,omitempty"`
	// Optional reports that a file may be left empty. The input Switch must then be false, and otherwise true.
	Optional bool         `json:"optional,omitempty"`
	Switch   saved.Target `json:"-"`

	isOffer    bool // it has no widget; see withOffers
	control    saved.Control
	innerTitle string // of the node in a subgraph that receives the value
	rank       int    // of a prompt; see promptRank
	paid       bool   // it is a text that reaches a paid node
	multiline  bool
	sample     bool // it is a prompt only because of assignSamples
	inactive   bool // a switch turns off every node that receives it
	inputType  string
	options    json.RawMessage // the third element of its entry in the workflow's own linearData
}

// FieldKind is the type of a field's value.
type FieldKind string

// The kinds of field. The value of an image, video or audio field is a file name.
const (
	KindText    FieldKind = "text"
	KindInteger FieldKind = "integer"
	KindNumber  FieldKind = "number"
	KindBoolean FieldKind = "boolean"
	KindChoice  FieldKind = "choice"
	KindImage   FieldKind = MakesImage
	KindVideo   FieldKind = MakesVideo
	KindAudio   FieldKind = MakesAudio
	KindOther   FieldKind = "other" // only ComfyUI's page can edit it
)

// IsFile reports whether a field of this kind names a file.
func (k FieldKind) IsFile() bool { return k == KindImage || k == KindVideo || k == KindAudio }

// FileKind returns the kind of file that an input chooses, or "". Node packs name such a list after its kind.
func FileKind(class string, spec workflow.InputSpec) FieldKind {
	if kind := FieldKind(LoadedMedia(class)); kind.IsFile() && (spec.Upload != "" || spec.Type == workflow.TypeCombo && spec.Name == string(kind)) {
		return kind
	}
	return ""
}

// servedCopy caches a template's form and the workflow that contains it.
type servedCopy struct {
	mu   sync.Mutex
	info *workflow.ObjectInfo
	edit *classroom.TemplateForm
	form Form
	err  error
	data []byte
}

// Form returns the form of a template, given its file name and the node definitions. It lacks the fields
// of node types that info doesn't have. The caller must not change its slices.
func (t *Set) Form(file string, info *workflow.ObjectInfo) (Form, error) {
	if t.ByName[file] == nil {
		return Form{}, cluster.Errorf(cluster.NotFound, "There is no template %.60q.", stem(file))
	}
	form, _, err := t.withForm(file, info)
	return form, err
}

// Served returns the workflow that participants open: without API keys, and with its form if it can
// have one. file must be in ByName.
func (t *Set) Served(file string, info *workflow.ObjectInfo) []byte {
	_, data, _ := t.withForm(file, info)
	return data
}

func (t *Set) withForm(file string, info *workflow.ObjectInfo) (Form, []byte, error) {
	template, edit := t.ByName[file], t.forms[file]
	c := cmp.Or(template.served, &servedCopy{})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.data != nil && c.info == info && c.edit == edit {
		return c.form, c.data, c.err
	}
	c.info, c.edit = info, edit
	c.data, _ = template.WithoutKeys(info)
	if c.form, c.err = readForm(c.data, nil, info); c.err == nil {
		c.form = c.form.withOffers(c.data, info).edited(edit, template.version)
		c.data = writeForm(c.data, c.form.withoutOffers())
	}
	if template.capture != nil && info != nil && template.Conversion(info).Capture != nil {
		if c.form, c.err = readForm(template.capture.Workflow, template.capture.Prompt, info); c.err == nil {
			c.form = c.form.edited(edit, template.version)
		}
	}
	c.form = c.form.withPromptFirst() // App Mode keeps the author's order.
	return c.form, c.data, c.err
}

// FormOf returns the form of any saved workflow, such as a take's. Its fields suit saved.WithValues.
func FormOf(raw []byte, info *workflow.ObjectInfo) (Form, error) {
	repaired, _ := saved.Repair(raw) // saved.ExactPrompt reports the problems
	return FormWithPrompt(repaired, nil, info)
}

// FormWithPrompt is like FormOf, for a workflow that can't be converted exactly. It uses the frontend's prompt instead.
func FormWithPrompt(raw, prompt []byte, info *workflow.ObjectInfo) (Form, error) {
	form, err := readForm(raw, prompt, info)
	return form.withPromptFirst(), err
}

// readForm returns a workflow's own form, or else derives one. Without a prompt, it converts the workflow.
func readForm(raw, prompt []byte, info *workflow.ObjectInfo) (Form, error) {
	g, err := readFormGraph(raw, prompt, info)
	if err != nil {
		return Form{}, cluster.Errorf(cluster.Invalid, "This workflow can't have a form: %v.", err)
	}
	own := readLinearData(raw)
	form := Form{Fields: own.fields(g.fields), Outputs: own.outputs, Source: FormSaved, OpensAsForm: own.opensAsForm}
	if len(form.Fields) == 0 {
		form.Fields, form.Source = g.derived(), FormDerived
		form.sizeSwitch = g.findSizeSwitch(form.Fields)
	}
	if len(form.Outputs) == 0 {
		for _, id := range g.outputs {
			form.Outputs = append(form.Outputs, localID(id))
		}
	}
	form.Others = except(g.fields, form.Fields)
	return form.withPaidTexts(), nil
}

// withPaidTexts adds every text that reaches a paid node, so that nobody pays for a sample that the form hides.
func (f Form) withPaidTexts() Form {
	paid := slices.DeleteFunc(slices.Clone(f.Others), func(other Field) bool { return !other.paid })
	f.Fields, f.Others = slices.Concat(f.Fields, paid), except(f.Others, paid)
	return f
}

// localID returns the id that a node of a prompt has in its own graph or subgraph.
func localID(promptID string) string { return promptID[strings.LastIndexByte(promptID, ':')+1:] }

func findField(fields []Field, node, widget string) int {
	return slices.IndexFunc(fields, func(f Field) bool { return f.Node == node && f.Widget == widget })
}

func except(all, taken []Field) []Field {
	return slices.DeleteFunc(slices.Clone(all), func(f Field) bool { return findField(taken, f.Node, f.Widget) >= 0 })
}

// formGraph is a template as Run sends it.
type formGraph struct {
	*workflow.Graph
	outputs   []string
	consumers map[string][]saved.Target // the inputs that each node feeds, if they lead to an output
	fields    []Field                   // every control that affects an output
	probes    int                       // how many more times affects may trace the graph
}

// Limits on the work for one template.
const (
	maxControls = 1000
	maxProbes   = 200
	maxSeeds    = 32
)

func readFormGraph(raw, prompt []byte, info *workflow.ObjectInfo) (_ *formGraph, err error) {
	var nodes map[string]saved.Node
	if prompt == nil {
		nodes, err = saved.Prompt(raw, info)
	} else {
		err = json.Unmarshal(prompt, &nodes)
	}
	if err != nil {
		return nil, err
	}
	controls, err := saved.Controls(raw, info)
	if err != nil {
		return nil, err
	}
	g := &formGraph{outputs: outputNodes(nodes, info), consumers: map[string][]saved.Target{}, probes: maxProbes}
	if g.Graph, err = workflow.ParseGraph(rawjson.Encode(nodes)); err != nil {
		return nil, err
	}
	used, active, paidTexts := g.findConsumers(), g.Usage(g.outputs...).Nodes, paidnodes.Texts(g.Graph, info)
	doc, _ := savedfile.Parse(raw) // saved.Controls has read it
	for _, c := range controls {
		if len(g.fields) == maxControls || !slices.ContainsFunc(c.Targets, func(t saved.Target) bool { return used[t.Node] }) {
			continue
		}
		target := nodes[c.Targets[0].Node]
		if value := target.Inputs[c.Targets[0].Input]; value == nil || workflow.ParseLink(value) != nil {
			continue // A script has removed or linked it.
		}
		f := newField(c, target.Class, specOf(c, nodes, info), target.Inputs[c.Targets[0].Input])
		f.innerTitle = titleOf(doc, c.Targets[0].Node)
		f.inactive = !slices.ContainsFunc(c.Targets, func(t saved.Target) bool { return active[t.Node] })
		f.paid = slices.ContainsFunc(f.Inputs(), func(id workflow.InputID) bool { return slices.Contains(paidTexts, id) })
		g.fields = append(g.fields, f)
	}
	g.assignRoles(g.ProbeSize(info, g.outputs...))
	return g, nil
}

// specOf returns the definition of a control's first input that has a type of its own, as a switch's doesn't.
func specOf(c saved.Control, nodes map[string]saved.Node, info *workflow.ObjectInfo) (spec workflow.InputSpec) {
	for _, t := range c.Targets {
		class, _ := info.Class(nodes[t.Node].Class)
		if spec, _ = class.Input(t.Input); spec.Type != "COMFY_MATCHTYPE_V3" {
			break
		}
	}
	return spec
}

// titleOf returns the title of a prompt's node if it is inside a subgraph, or "".
func titleOf(doc *savedfile.Document, promptID string) string {
	for g := &doc.Graph; g != nil; {
		id, rest, nested := strings.Cut(promptID, ":")
		n := g.Node(savedfile.Scalar(id))
		if n == nil || !nested && g == &doc.Graph {
			break
		}
		if !nested {
			return strings.TrimSpace(string(n.Title))
		}
		g, promptID = doc.Subgraphs[n.Type], rest
	}
	return ""
}

// outputNodes returns the nodes that save media or, without any, the other output nodes.
func outputNodes(nodes map[string]saved.Node, info *workflow.ObjectInfo) []string {
	var savers, others []string
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		switch class, known := info.Class(nodes[id].Class); {
		case SavedMedia(nodes[id].Class) != "":
			savers = append(savers, id)
		case known && class.OutputNode || ShownMedia(nodes[id].Class) != "":
			others = append(others, id)
		}
	}
	if len(savers) > 0 {
		return savers
	}
	return others
}

// findConsumers fills in consumers, and returns the nodes that lead to an output.
func (g *formGraph) findConsumers() (used map[string]bool) {
	used = map[string]bool{}
	for queue := slices.Clone(g.outputs); len(queue) > 0; queue = queue[1:] {
		n, ok := g.Node(queue[0])
		if !ok || used[n.ID] {
			continue
		}
		used[n.ID] = true
		for _, in := range n.Inputs {
			if in.Link != nil {
				g.consumers[in.Link.Node] = append(g.consumers[in.Link.Node], saved.Target{Node: n.ID, Input: in.Name})
				queue = append(queue, in.Link.Node)
			}
		}
	}
	return used
}

func newField(c saved.Control, class string, spec workflow.InputSpec, value json.RawMessage) Field {
	f := Field{
		Node: c.Node, Widget: c.Widget, NodeName: c.NodeName, Kind: KindOther, Value: rawjson.Scalar(value), Targets: c.Targets,
		control: c, inputType: cmp.Or(spec.Type, "*"),
	}
	switch file := FileKind(class, spec); {
	case file != "":
		f.Kind = file
	case spec.Upload != "" || spec.Multiselect:
	case spec.Type == "STRING":
		var config struct{ Multiline bool }
		_ = json.Unmarshal(spec.Config, &config) // It may have none.
		f.Kind, f.multiline = KindText, config.Multiline
	case spec.Type == "INT":
		f.Kind = KindInteger
	case spec.Type == "FLOAT":
		f.Kind = KindNumber
	case spec.Type == "BOOLEAN":
		f.Kind = KindBoolean
	case spec.Type == workflow.TypeCombo:
		f.Kind, f.Choices = KindChoice, slices.Clone(c.Choices)
		for _, option := range spec.Options {
			f.Choices = append(f.Choices, rawjson.Scalar(option))
		}
	}
	if spec.Min != nil {
		f.Min = spec.Min.String()
	}
	if spec.Max != nil {
		f.Max = spec.Max.String()
	}
	return f
}
