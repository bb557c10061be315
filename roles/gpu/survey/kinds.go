package survey

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// kinds are what a ComfyUI with comfyui-tooling-nodes says of the models of one folder: it
// reads the beginning of each file, so it is asked again only when the list has changed.
type kinds struct {
	names []string
	all   map[string]json.RawMessage
}

// kindsAtOnce is for how many models it is asked in one call.
const kindsAtOnce = 8

// kinds adds them to the description.
func (a *asker) kinds(m *Mirror, c *inventory.Capabilities) {
	for _, folder := range []string{"checkpoints", "diffusion_models", "unet_gguf"} {
		names := c.Models[folder]
		if known, ok := m.kinds[folder]; !ok || !slices.Equal(known.names, names) {
			all := map[string]json.RawMessage{}
			for from := 0; from < min(len(names), maxAsked); from += kindsAtOnce {
				var some map[string]json.RawMessage
				if a.into(fmt.Sprintf("/api/etn/model_info/%s?offset=%d&limit=%d", url.PathEscape(folder), from, kindsAtOnce), &some); some == nil {
					break // it has no such nodes
				}
				for name, kind := range some {
					all[name] = kind
				}
			}
			if a.err != nil {
				return
			}
			m.kinds[folder] = kinds{names, all}
		}
		for name, kind := range m.kinds[folder].all {
			if name != "_meta" && len(kind) < maxMetadata {
				c.Metadata[inventory.KindKey(folder, workflow.SlashedName(name))] = kind
			}
		}
	}
}
