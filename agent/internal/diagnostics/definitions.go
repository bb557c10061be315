package diagnostics

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

var (
	// classFields are the fields of a node type that are kept besides its inputs, outputs and flags.
	classFields = wordSet(`name display_name category python_module input_order output_name output_is_list output_matchtypes search_aliases`)
	// inputFields are the text options of an input that are kept besides its choices and default.
	inputFields = wordSet(`image_folder widgetType display control_after_generate prefix names template_id allowed_types route`)
	fileName    = regexp.MustCompile(`\.[A-Za-z][A-Za-z0-9]{1,11}( \[\w+\])?$|\.3[a-z]\w*$`)
)

// filterDefinitions returns object_info without help texts and without the names of any files but
// shared models. Inputs keep their order, which saved workflows depend on.
func filterDefinitions(info *workflow.ObjectInfo, lists inventory.FileLists, s *scrubber) json.RawMessage {
	var all rawjson.Object
	for _, name := range info.Names() {
		class, _ := info.Class(name)
		module, _, _ := strings.Cut(class.PythonModule, ".")
		f := classFilter{name: name, lists: lists, scrubber: s, builtIn: slices.Contains([]string{"nodes", "comfy_extras", "comfy_api_nodes"}, module)}
		all = append(all, rawjson.Field{Key: name, Value: f.class(class.Raw)})
	}
	return all.Bytes()
}

type classFilter struct {
	name     string
	lists    inventory.FileLists
	scrubber *scrubber
	// builtIn means that any text but a file name is a constant in ComfyUI's source. A node pack
	// may have read it from anywhere.
	builtIn bool
}

// mapFields replaces each value of an object, and drops the fields for which f returns nil.
func mapFields(raw json.RawMessage, f func(key string, value json.RawMessage) json.RawMessage) json.RawMessage {
	fields, _ := rawjson.ParseObject(raw) // anything else becomes an empty object
	var out rawjson.Object
	for _, field := range fields {
		if value := f(field.Key, field.Value); value != nil {
			out = append(out, rawjson.Field{Key: field.Key, Value: value})
		}
	}
	return out.Bytes()
}

// mapItems is mapFields for an array.
func mapItems(raw json.RawMessage, f func(json.RawMessage) json.RawMessage) json.RawMessage {
	items, _ := rawjson.ParseArray(raw) // anything else becomes an empty array
	var out []json.RawMessage
	for _, item := range items {
		if value := f(item); value != nil {
			out = append(out, value)
		}
	}
	return rawjson.List(out)
}

// isTextless reports whether a value is a number, a boolean or null.
func isTextless(raw json.RawMessage) bool {
	return !strings.ContainsRune(`"[{`, rune(rawjson.Begins(raw)))
}

func (f classFilter) class(raw json.RawMessage) json.RawMessage {
	return mapFields(raw, func(key string, value json.RawMessage) json.RawMessage {
		switch {
		case isTextless(value), classFields[key]:
			return value
		case key == "input":
			return f.sections(value)
		case key == "output": // a type can be a list of choices
			return mapItems(value, func(output json.RawMessage) json.RawMessage { return f.inputType(output, false) })
		}
		return nil
	})
}

func (f classFilter) sections(raw json.RawMessage) json.RawMessage {
	return mapFields(raw, func(_ string, section json.RawMessage) json.RawMessage { return mapFields(section, f.input) })
}

func (f classFilter) input(name string, raw json.RawMessage) json.RawMessage {
	parts, err := rawjson.ParseArray(raw)
	if err != nil || len(parts) == 0 {
		return f.inputType(raw, false)
	}
	// A list of models is filtered by name instead, so that its shared models remain.
	listsFiles := slices.ContainsFunc(f.lists.Of(f.name, name), func(s inventory.FileSource) bool { return s.ModelFolder == "" }) || isFolderList(parts[0])
	if len(parts) == 1 {
		return rawjson.List([]json.RawMessage{f.inputType(parts[0], listsFiles)})
	}
	config, _ := rawjson.ParseObject(parts[1]) // it may have no options
	listsFiles = listsFiles || slices.ContainsFunc(config, func(o rawjson.Field) bool {
		return strings.HasSuffix(o.Key, "upload") || o.Key == "options" && isFolderList(o.Value)
	})
	inputType := f.inputType(parts[0], listsFiles)
	return rawjson.List([]json.RawMessage{inputType, f.config(parts[1], inputType, listsFiles)})
}

// isFolderList reports whether ComfyUI filled a list with the subfolders of its input folder.
func isFolderList(options json.RawMessage) bool {
	items, _ := rawjson.ParseArray(options) // anything else has no items
	return slices.ContainsFunc(items, func(item json.RawMessage) bool { return string(item) == `"`+private.Folder+`"` })
}

func (f classFilter) inputType(raw json.RawMessage, listsFiles bool) json.RawMessage {
	if rawjson.Begins(raw) == '"' {
		return raw
	}
	return f.choices(raw, listsFiles)
}

func (f classFilter) config(raw, inputType json.RawMessage, listsFiles bool) json.RawMessage {
	choices := inputType
	config, _ := rawjson.ParseObject(raw) // it may have no options
	if options, ok := config.Lookup("options"); ok {
		choices = f.choices(options, listsFiles)
	}
	return mapFields(raw, func(key string, value json.RawMessage) json.RawMessage {
		switch {
		case isTextless(value), inputFields[key]:
			return value
		case key == "options":
			return choices
		case key == "default":
			return f.defaultValue(value, choices)
		case key == "input", key == "inputs":
			return f.sections(value)
		case key == "template", key == "remote", key == "multi_select":
			return f.config(value, nil, false)
		}
		return nil
	})
}

// defaultValue keeps a text only if it is one of the remaining choices. Any other could be a prompt or a key.
func (f classFilter) defaultValue(value, choices json.RawMessage) json.RawMessage {
	text, isText := rawjson.Text(value)
	items, err := rawjson.ParseArray(choices)
	switch {
	case !isText:
		return nil
	case slices.ContainsFunc(items, func(item json.RawMessage) bool { return rawjson.Scalar(item) == text }):
		return value
	case err == nil:
		return nil
	case f.builtIn && f.allows(text):
		return value
	}
	return rawjson.Quote("")
}

func (f classFilter) choices(raw json.RawMessage, listsFiles bool) json.RawMessage {
	return mapItems(raw, func(item json.RawMessage) json.RawMessage {
		if text, isText := rawjson.Text(item); isText && (text == private.Folder || !listsFiles && f.allows(text)) || isTextless(item) {
			return item
		}
		choice, _ := rawjson.ParseObject(item) // a dynamic input's choice has inputs of its own
		key := choice.Text("key")
		if key == "" || !f.allows(key) {
			return nil
		}
		inputs, _ := choice.Lookup("inputs")
		return rawjson.Object{{Key: "key", Value: rawjson.Quote(key)}, {Key: "inputs", Value: f.sections(inputs)}}.Bytes()
	})
}

func (f classFilter) allows(text string) bool {
	switch {
	case private.Named(text):
		return false
	case fileName.MatchString(text):
		return f.scrubber.public[lower(text)]
	case f.builtIn:
		return true
	}
	return len(text) <= 60 && f.scrubber.text(text) == text
}
