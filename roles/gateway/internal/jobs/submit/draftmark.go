package submit

import (
	"encoding/json"
	"strconv"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// sizeInput is an entry of Provenance.FullSize. In a workflow's mark, it also has the draft's own value.
type sizeInput struct {
	Node   string `json:"node"`
	Widget string `json:"widget"`
	Value  string `json:"value"`
	Draft  string `json:"draft,omitempty"`
}

func (s sizeInput) valueIn(g *workflow.Graph) string {
	if n, ok := g.Node(s.Node); ok {
		if in, ok := n.Input(s.Widget); ok {
			return canonicalValue(in.Raw)
		}
	}
	return ""
}

// MarkDraft records a small draft's full size in its workflow's extra, which ComfyUI keeps when it saves it.
// The mark is only data for programs, and changes no job. The workflow of any other take is returned unchanged.
func MarkDraft(flow []byte, g *workflow.Graph, fullSize string) []byte {
	var inputs []sizeInput
	doc, err := rawjson.ParseObject(flow)
	if err != nil || g == nil || json.Unmarshal([]byte(fullSize), &inputs) != nil || len(inputs) == 0 {
		return flow
	}
	for i := range inputs {
		inputs[i].Draft = inputs[i].valueIn(g)
	}
	raw, _ := doc.Lookup("extra")
	extra, _ := rawjson.ParseObject(raw) // Anything but an object becomes empty.
	extra.Set("workshopDraft", rawjson.Encode(inputs))
	doc.Set("extra", extra.Bytes())
	return doc.Bytes()
}

// MarkedFullSize returns the full size that MarkDraft recorded, or "" unless the prompt still has the draft's size.
func MarkedFullSize(flow []byte, g *workflow.Graph) string {
	var doc struct {
		Extra struct{ WorkshopDraft json.RawMessage }
	}
	var inputs []sizeInput
	if json.Unmarshal(flow, &doc) != nil || len(doc.Extra.WorkshopDraft) > 8*jobs.MaxFullSize || json.Unmarshal(doc.Extra.WorkshopDraft, &inputs) != nil {
		return ""
	}
	for i, in := range inputs {
		if _, err := strconv.ParseFloat(in.Value, 64); err != nil || in.Draft == "" || in.Draft != in.valueIn(g) {
			return ""
		}
		inputs[i].Draft = ""
	}
	if raw := rawjson.Encode(inputs); len(inputs) > 0 && len(raw) <= jobs.MaxFullSize {
		return string(raw)
	}
	return ""
}
