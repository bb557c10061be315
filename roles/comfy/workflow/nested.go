package workflow

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// maxNesting bounds the levels of JSON that are searched for nested inputs. Each level of dynamic combo takes five.
const maxNesting = 32

// InputKey identifies an input in its class, whichever row it is in: "loras.lora_name" for "loras.3.lora_name".
func InputKey(name string) string {
	if !strings.Contains(name, ".") {
		return name
	}
	return strings.Join(slices.DeleteFunc(strings.Split(name, "."), isRow), ".")
}

func isRow(part string) bool { return part != "" && strings.Trim(part, "0123456789") == "" }

// RowOf returns the field and the row number, from 1, of an input such as "loras.0.strength". The row is 0 for any other input.
func RowOf(name string) (field string, row int) {
	parts := strings.Split(name, ".")
	if len(parts) < 3 || !isRow(parts[len(parts)-2]) {
		return name, 0
	}
	index, _ := strconv.ParseInt(parts[len(parts)-2], 10, 16) // A larger number is capped.
	return leafName(name), int(index) + 1
}

// AllInputs returns Inputs, followed by the inputs that are declared inside them at any depth.
func (c *Class) AllInputs() []InputSpec {
	if len(c.nested) == 0 {
		return c.Inputs
	}
	return slices.Concat(c.Inputs, c.nested)
}

// nestedInputs finds the inputs inside a class's inputs. It needs no knowledge of their kinds, because
// every kind so far keeps them in "required" and "optional" sections. raw must be valid JSON.
func nestedInputs(raw []byte) (found []InputSpec) {
	var search func(at int, parent string, depth int)
	search = func(at int, parent string, depth int) {
		if depth > maxNesting {
			return
		}
		members, isObject := rawjson.ObjectSpans(raw, at)
		if !isObject {
			members, _ = rawjson.ArraySpans(raw, at)
		}
		for _, m := range members {
			section := Section(m.Key)
			if section != Required && section != Optional {
				search(m.Start, parent, depth+1)
				continue
			}
			inputs, _ := rawjson.ObjectSpans(raw, m.Start)
			for _, input := range inputs {
				parts, _ := rawjson.ArraySpans(raw, input.Start)
				name := input.Key
				if parent != "" && len(parts) > 0 {
					name = InputKey(parent + "." + name)
					in := parseInputSpec(name, section, raw[input.Start:input.End:input.End])
					in.list, _ = listSpan(raw, parts)
					found = append(found, in)
				}
				if len(parts) > 1 {
					search(parts[1].Start, name, depth+2)
				}
			}
		}
	}
	top, _ := rawjson.ObjectSpans(raw, 0)
	if inputs, ok := rawjson.Find(top, "input"); ok {
		search(inputs.Start, "", 0)
	}
	numberRepeats(found)
	return found
}

// numberRepeats gives distinct keys to inputs that several choices of a dynamic combo declare under one name.
func numberRepeats(inputs []InputSpec) {
	count := map[string]int{}
	for _, in := range inputs {
		count[in.Name]++
	}
	for i, in := range inputs {
		if count[in.Name] > 1 {
			inputs[i].Key += "#" + strconv.Itoa(i)
		}
	}
}

// nestedInput returns the nested input that a prompt calls name. If several choices declare it, it has the
// options of them all, and is unknown unless they treat its value alike.
func (c *Class) nestedInput(name string) (out InputSpec, found bool) {
	key := InputKey(name)
	for _, in := range c.nested {
		switch {
		case in.Name != key:
		case !found:
			out, found = in, true
		case in.Type != out.Type || in.Upload != out.Upload || in.Folder != out.Folder || in.listsFolders != out.listsFolders:
			return InputSpec{}, false
		default:
			out.Options = append(slices.Clip(out.Options), in.Options...)
		}
	}
	if found {
		out.Name = name
	}
	return out, found
}

// MapOptions returns the class with the lists that replace returns, at any depth. A list stays as it is
// if replace returns false. The class itself is returned if nothing is replaced.
func (c *Class) MapOptions(replace func(in InputSpec) ([]json.RawMessage, bool)) *Class {
	var edits []rawjson.Edit
	for i, in := range c.AllInputs() {
		if in.Type != TypeCombo {
			continue
		}
		options, ok := replace(in)
		if !ok {
			continue
		}
		at := in.list
		if i < len(c.Inputs) {
			at, _ = c.optionsSpan(in.Name)
		}
		if at.End > 0 {
			edits = append(edits, rawjson.Edit{Start: at.Start, End: at.End, Value: rawjson.List(options)})
		}
	}
	if len(edits) == 0 {
		return c
	}
	out := ParseClass(c.Name, rawjson.Splice(c.Raw, disjoint(edits)))
	for _, pair := range [][2][]InputSpec{{out.Inputs, c.Inputs}, {out.nested, c.nested}} {
		for i := range min(len(pair[0]), len(pair[1])) { // replacing a list does not change what the node does with the input
			pair[0][i].listsFolders = pair[1][i].listsFolders
		}
	}
	return out
}

// disjoint drops each edit that lies within an earlier one, as when a class declares a name in two sections.
func disjoint(edits []rawjson.Edit) (out []rawjson.Edit) {
	slices.SortStableFunc(edits, func(a, b rawjson.Edit) int { return a.Start - b.Start })
	for _, e := range edits {
		if len(out) == 0 || e.Start >= out[len(out)-1].End {
			out = append(out, e)
		}
	}
	return out
}

// IsModelOption reports whether an option of a list is a model file.
func IsModelOption(option json.RawMessage) bool {
	name, ok := rawjson.Text(option)
	return ok && IsModel(name)
}
