package newtake

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/paidnodes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// maxFields limits the work for a very large workflow.
const maxFields = 1000

// source is the template, saved workflow or take that jobs are made from.
type source struct {
	title    string
	open     string // the address that opens it in ComfyUI, relative to the Film page
	declined string // why the Film page can't queue it; graph may then be nil

	template string             // without .json; "" for a take that wasn't made from one on the Film page
	draft    *takes.Draft       // the prompt that ran; nil if the workflow is converted
	saved    bool               // it is a saved workflow or a handout, even if it has a draft
	version  string             // of the saved workflow that it is, or was made from
	full     string             // see jobs.Provenance.FullSize
	failed   bool               // draft describes a job that made no take
	capture  *templates.Capture // of a template that the converter can't convert exactly
	// runVersion is set for a saved workflow that only ComfyUI can convert; see runVersionOf.
	runVersion string
	// unreliable reports whether an input of a take may lose a new value when the workflow is reopened.
	unreliable func(workflow.InputID) bool

	info    *workflow.ObjectInfo // with the user's own files and models; may be nil
	request comfy.PromptRequest
	graph   *workflow.Graph // of request; it is never changed
	outputs []string        // nil means all
	start   stages.Start    // of a take that continued a video; request and graph lack it
	motion  *motion         // what withQuery found that its start can carry

	fields, others []field
	optional       []templates.OptionalFile            // in fields or others only if they are filled
	located        map[workflow.InputID]widgets.Widget // of a template
}

// field is a value that a request can change.
type field struct {
	templates.Field
	Step int  `json:"step,omitempty"` // see setting
	Main bool `json:"main,omitempty"`
	// WidgetStep is set if an integer is rounded to Min plus the nearest multiple of it, as in ComfyUI.
	WidgetStep float64 `json:"widget_step,omitempty"`
	// Dynamic reports that ComfyUI's page removes comments and braces from this text, and picks from {a|b}.
	Dynamic bool `json:"dynamic,omitempty"`
	// Listed is its position under More settings, from 1, where it has ListedLabel. It is 0 if it isn't shown there.
	Listed      int    `json:"listed,omitempty"`
	ListedLabel string `json:"listed_label,omitempty"`
	// Filled reports that this text of a take had its shot's prompt. See Request.PromptField.
	Filled bool `json:"filled,omitempty"`
	// Number is an optional file's position among the model's images or sounds, if none before it is empty.
	Number int `json:"number,omitempty"`
	// Unused reports that a file feeds no output, as when its branch is bypassed. It needs no value.
	Unused bool `json:"unused,omitempty"`

	// control reports that saved.WithValues can set it. Otherwise its widget is located by its value.
	control bool
	// expanded reports that a take's workflow has a dynamic prompt, of which Value is the text that ran.
	expanded bool
}

func inputID(t saved.Target) workflow.InputID {
	return workflow.InputID{Node: t.Node, Input: t.Input}
}

func (f *field) feeds(id workflow.InputID) bool {
	return slices.Contains(f.Targets, saved.Target{Node: id.Node, Input: id.Input})
}

func (src *source) allFields() []field { return slices.Concat(src.fields, src.others) }

// fieldFor returns the field that sets an input of the prompt.
func (src *source) fieldFor(id workflow.InputID) (field, bool) {
	for _, list := range [][]field{src.fields, src.others} {
		for i := range list {
			if list[i].feeds(id) {
				return list[i], true
			}
		}
	}
	return field{}, false
}

// find returns the field with this identity, or else the one that sets this input of the prompt.
func (src *source) find(node, widget string) (field, bool) {
	for _, f := range src.allFields() {
		if f.Node == node && f.Widget == widget {
			return f, true
		}
	}
	return src.fieldFor(workflow.InputID{Node: node, Input: widget})
}

// literal returns an input's value, or nil if the input is missing or linked.
func literal(g *workflow.Graph, id workflow.InputID) json.RawMessage {
	if n, ok := g.Node(id.Node); ok {
		if in, ok := n.Input(id.Input); ok && in.Link == nil {
			return in.Raw
		}
	}
	return nil
}

// spec returns the definition of an input, or the zero value.
func (src *source) spec(id workflow.InputID) (spec workflow.InputSpec) {
	if n, ok := src.graph.Node(id.Node); ok {
		class, _ := src.info.Class(n.ClassType)
		spec, _ = class.Input(id.Input)
	}
	return spec
}

