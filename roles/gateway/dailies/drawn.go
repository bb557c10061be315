package dailies

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// redrawn is a prompt's extra_data with the edits made in the page's workflow too, which is
// written into results and opened at home. Where the place of one is not certain the workflow is
// left out, and ComfyUI opens the prompt: the draft's values must not pass for the daily's.
// g is the graph before the edits.
func redrawn(extra json.RawMessage, g *workflow.Graph, edits []edit) json.RawMessage {
	all, _ := rawjson.ParseObject(extra) // else there is nothing to keep
	all.Delete("extra_pnginfo")
	var doc map[string]any
	reader := json.NewDecoder(strings.NewReader(string(comfy.Workflow(extra))))
	reader.UseNumber() // seeds have 64 bits
	if reader.Decode(&doc) != nil {
		return all.Bytes()
	}
	places := make([]*any, len(edits))
	for i, e := range edits {
		n, _ := g.Node(e.Node)
		if places[i] = widget(drawnNode(doc, e.Node), n, e.Input); places[i] == nil {
			return all.Bytes()
		}
	}
	for i, e := range edits {
		*places[i] = e.to
	}
	all.Set("extra_pnginfo", rawjson.Encode(map[string]any{"workflow": doc}))
	return all.Bytes()
}

// drawnNode finds a prompt's node in the workflow: "75:62" is node 62 of the subgraph that node 75
// stands for. It is nil inside a subgraph that is used twice, or whose node has values of its own.
func drawnNode(doc map[string]any, id string) map[string]any {
	definitions, _ := doc["definitions"].(map[string]any)
	subgraphs := objects(definitions["subgraphs"])
	everywhere := objects(doc["nodes"])
	for _, s := range subgraphs {
		everywhere = append(everywhere, objects(s["nodes"])...)
	}
	for in := doc; ; {
		first, rest, deeper := strings.Cut(id, ":")
		node := theOne(objects(in["nodes"]), "id", first)
		if !deeper {
			return node
		}
		kind, _ := node["type"].(string)
		own, _ := node["widgets_values"].([]any)
		if theOne(everywhere, "type", kind) == nil || slices.ContainsFunc(own, func(v any) bool { return v != nil }) {
			return nil
		}
		in, id = theOne(subgraphs, "id", kind), rest
	}
}

// widget is where a drawn node keeps the value of an input, nil if that is not certain. Pages write
// a prompt's values in the order of the widgets, and have widgets of their own between them.
func widget(drawn map[string]any, n *workflow.Node, input string) *any {
	if theOne(objects(drawn["inputs"]), "name", input)["link"] != nil {
		return nil // the value comes from a node that only the page knows
	}
	values, _ := drawn["widgets_values"].([]any)
	plain := slices.DeleteFunc(slices.Clone(n.Inputs), func(in workflow.Input) bool { return in.Link != nil })
	forwards := match(plain, values, input)
	reversed := slices.Clone(values)
	slices.Reverse(plain)
	slices.Reverse(reversed)
	if forwards < 0 || forwards != len(values)-1-match(plain, reversed, input) {
		return nil // two widgets could be meant
	}
	return &values[forwards]
}

// match finds each input among the values, as early as their order allows, and returns the place of
// one; -1 if any is missing.
func match(inputs []workflow.Input, values []any, input string) int {
	at, found := 0, -1
	for _, in := range inputs {
		skipped := slices.IndexFunc(values[at:], func(v any) bool { return same(in.Raw, rawjson.Encode(v)) })
		if skipped < 0 {
			return -1
		}
		if at += skipped + 1; in.Name == input {
			found = at - 1
		}
	}
	return found
}

func objects(v any) (out []map[string]any) {
	list, _ := v.([]any)
	for _, item := range list {
		if o, ok := item.(map[string]any); ok {
			out = append(out, o)
		}
	}
	return out
}

// theOne is the only object with a value, nil if there are none or several.
func theOne(list []map[string]any, key, value string) (found map[string]any) {
	for _, o := range list {
		if o[key] == value || o[key] == json.Number(value) {
			if found != nil {
				return nil
			}
			found = o
		}
	}
	return found
}
