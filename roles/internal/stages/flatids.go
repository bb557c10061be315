package stages

import (
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// WithFlatIDs renames the nodes that came from subgraphs, such as 92:116 to 92_116, also in the records of old links.
// ComfyUI's page renames them when it opens a prompt, and a node pack that then looks up its node's values by ID
// finds none. That silently drops the rows of rgthree's Power Lora Loader.
func WithFlatIDs(prompt []byte) []byte {
	e, taken, renamed := newEditor(prompt), map[string]bool{}, map[string]string{}
	for _, node := range e.Object {
		taken[node.Key] = true
	}
	for i, node := range e.Object {
		if id := strings.ReplaceAll(node.Key, ":", "_"); id != node.Key {
			for taken[id] {
				id += fmt.Sprint("_", i)
			}
			taken[id], renamed[node.Key], e.Object[i].Key = true, id, id
		}
	}
	if len(renamed) == 0 {
		return prompt
	}
	relink := func(inputs rawjson.Object) {
		for i, input := range inputs {
			if link := workflow.ParseLink(input.Value); link != nil && renamed[link.Node] != "" {
				inputs[i].Value = rawjson.Encode([]any{renamed[link.Node], link.Slot})
			}
		}
	}
	for i, node := range e.Object {
		e.Object[i].Value = editNode(node.Value, movedKey, func(inputs, moved *rawjson.Object) {
			relink(*inputs)
			relink(*moved)
		})
		e.Object[i].Value = editNode(e.Object[i].Value, startKey, func(_, replaced *rawjson.Object) { relink(*replaced) })
	}
	return e.Bytes()
}