// load reads a request's source. With allShots, a template keeps its later storyboards.
func (s *Service) load(c *web.Call, template, take, job string, allShots bool) (*source, error) {
	switch {
	case job != "" && template+take == "":
		return s.loadFailedJob(c, job)
	case (template == "") == (take == "") || job != "":
		return nil, invalid("Choose either a template or a take.")
	case take != "":
		return s.loadTake(c, take)
	case strings.HasPrefix(template, savedFolder):
		return s.loadSaved(c, template)
	}
	for _, status := range s.Catalog.Statuses() {
		if !status.Hidden && (status.Name+".json" == template || status.Name == template) {
			src := s.readTemplate(status)
			if allShots && src.graph != nil {
				whole := convertTemplate(s.Catalog.Templates.Now(), status.Name, src.info, true)
				whole.title, whole.fields, whole.others = status.Title, slices.Clone(whole.fields), slices.Clone(whole.others)
				src = &whole
			}
			return src, s.personalise(c.User, src)
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "This template is no longer available. Choose another one.")
}

// convertedTemplate is a cached result of convertTemplate.
type convertedTemplate struct {
	set *templates.Set
	source
}

// readTemplate returns a template as it is for every user.
func (s *Service) readTemplate(status templates.Status) *source {
	set, info := s.Catalog.Templates.Now(), s.Known.Info()
	cached, _ := s.converted.Load(status.Name)
	entry, ok := cached.(convertedTemplate)
	if !ok || entry.set != set || entry.info != info {
		entry = convertedTemplate{set, convertTemplate(set, status.Name, info, false)}
		s.converted.Store(status.Name, entry)
	}
	src := entry.source
	src.title, src.fields, src.others = status.Title, slices.Clone(src.fields), slices.Clone(src.others)
	if src.graph == nil && info != nil {
		src.declined = cmp.Or(withoutCapture(status), src.declined)
	}
	return &src
}

func convertTemplate(set *templates.Set, name string, info *workflow.ObjectInfo, allShots bool) source {
	src := source{template: name, info: info, open: "../?shot=" + url.QueryEscape(name), unreliable: allReliable}
	if templates.CanOpen(name) {
		src.open = "../?template=" + name + "&source=" + templates.Pack
	}
	if info == nil {
		src.declined = "No GPU has connected yet, so this template can only be queued from ComfyUI."
		return src
	}
	form, err := set.Form(name+".json", info)
	if err != nil {
		src.declined = cluster.MessageOf(err)
		return src
	}
	if c := set.ByName[name+".json"].Conversion(info).Capture; c != nil {
		src.useCapture(c, form)
		return src
	}
	flow := set.Served(name+".json", info)
	if !allShots {
		flow, form = withOneShot(flow, form, info)
	}
	src.useConversion(flow, form)
	src.optional = form.Permitted(src.optional)
	return src
}

func allReliable(workflow.InputID) bool { return false }

// isTake reports whether the source is a take or a failed job, which has a shot and seeds of its own.
func (src *source) isTake() bool { return src.draft != nil && !src.saved }

// useConversion makes the source from a workflow's exact conversion, or declines it.
func (src *source) useConversion(flow []byte, form templates.Form) {
	var err error
	if src.graph, err = convert(flow, src.info); err != nil {
		src.declined = cluster.MessageOf(err)
		return
	}
	src.request = comfy.PromptRequest{Prompt: src.graph.Bytes(), ExtraData: withWorkflow(nil, flow).Bytes()}
	src.fields, src.others = src.usable(form.Fields, src.graph), src.usable(form.Others, src.graph)
	src.findOptionalFiles(flow)
	for _, f := range slices.Backward(form.Fields) {
		isMuted := slices.ContainsFunc(src.optional, func(o templates.OptionalFile) bool { return !o.Filled && o.Loader.ID == f.Node })
		if f.Kind == templates.KindOther && !isMuted {
			src.declined = onlyInComfyUI(f.Label)
		}
	}
	src.located = drawingOf(src.request.ExtraData, src.graph).widgetOf
}

// canChange reports whether an input that may have no field can be changed. A template's workflow must change with it.
func (src *source) canChange(id workflow.InputID) bool {
	if _, located := src.located[id]; located || src.draft != nil {
		return true
	}
	_, inForm := src.fieldFor(id)
	return inForm && src.capture == nil
}

func onlyInComfyUI(label string) string { return label + " can only be edited in ComfyUI." }

// loadTake starts from the prompt that ran. Its workflow only supplies the form.
func (s *Service) loadTake(c *web.Call, id string) (*source, error) {
	draft, err := s.Takes.DraftOf(c, id)
	if err != nil {
		return nil, err
	}
	return s.completeDraft(c, &source{title: s.Takes.Label(c, c.User, &draft.Take), open: "../?take=" + url.QueryEscape(id), draft: &draft})
}

func (s *Service) loadFailedJob(c *web.Call, id string) (*source, error) {
	draft, err := s.Failures.Draft(c, id)
	if err != nil {
		return nil, err
	}
	defaults, sentences := submit.UseDefaults(s.Known, &draft.Request, draft.Graph)
	draft.Defaults, draft.Changed = defaults, append(draft.Changed, sentences...)
	return s.completeDraft(c, &source{title: "The failed job", open: "../", draft: &draft, failed: true})
}

func (s *Service) completeDraft(c *web.Call, src *source) (*source, error) {
	origin := src.draft.Take.Provenance
	extra, _ := rawjson.ParseObject(src.draft.Request.ExtraData)
	version, _ := extra.Lookup(versionField)
	src.version, _ = rawjson.Text(version)
	src.template, src.full, src.info = redact.For(c).Text(origin.Template), origin.FullSize, s.Known.Info()
	s.usePrompt(src)
	s.followTemplateForm(src)
	s.reviewDeletedLeadIn(c, src)
	filled, _ := extra.Lookup(promptFieldKey)
	key, _ := rawjson.Text(filled)
	for i := range src.fields {
		src.fields[i].Filled = src.fields[i].key() == key
	}
	return src, s.personalise(c.User, src)
}

// usePrompt makes the source from src.draft.
func (s *Service) usePrompt(src *source) {
	draft := src.draft
	src.request, src.graph, src.outputs = draft.Request, draft.Graph, draft.Outputs
	if own, start := stages.WithoutStart(draft.Request); start.Image != "" {
		if g, err := workflow.ParseGraph(own.Prompt); err == nil {
			src.request, src.graph, src.start = own, g, start
		}
	}
	if flow := comfy.Workflow(src.request.ExtraData); flow != nil && src.info != nil && !widgets.TooComplex(flow) {
		flow = widgets.Reopenable(flow)
		var form templates.Form // Without one, the prompt's own inputs are offered.
		converted, err := convert(flow, src.info)
		if err == nil {
			form, _ = templates.FormOf(flow, src.info)
		} else {
			form, _ = templates.FormWithPrompt(flow, src.request.Prompt, src.info)
		}
		src.fields, src.others = src.usable(form.Fields, converted), src.usable(form.Others, converted)
		if converted != nil {
			src.findOptionalFiles(flow)
		}
	}
	src.unreliable = s.unreliableInputs(src)
}

// usable returns the fields whose inputs are literals of the prompt, with the prompt's values.
// converted is the workflow's exact conversion, or nil.
func (src *source) usable(all []templates.Field, converted *workflow.Graph) []field {
	out := []field{}
	for _, own := range all {
		if own.Kind == templates.KindOther || len(own.Targets) == 0 {
			continue
		}
		f, value := field{Field: own, control: converted != nil}, literal(src.graph, inputID(own.Targets[0]))
		usable := true
		for _, t := range f.Targets {
			ran := literal(src.graph, inputID(t))
			usable = usable && ran != nil && widgets.Equal(ran, value)
			f.control = f.control && literal(converted, inputID(t)) != nil && (f.Kind == templates.KindText || widgets.Equal(literal(converted, inputID(t)), value))
		}
		if first := inputID(f.Targets[0]); f.control && !strings.Contains(first.Node, ":") { // a subgraph's field does neither
			var config struct {
				Step           float64
				DynamicPrompts bool
			}
			_ = json.Unmarshal(src.spec(first).Config, &config) // it may have none
			f.Dynamic = f.Kind == templates.KindText && config.DynamicPrompts
			if f.Kind == templates.KindInteger && config.Step > 1 {
				f.WidgetStep = config.Step
			}
		}
		if src.draft != nil || src.capture != nil {
			f.Value = rawjson.Scalar(value)
			f.expanded = f.control && f.Kind == templates.KindText && f.Value != own.Value &&
				(dynamicPrompt.MatchString(own.Value) || f.Value != rawjson.Scalar(literal(converted, inputID(f.Targets[0]))))
		}
		if usable {
			out = append(out, f)
		}
	}
	return out
}

// personalise completes the fields with the prompt's other settings and the user's own choices.
func (s *Service) personalise(user cluster.User, src *source) (err error) {
	if src.declined != "" {
		return nil
	}
	if src.info != nil {
		if src.info, err = s.Known.Offered(user).Apply(src.info, src.graph.Classes()); err != nil {
			return err
		}
	}
	src.completeFields()
	return nil
}

// completeFields adds the settings that the form lacks, and gives each field its step and choices.
func (src *source) completeFields() {
	src.addPromptInputs()
	src.addPaidTexts()
	src.markUnusedFiles()
	settings, position := src.settings(), map[workflow.InputID]int{}
	used, covered := src.graph.Usage(src.outputs...).Nodes, src.coveredInputs()
	size := src.graph.ProbeSize(src.info, src.outputs...)
	for i, one := range settings {
		position[one.id()] = i
		if !covered[one.id()] && used[one.Node] && src.canChange(one.id()) {
			src.others = append(src.others, src.settingField(one))
		}
	}
	src.addRowSwitches(used, covered)
	for _, list := range [][]field{src.fields, src.others} {
		for i := range list {
			f, at := &list[i], len(settings)
			for _, t := range f.Targets {
				if own, ok := position[inputID(t)]; ok {
					at = min(at, own)
				}
			}
			if at < len(settings) {
				f.Step, f.Main = settings[at].Step, settings[at].Main
			}
			if f.Kind == templates.KindInteger && (f.Role == templates.RoleWidth || f.Role == templates.RoleHeight || f.Role == templates.RoleSize) {
				f.Step, f.Main = size.Step(f.Inputs()...), true
			}
			if spec := src.spec(inputID(f.Targets[0])); f.Kind == templates.KindChoice && spec.Options != nil {
				f.Choices = choicesOf(spec)
			}
		}
	}
}

// addRowSwitches adds the switches that the form lacks in rows such as a LoRA stack's. A row's other settings do
// nothing while it is off.
func (src *source) addRowSwitches(used map[string]bool, covered map[workflow.InputID]bool) {
	for _, n := range src.graph.Nodes {
		for _, in := range n.Inputs {
			id := workflow.InputID{Node: n.ID, Input: in.Name}
			if _, row := workflow.RowOf(in.Name); row == 0 || in.Link != nil || !used[n.ID] || covered[id] || len(src.others) >= maxFields {
				continue
			}
			if src.spec(id).Type == "BOOLEAN" && src.canChange(id) {
				src.others = append(src.others, src.inputField(id, in.Name, cmp.Or(n.Title, n.ClassType)))
			}
		}
	}
}

// coveredInputs returns the inputs of the prompt that a field sets.
func (src *source) coveredInputs() map[workflow.InputID]bool {
	covered := map[workflow.InputID]bool{}
	for _, f := range src.allFields() {
		for _, t := range f.Targets {
			covered[inputID(t)] = true
		}
	}
	return covered
}

// addPromptInputs adds the prompt text and the input files that the form lacks, as it does for a take
// that was queued by a program or made with a node pack's links.
func (src *source) addPromptInputs() {
	text, used := src.graph.Facts(src.outputs...).Prompt, src.graph.Usage(src.outputs...).Nodes
	hasPrompt := slices.ContainsFunc(src.allFields(), func(f field) bool { return f.Role == templates.RolePrompt })
	covered := src.coveredInputs()
	for _, n := range src.graph.Nodes {
		for _, in := range n.Inputs {
			value, isText := rawjson.Text(in.Raw)
			if !isText || !used[n.ID] {
				continue
			}
			id, loads := workflow.InputID{Node: n.ID, Input: in.Name}, templates.FieldKind(templates.LoadedMedia(n.ClassType))
			isFile, isPrompt := templates.FileKind(n.ClassType, src.spec(id)) != "", !hasPrompt && text != "" && value == text
			if !isFile && !isPrompt || len(src.others) >= maxFields || covered[id] || src.capture != nil && !src.canChange(id) {
				continue
			}
			f := src.inputField(id, string(loads), cmp.Or(n.Title, n.ClassType))
			if isFile {
				f.Kind, f.Choices = loads, nil
				src.others = append(src.others, f)
				continue
			}
			f.Label, f.Role, hasPrompt = "Prompt", templates.RolePrompt, true
			f.Dynamic = src.capture != nil && slices.Contains(src.capture.Dynamic, target(id))
			src.fields = slices.Insert(src.fields, 0, f)
		}
	}
}

// addPaidTexts adds the texts that reach a paid node but have no control, such as one inside a subgraph.
// If one can't be changed, the workflow is declined: a job would pay for words that nobody has seen.
func (src *source) addPaidTexts() {
	covered := src.coveredInputs()
	for _, id := range paidnodes.Texts(src.graph, src.info) {
		n, _ := src.graph.Node(id.Node)
		name := cluster.Clip(cmp.Or(n.Title, n.ClassType), 100)
		f := src.inputField(id, strings.ReplaceAll(id.Input, "_", " "), name)
		switch {
		case covered[id] || f.Value == "":
		case src.canChange(id) && len(src.fields) < maxFields:
			f.Label = name + ": " + f.Label
			src.fields = append(src.fields, f)
		default:
			src.declined = "The text in " + name + " is sent to a paid service, and can only be edited in ComfyUI."
		}
	}
}

func choicesOf(spec workflow.InputSpec) (choices []string) {
	for _, option := range spec.Options {
		choices = append(choices, rawjson.Scalar(option))
	}
	return choices
}

// settings lists the numbers, models and samplers of the prompt, one for each widget.
func (src *source) settings() []setting {
	return onePerWidget(settingsOf(src.graph, src.outputs, src.info), drawingOf(src.request.ExtraData, src.graph))
}

func (src *source) settingField(s setting) field {
	f := src.inputField(s.id(), strings.ReplaceAll(s.Name, "_", " "), s.Of)
	f.Step, f.Main = s.Step, s.Main
	if control, ok := src.fieldFor(s.id()); ok {
		f.WidgetStep = control.WidgetStep
	}
	return f
}

// inputField describes a literal input of the prompt that has no field in the form.
func (src *source) inputField(id workflow.InputID, label, nodeName string) field {
	value, spec := literal(src.graph, id), src.spec(id)
	if name, row := workflow.RowOf(id.Input); row > 0 {
		label = fmt.Sprintf("%s %d", strings.ReplaceAll(name, "_", " "), row)
	}
	f := templates.Field{
		Node: id.Node, Widget: id.Input, Label: capitalise(label), NodeName: cluster.Clip(nodeName, 100), Kind: templates.KindText,
		Value: rawjson.Scalar(value), Targets: []saved.Target{{Node: id.Node, Input: id.Input}},
	}
	switch _, isNumber := number(value); {
	case spec.Type == workflow.TypeCombo:
		f.Kind, f.Choices = templates.KindChoice, choicesOf(spec)
	case spec.Type == "BOOLEAN":
		f.Kind = templates.KindBoolean
	case spec.Type == "INT":
		f.Kind = templates.KindInteger
	case isNumber:
		f.Kind = templates.KindNumber
	}
	if spec.Min != nil {
		f.Min = spec.Min.String()
	}
	if spec.Max != nil {
		f.Max = spec.Max.String()
	}
	return field{Field: f}
}

// convert returns the prompt that ComfyUI's page would send for a workflow. As there, a node's inputs are in the
// order of its definition: widgets are located by that order, and jobs of the same form share their estimates.
func convert(flow []byte, info *workflow.ObjectInfo) (*workflow.Graph, error) {
	nodes, err := saved.ExactPrompt(flow, info)
	if err != nil {
		return nil, err
	}
	var prompt rawjson.Object
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		n := nodes[id]
		position := map[string]int{}
		if class, ok := info.Class(n.Class); ok {
			for i, in := range slices.Backward(class.AllInputs()) {
				position[in.Name] = i
			}
		}
		outer := func(name string) int {
			first, _, _ := strings.Cut(name, ".")
			return position[first]
		}
		names := slices.Sorted(maps.Keys(n.Inputs))
		slices.SortStableFunc(names, func(a, b string) int { return cmp.Or(outer(a)-outer(b), position[a]-position[b]) })
		var inputs rawjson.Object
		for _, name := range names {
			inputs = append(inputs, rawjson.Object{{Key: name, Value: n.Inputs[name]}}...)
		}
		node := rawjson.Object{{Key: "inputs", Value: inputs.Bytes()}, {Key: "class_type", Value: rawjson.Quote(n.Class)}, {Key: "_meta", Value: rawjson.Encode(n.Meta)}}
		prompt = append(prompt, rawjson.Object{{Key: id, Value: node.Bytes()}}...)
	}
	return workflow.ParseGraph(prompt.Bytes())
}

// withWorkflow sets the workflow in a prompt's extra_data, or removes it if flow is nil.
func withWorkflow(extra rawjson.Object, flow []byte) rawjson.Object {
	extra.Delete("extra_pnginfo")
	if flow != nil {
		extra.Set("extra_pnginfo", rawjson.Object{{Key: "workflow", Value: flow}}.Bytes())
	}
	return extra
}

func capitalise(text string) string {
	for i := range text {
		if i > 0 {
			return strings.ToUpper(text[:i]) + text[i:]
		}
	}
	return strings.ToUpper(text)
}
