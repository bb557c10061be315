package saved

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// customCombo is ComfyUI's list whose options the author types. It saves its choice, the choice's index and
// the options, of which the last is empty. A page sends all of them, although only the choice is in its definition.
const customCombo = "CustomCombo"

// customOptions returns a Custom Combo's options with the empty one, or nil for any other node or layout.
func customOptions(n *node) (options []string) {
	if n.Type != customCombo {
		return nil
	}
	values := n.List()
	if len(values) < 3 {
		return nil
	}
	for _, value := range values[2:] {
		text, _ := rawjson.Text(value)
		options = append(options, text)
	}
	if _, hasIndex := numberOf(values[1]); !hasIndex || slices.Index(options, "") != len(options)-1 {
		return nil
	}
	return options
}

// addCustomOptions completes a Custom Combo's inputs, and leaves those of other nodes unchanged.
func addCustomOptions(n *node, inputs map[string]json.RawMessage) {
	options := customOptions(n)
	if options == nil {
		return
	}
	choice, isText := rawjson.Text(inputs["choice"])
	if !isText { // A page can't know what a link will deliver.
		choice, _ = rawjson.Text(n.List()[0])
	}
	inputs["index"] = rawjson.Encode(slices.Index(options, choice))
	for i, option := range options {
		inputs["option"+strconv.Itoa(i+1)] = rawjson.Quote(option)
	}
}
