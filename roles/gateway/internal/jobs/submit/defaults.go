package submit

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/validation"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
)

// UseDefaults replaces each optional value of a stored request that the GPUs now refuse, as they may after ComfyUI
// is rolled back. It changes req and g, which is its prompt, and returns the changes with a sentence for each.
// Files and models are never replaced.
func UseDefaults(known *capabilities.Known, req *comfy.PromptRequest, g *workflow.Graph) (changes []dailies.Change, sentences []string) {
	doc := known.Doc()
	if doc.Info == nil {
		return nil, nil
	}
	_, refused, _ := validation.Check(g, doc.Info, validation.Options{Replaced: known.Replaced, Forms: doc.Forms})
	var values []defaultValue
	for _, id := range slices.Sorted(maps.Keys(refused)) {
		n, _ := g.Node(id)
		class, _ := doc.Info.Class(n.ClassType)
		for _, e := range refused[id].Errors {
			info, _ := rawjson.ParseObject(e.ExtraInfo) // Without one, it names no input.
			in, given := n.Input(info.Text("input_name"))
			spec, _ := class.Input(in.Name)
			from, to := rawjson.Scalar(in.Raw), spec.Initial()
			if !given || in.Link != nil || to == nil || spec.Section != workflow.Optional || workflow.IsModel(from) || class.Takes(n.ClassType, in.Name) != workflow.Text {
				continue
			}
			c := dailies.Change{Name: cluster.Clip(in.Name, 100), From: cluster.Clip(from, 100), To: cluster.Clip(rawjson.Scalar(to), 100)}
			values, changes = append(values, defaultValue{n, in, to}), append(changes, c)
			sentences = append(sentences, fmt.Sprintf("This version of ComfyUI doesn't accept “%s” for %s in the %s node, so the default, %s, will be used.", c.From, c.Name, n.ClassType, c.To))
		}
	}
	if values != nil {
		req.ExtraData = withDefaults(req.ExtraData, values)
		for _, v := range values {
			_ = g.SetInput(v.node.ID, v.input.Name, v.to) // It has that input, and a default is JSON.
		}
		req.Prompt = g.Bytes()
	}
	return changes, sentences
}

type defaultValue struct {
	node  *workflow.Node
	input workflow.Input
	to    json.RawMessage
}

// withDefaults changes the workflow in extra_data. If a widget can't be found, it removes the workflow, which must
// never hold other values than its prompt.
func withDefaults(raw json.RawMessage, values []defaultValue) json.RawMessage {
	flow, ok := widgets.Parse(comfy.Workflow(raw))
	for i := 0; ok && i < len(values); i++ {
		var widget widgets.Widget
		widget, ok = flow.Locate(values[i].node, values[i].input)
		flow.Set(widget, values[i].to)
	}
	extra, _ := rawjson.ParseObject(raw) // Anything but an object becomes empty.
	extra.Delete("extra_pnginfo")
	if ok {
		extra.Set("extra_pnginfo", rawjson.Object{{Key: "workflow", Value: flow.Bytes()}}.Bytes())
	}
	return extra.Bytes()
}
