package workflow

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// The types of inputs that stand for others: a page makes "images.image0", "images.image1" of
// one, or "resize_type.width" once a choice is made.
const (
	typeAutogrow     = "COMFY_AUTOGROW_V3"
	typeDynamicCombo = "COMFY_DYNAMICCOMBO_V3"
	typeDynamicSlot  = "COMFY_DYNAMICSLOT_V3"
)

// TypeGroup is the Type of an input that repeats a row of fields. A prompt has "loras.0.strength", but no "loras".
const TypeGroup = "COMFY_DYNAMICGROUP_V3"

// specialType matches the types that ComfyUI gives special treatment.
var specialType = regexp.MustCompile(`^COMFY_\w+_V\d+$`)

// UnknownKind reports whether only ComfyUI knows which values a prompt has for this input.
func (in InputSpec) UnknownKind() bool {
	known := []string{typeAutogrow, typeDynamicCombo, typeDynamicSlot, TypeGroup, "COMFY_MATCHTYPE_V3", "COMFY_MULTITYPED_V3"}
	return strings.HasPrefix(in.Type, "COMFY_") && !slices.Contains(known, in.Type) && specialType.MatchString(in.Type)
}

// maxGrown is how many inputs one that grows can have; ComfyUI's own bound.
const maxGrown = 100

// dynamic is what such an input stands for, read once with its class: a prompt can have thousands of
// nodes that use it.
type dynamic struct {
	choices  map[string][]InputSpec // what each choice of a combo brings; "" of a slot
	first    string                 // of the choices
	grows    []InputSpec            // the first is what one that grows has more of
	fields   []InputSpec            // of each row of a group
	names    []string               // theirs, if not prefix and a number
	prefix   string
	min, max int
}

func parseDynamic(in InputSpec) *dynamic {
	if in.Config == nil || !strings.HasPrefix(in.Type, "COMFY_") {
		return nil
	}
	config, _ := rawjson.ParseObject(in.Config) // parseInputSpec only keeps an object
	d := &dynamic{}
	switch in.Type {
	case TypeGroup:
		template, _ := config.Lookup("template")
		d.fields = sectionsOf(template)
		if in.Min != nil {
			d.min, _ = strconv.Atoi(in.Min.String()) // else no row is required
		}
	case typeAutogrow:
		raw, _ := config.Lookup("template")
		var t struct {
			Input    json.RawMessage
			Names    []string
			Prefix   string
			Min, Max int
		}
		if json.Unmarshal(raw, &t) != nil {
			return nil
		}
		d.grows, d.names, d.prefix, d.min, d.max = sectionsOf(t.Input), t.Names, t.Prefix, t.Min, t.Max
		if t.Names != nil {
			d.max = len(t.Names)
		}
	case typeDynamicCombo:
		raw, _ := config.Lookup("options")
		options, _ := rawjson.ParseArray(raw) // none: then there is no choice
		d.choices = make(map[string][]InputSpec, len(options))
		for _, o := range options {
			if option, err := rawjson.ParseObject(o); err == nil {
				d.first = cmp.Or(d.first, option.Text("key"))
				inputs, _ := option.Lookup("inputs")
				d.choices[option.Text("key")] = sectionsOf(inputs)
			}
		}
	case typeDynamicSlot:
		inputs, _ := config.Lookup("inputs")
		d.choices = map[string][]InputSpec{"": sectionsOf(inputs)}
	default:
		return nil
	}
	return d
}

// Live are the inputs that a node has with the values it was given, as ComfyUI counts them when
// it checks a prompt: what dynamic ones stand for in place of them, and no hidden ones. Inputs of
// an unknown kind are left out.
func (c *Class) Live(n *Node) []InputSpec {
	if c == nil {
		return nil
	}
	out := make([]InputSpec, 0, len(c.Inputs))
	for _, in := range c.Inputs {
		if in.Section != Hidden {
			out = in.live(n, out)
		}
	}
	return out
}

func (in InputSpec) live(n *Node, out []InputSpec) []InputSpec {
	switch {
	case in.UnknownKind():
		return out
	case in.dynamic == nil:
		return append(out, in)
	case in.Type == TypeGroup:
		return in.liveRows(n, out)
	case in.Type == typeAutogrow:
		return in.grown(out)
	}
	given, ok := n.Input(in.Name)
	if !ok {
		return out
	}
	key := ""
	if in.Type == typeDynamicCombo {
		key, _ = rawjson.Text(given.Raw)
	}
	brings, ok := in.dynamic.choices[key]
	if !ok {
		return out
	}
	for _, spec := range brings {
		spec.Name = in.Name + "." + spec.Name
		out = spec.live(n, out)
	}
	return append(out, in)
}

// liveRows adds the fields of each row that a node has, and of the first missing rows if it has too few.
// ComfyUI allows gaps between rows. It is left to ComfyUI to reject surplus rows and malformed names.
func (in InputSpec) liveRows(n *Node, out []InputSpec) []InputSpec {
	var present [maxGrown]bool
	missing := in.dynamic.min
	for _, given := range n.Inputs {
		rest, ok := strings.CutPrefix(given.Name, in.Name+".")
		index, _, _ := strings.Cut(rest, ".")
		if row, err := strconv.Atoi(index); ok && err == nil && row >= 0 && row < maxGrown && !present[row] {
			present[row] = true
			missing--
		}
	}
	for row, given := range present {
		if !given {
			if missing <= 0 {
				continue
			}
			missing--
		}
		for _, field := range in.dynamic.fields {
			field.Name = in.Name + "." + strconv.Itoa(row) + "." + field.Name
			out = append(out, field)
		}
	}
	return out
}

// RowFields are the inputs in each row of a group.
func (in InputSpec) RowFields() []InputSpec {
	if in.dynamic == nil {
		return nil
	}
	return in.dynamic.fields
}

// grown are all inputs that one can grow to. The first ones may be required.
func (in InputSpec) grown(out []InputSpec) []InputSpec {
	d := in.dynamic
	if len(d.grows) == 0 {
		return out
	}
	for i := range min(d.max, maxGrown) {
		spec, name := d.grows[0], d.prefix+strconv.Itoa(i)
		if d.names != nil {
			name = d.names[i]
		}
		spec.Name = in.Name + "." + name
		if i >= d.min {
			spec.Section = Optional
		}
		out = append(out, spec)
	}
	return out
}

// Brings are the inputs that come with a choice of a dynamic combo.
func (in InputSpec) Brings(choice json.RawMessage) []InputSpec {
	if key, ok := rawjson.Text(choice); ok && in.dynamic != nil {
		return in.dynamic.choices[key]
	}
	return nil
}

// Initial is the value with which a page makes an input's widget; nil if that is not known.
func (in InputSpec) Initial() json.RawMessage {
	switch {
	case in.Default != nil:
		return in.Default
	case in.dynamic != nil:
		return rawjson.Encode(in.dynamic.first)
	case len(in.Options) > 0:
		return in.Options[0]
	case in.Type == "IMAGECOMPARE":
		return rawjson.Encode([]string{"", ""})
	case in.Type == "STRING":
		return rawjson.Encode("")
	}
	return nil
}
