package workflow

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Joined has the options of both.
func (c *Class) Joined(o *Class) *Class {
	return c.joined(o.AllInputs(), func(json.RawMessage) bool { return true })
}

// WithNestedModels returns the class with the models of o's nested lists added to its own.
func (c *Class) WithNestedModels(o *Class) *Class {
	if len(o.nested) == 0 {
		return c
	}
	return c.joined(o.nested, IsModelOption)
}

func (c *Class) joined(inputs []InputSpec, accept func(json.RawMessage) bool) *Class {
	theirs := make(map[string][]json.RawMessage, len(inputs))
	for _, in := range inputs {
		theirs[in.Key] = in.Options
	}
	return c.MapOptions(func(in InputSpec) ([]json.RawMessage, bool) {
		if in.Options == nil || len(theirs[in.Key]) == 0 {
			return nil, false
		}
		have := make(map[string]bool, len(in.Options))
		for _, v := range in.Options {
			have[string(v)] = true
		}
		all := slices.Clone(in.Options)
		for _, v := range theirs[in.Key] {
			if !have[string(v)] && accept(v) {
				all = append(all, v)
			}
		}
		return all, len(all) > len(in.Options)
	})
}

// Slashed is the class with slashes in the file names that it offers.
func (c *Class) Slashed() *Class {
	if !bytes.Contains(c.Raw, []byte(`\\`)) {
		return c
	}
	return c.MapOptions(func(in InputSpec) (all []json.RawMessage, changed bool) {
		all = slices.Clone(in.Options)
		for i, v := range all {
			if s, ok := rawjson.Text(v); ok && SlashedName(s) != s {
				all[i], changed = rawjson.Quote(SlashedName(s)), true
			}
		}
		return all, changed
	})
}

// WithRawOptions is the class in which one combo lists options; a class without such a
// combo stays as it is.
func (c *Class) WithRawOptions(input string, options []json.RawMessage) *Class {
	at, ok := c.optionsSpan(input)
	if !ok {
		return c
	}
	return ParseClass(c.Name, rawjson.Splice(c.Raw, []rawjson.Edit{{Start: at.Start, End: at.End, Value: rawjson.List(options)}}))
}

// SlashedName is a file name with slashes between its folders, also when it
// comes from Windows. Text that is no file name stays as it is.
func SlashedName(s string) string {
	i := strings.LastIndexByte(s, '.')
	if i <= 0 || len(s)-i > 12 || !strings.Contains(s, `\`) || strings.ContainsAny(s, "\n\t ") && strings.HasPrefix(s, `\`) {
		return s
	}
	return strings.ReplaceAll(s, `\`, "/")
}

// Core reports whether a class is ComfyUI's own.
func (c *Class) Core() bool { return !strings.HasPrefix(c.PythonModule, "custom_nodes") }

// Shape stands for a class without its lists, which differ with the files that a
// machine has.
func (c *Class) Shape() string {
	var edits []rawjson.Edit
	for _, in := range c.Inputs {
		if at, ok := c.optionsSpan(in.Name); ok && in.Type == TypeCombo {
			edits = append(edits, rawjson.Edit{Start: at.Start, End: at.End, Value: nil})
		}
	}
	for _, in := range c.nested { // Only their models are merged, so their other options count.
		if in.Type == TypeCombo && in.list.End > 0 {
			edits = append(edits, rawjson.Edit{Start: in.list.Start, End: in.list.End, Value: rawjson.List(slices.DeleteFunc(slices.Clone(in.Options), IsModelOption))})
		}
	}
	sum := sha256.Sum256(rawjson.Splice(c.Raw, disjoint(edits)))
	return string(sum[:])
}

// Sift leaves options out of the lists of all combos, including nested ones. keep receives an input's Key.
func (o *ObjectInfo) Sift(keep func(class, input, option string) bool) *ObjectInfo {
	var changed []*Class
	for _, name := range o.Names() {
		c, _ := o.Class(name)
		now := c.MapOptions(func(in InputSpec) ([]json.RawMessage, bool) {
			left := slices.DeleteFunc(slices.Clone(in.Options), func(raw json.RawMessage) bool {
				option, ok := rawjson.Text(raw)
				return ok && !keep(name, in.Key, option)
			})
			return left, len(left) < len(in.Options)
		})
		if now != c {
			changed = append(changed, now)
		}
	}
	if len(changed) == 0 {
		return o
	}
	return o.With(changed...)
}
