package workflow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// ObjectInfo is what classes of node a server has. It never changes: the With
// methods return another one that shares what stayed the same.
type ObjectInfo struct {
	names   []string
	classes map[string]*Class
}

// Class is one class of node. Raw is the server's own description, which is what
// a page gets to see; the rest is read from it.
type Class struct {
	Name         string
	Raw          json.RawMessage
	DisplayName  string
	Category     string
	PythonModule string
	Inputs       []InputSpec       // required, then optional, then hidden, each in order
	Outputs      []json.RawMessage // types: strings, or the list of a combo in the older syntax
	OutputNode   bool
	APINode      bool // calls a paid service
	Aliases      bool // it has other names to be searched by, or could: a ComfyUI of 2026 or later describes it

	nested []InputSpec // see AllInputs
}

// Section says whether an input must be given.
type Section string

// The sections of a class's inputs.
const (
	Required Section = "required"
	Optional Section = "optional"
	Hidden   Section = "hidden"
)

// TypeCombo is the Type of an input that is chosen from a list.
const TypeCombo = "COMBO"

// InputSpec describes one input of a class.
type InputSpec struct {
	Name        string
	Key         string // distinguishes it from the class's other inputs; see InputKey
	Section     Section
	Type        string            // "INT", "IMAGE", TypeCombo; may be "*" or "A,B"
	RawType     json.RawMessage   // as the server wrote it: a string, or the list of a combo in the older syntax
	Options     []json.RawMessage // of a combo, nil when the list is fetched from elsewhere
	Config      json.RawMessage   // the options object, nil when there is none
	Default     json.RawMessage
	Min, Max    *json.Number
	Upload      string // the *_upload flag that is set, "" for none
	Folder      string // image_folder: "input", "output", "temp" or ""
	Multiselect bool
	Remote      bool
	dynamic     *dynamic // nil for one that stands for itself

	listsFolders bool         // the server filled the list with the folders of input
	list         rawjson.Span // where a nested input's options are in Class.Raw
}

// NewObjectInfo gathers classes in the order given; a later one of the same name wins.
func NewObjectInfo(classes ...*Class) *ObjectInfo {
	return (&ObjectInfo{}).With(classes...)
}

// ParseObjectInfo reads the answer of GET /object_info. A class that cannot be
// understood stays usable by name: one odd custom node must not hide all others.
func ParseObjectInfo(raw []byte) (*ObjectInfo, error) {
	fields, err := rawjson.ParseObject(rawjson.Sanitize(raw))
	if err != nil {
		return nil, fmt.Errorf("invalid node definitions (object_info): %w", err)
	}
	classes := make([]*Class, len(fields))
	for i, f := range fields {
		classes[i] = ParseClass(f.Key, f.Value)
	}
	return NewObjectInfo(classes...), nil
}

// With returns an ObjectInfo in which classes replace or join those of o.
func (o *ObjectInfo) With(classes ...*Class) *ObjectInfo {
	out := &ObjectInfo{names: slices.Clone(o.names), classes: make(map[string]*Class, len(o.classes)+len(classes))}
	for name, c := range o.classes {
		out.classes[name] = c
	}
	for _, c := range classes {
		if _, known := out.classes[c.Name]; !known {
			out.names = append(out.names, c.Name)
		}
		out.classes[c.Name] = c
	}
	return out
}

// WithOptions replaces the list of one combo.
func (o *ObjectInfo) WithOptions(class, input string, options []string) (*ObjectInfo, error) {
	c, ok := o.Class(class)
	if !ok {
		return nil, fmt.Errorf("could not replace the options of %s.%s: no such node type", class, input)
	}
	changed, err := c.WithOptions(input, options)
	if err != nil {
		return nil, err
	}
	return o.With(changed), nil
}

// Class returns the class called name.
func (o *ObjectInfo) Class(name string) (*Class, bool) {
	if o == nil {
		return nil, false
	}
	c, ok := o.classes[name]
	return c, ok
}

