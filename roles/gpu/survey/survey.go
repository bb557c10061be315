package survey

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Ask asks for everything. Only object_info must be there: servers of
// other ages lack some of the rest. m is what the look before found, and over the
// connection that stands: what custom nodes bring is read anew over another one.
func Ask(ctx context.Context, from *client.Client, m *Mirror, over any, stats comfy.SystemStats) (*inventory.Capabilities, *workflow.ObjectInfo, error) {
	raw, err := from.GetJSON(ctx, "/object_info")
	if err != nil {
		return nil, nil, fmt.Errorf("could not get ComfyUI's node list: %w", err)
	}
	info, err := workflow.ParseObjectInfo(raw)
	if err != nil {
		return nil, nil, err
	}
	if info.Len() == 0 {
		// Served on, an empty list would open every page with all nodes missing.
		return nil, nil, errors.New("ComfyUI returned an empty node list")
	}
	c := &inventory.Capabilities{SystemStats: stats.Raw, ObjectInfo: raw, Models: map[string][]string{}, ExperimentModels: map[string]json.RawMessage{}}
	a := asker{client: from, ctx: ctx}
	a.into("/extensions", &c.Extensions)
	a.into("/embeddings", &c.Embeddings)
	c.I18n, c.Features = a.raw("/i18n"), a.raw("/features")
	c.GlobalSubgraphs, c.NodeReplacements = a.raw("/global_subgraphs"), a.raw("/node_replacements")
	var folders []string
	a.into("/models", &folders)
	for _, f := range folders {
		var names []string
		a.into("/models/"+url.PathEscape(f), &names)
		c.Models[f] = names
	}
	var described []struct {
		Name string `json:"name"`
	}
	a.into("/experiment/models", &described)
	for _, f := range described {
		c.ExperimentModels[f.Name] = a.raw("/experiment/models/" + url.PathEscape(f.Name))
	}
	m.mirror(&a, c, over)
	return c, info, a.err
}

// asker makes calls in a row. A route that is not there, or answers with an
// error, gives nothing; the first broken connection ends it.
type asker struct {
	client *client.Client
	ctx    context.Context // of one probe
	err    error
}

func (a *asker) raw(path string) json.RawMessage {
	if a.err != nil {
		return nil
	}
	raw, err := a.client.GetJSON(a.ctx, path)
	var status *client.StatusError
	switch {
	case errors.As(err, &status), errors.Is(err, rawjson.ErrMalformed):
		return nil
	case err != nil:
		a.err = fmt.Errorf("could not get ComfyUI's capabilities: %w", err)
		return nil
	}
	return raw
}

// into leaves v alone when the answer is of another shape.
func (a *asker) into(path string, v any) {
	if raw := a.raw(path); raw != nil {
		_ = json.Unmarshal(raw, v)
	}
}

// withoutFree is what does not change from one look to the next.
func withoutFree(stats comfy.SystemStats) json.RawMessage {
	stats.System.RAMFree = 0
	devices := append([]comfy.Device(nil), stats.Devices...)
	for i := range devices {
		devices[i].VRAMFree, devices[i].TorchVRAMFree, devices[i].TorchVRAMTotal = 0, 0, 0
	}
	stats.Devices = devices
	return stats.Encode()
}