// Names lists the classes in the server's order.
func (o *ObjectInfo) Names() []string {
	if o == nil {
		return nil
	}
	return slices.Clone(o.names)
}

// Len is how many classes there are.
func (o *ObjectInfo) Len() int {
	if o == nil {
		return 0
	}
	return len(o.names)
}

// Marshal writes what GET /object_info answers.
func (o *ObjectInfo) Marshal() json.RawMessage {
	all := make(rawjson.Object, 0, o.Len())
	for _, name := range o.Names() {
		all = append(all, rawjson.Field{Key: name, Value: o.classes[name].Raw})
	}
	return all.Bytes()
}

// ParseClass reads one class. It never fails; what is not understood is left
// empty and only Raw speaks.
func ParseClass(name string, raw json.RawMessage) *Class {
	c := &Class{Name: name, Raw: raw}
	fields, err := rawjson.ParseObject(raw)
	if err != nil {
		return c
	}
	c.DisplayName = fields.Text("display_name")
	c.Category = fields.Text("category")
	c.PythonModule = fields.Text("python_module")
	c.OutputNode = lookupTrue(fields, "output_node")
	c.APINode = lookupTrue(fields, "api_node")
	_, c.Aliases = fields.Lookup("search_aliases")
	if outputs, ok := fields.Lookup("output"); ok {
		c.Outputs, _ = rawjson.ParseArray(outputs) // null or odd: no outputs known
	}
	c.Inputs = classInputs(fields)
	if slices.ContainsFunc(c.Inputs, InputSpec.mayNest) {
		c.nested = nestedInputs(raw)
	}
	return c
}

func classInputs(fields rawjson.Object) []InputSpec {
	raw, _ := fields.Lookup("input")
	return sectionsOf(raw)
}

// sectionsOf reads inputs by section, as a class has them and choices within it.
func sectionsOf(raw json.RawMessage) []InputSpec {
	sections, err := rawjson.ParseObject(raw)
	if err != nil {
		return nil
	}
	var out []InputSpec
	for _, section := range []Section{Required, Optional, Hidden} {
		value, _ := sections.Lookup(string(section))
		inputs, err := rawjson.ParseObject(value)
		if err != nil {
			continue // null, or a kind of section that is not known here
		}
		for _, in := range inputs {
			spec := parseInputSpec(in.Key, section, in.Value)
			spec.dynamic = parseDynamic(spec)
			out = append(out, spec)
		}
	}
	return out
}

func parseInputSpec(name string, section Section, raw json.RawMessage) InputSpec {
	in := InputSpec{Name: name, Key: name, Section: section}
	parts, err := rawjson.ParseArray(raw)
	if err != nil || len(parts) == 0 { // hidden inputs are plain strings
		in.Type = typeName(raw)
		return in
	}
	in.Type, in.RawType = typeName(parts[0]), parts[0]
	if in.Type == TypeCombo {
		in.Options, _ = rawjson.ParseArray(parts[0]) // the newer syntax has them in the config
		in.listsFolders = hasPrivateFolder(in.Options)
	}
	if len(parts) < 2 {
		return in
	}
	config, err := rawjson.ParseObject(parts[1])
	if err != nil {
		return in
	}
	in.Config = parts[1]
	in.Default, _ = config.Lookup("default")
	in.Min, in.Max = lookupNumber(config, "min"), lookupNumber(config, "max")
	in.Folder = config.Text("image_folder")
	in.Multiselect = lookupTrue(config, "multiselect") || lookupObject(config, "multi_select")
	in.Remote = lookupObject(config, "remote")
	if options, ok := config.Lookup("options"); ok && in.Type == TypeCombo && in.Options == nil {
		in.Options, _ = rawjson.ParseArray(options)
		in.listsFolders = hasPrivateFolder(in.Options)
	}
	for _, f := range config {
		if strings.HasSuffix(f.Key, "_upload") && string(f.Value) == "true" {
			in.Upload = f.Key
			break
		}
	}
	return in
}

func hasPrivateFolder(options []json.RawMessage) bool {
	return slices.ContainsFunc(options, func(o json.RawMessage) bool { return string(o) == `"`+private.Folder+`"` })
}

// mayNest is a quick test for whether an input may declare others.
func (in InputSpec) mayNest() bool {
	return bytes.Contains(in.Config, []byte(`"required"`)) || bytes.Contains(in.Config, []byte(`"optional"`))
}

// Input returns the input that a prompt calls name, which may be a nested one. A nil class has none.
func (c *Class) Input(name string) (InputSpec, bool) {
	if c == nil {
		return InputSpec{}, false
	}
	for _, in := range c.Inputs {
		if in.Name == name {
			return in, true
		}
	}
	return c.nestedInput(name)
}

// OptionNames lists the options that are strings, as model and file names are.
func (in InputSpec) OptionNames() []string {
	out := make([]string, 0, len(in.Options))
	for _, o := range in.Options {
		if s, ok := rawjson.Text(o); ok {
			out = append(out, s)
		}
	}
	return out
}

// WithOptions returns a copy of the class in which one combo lists options.
func (c *Class) WithOptions(input string, options []string) (*Class, error) {
	at, ok := c.optionsSpan(input)
	if !ok {
		return nil, fmt.Errorf("could not replace the options of %s.%s: the input is not a list", c.Name, input)
	}
	out := ParseClass(c.Name, rawjson.Splice(c.Raw, []rawjson.Edit{{Start: at.Start, End: at.End, Value: rawjson.Encode(rawjson.NotNil(options))}}))
	for i := range out.Inputs { // replacing a list does not change what the node does with the input
		before, _ := c.Input(out.Inputs[i].Name)
		out.Inputs[i].listsFolders = before.listsFolders
	}
	return out, nil
}

// optionsSpan finds the list inside Raw, in either of its syntaxes.
func (c *Class) optionsSpan(input string) (rawjson.Span, bool) {
	if rawjson.Check(c.Raw) != nil {
		return rawjson.Span{}, false
	}
	top, _ := rawjson.ObjectSpans(c.Raw, 0)
	in, ok := rawjson.Find(top, "input")
	if !ok {
		return rawjson.Span{}, false
	}
	sections, _ := rawjson.ObjectSpans(c.Raw, in.Start)
	for _, section := range sections {
		inputs, _ := rawjson.ObjectSpans(c.Raw, section.Start)
		spec, ok := rawjson.Find(inputs, input)
		if !ok {
			continue
		}
		parts, _ := rawjson.ArraySpans(c.Raw, spec.Start)
		return listSpan(c.Raw, parts)
	}
	return rawjson.Span{}, false
}

// listSpan finds the list among the parts of one input's declaration.
func listSpan(raw []byte, parts []rawjson.Span) (rawjson.Span, bool) {
	if len(parts) > 0 && raw[parts[0].Start] == '[' {
		return parts[0], true
	}
	if len(parts) < 2 {
		return rawjson.Span{}, false
	}
	config, _ := rawjson.ObjectSpans(raw, parts[1].Start)
	return rawjson.Find(config, "options")
}

func typeName(raw json.RawMessage) string {
	if rawjson.Begins(raw) == '[' {
		return TypeCombo
	}
	name, _ := rawjson.Text(raw)
	return name
}

func lookupTrue(o rawjson.Object, key string) bool {
	v, _ := o.Lookup(key)
	return string(v) == "true"
}

func lookupObject(o rawjson.Object, key string) bool {
	v, ok := o.Lookup(key)
	return ok && len(v) > 0 && v[0] == '{'
}

func lookupNumber(o rawjson.Object, key string) *json.Number {
	v, ok := o.Lookup(key)
	var n json.Number
	if !ok || json.Unmarshal(v, &n) != nil || n == "" {
		return nil
	}
	return &n
}
