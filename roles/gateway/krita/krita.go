// Package krita is what krita's plugin krita-ai-diffusion asks beside a ComfyUI's own routes,
// which the custom nodes comfyui-tooling-nodes answer: /api/etn. It promises that pictures
// which such programs keep in ComfyUI's memory travel and stay as files do, a day long. It
// refuses to translate prompts, to share workflows and to take models.
package krita

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Desk answers.
type Desk struct {
	Media *media.Store
	Known *capabilities.Known
}

// Picture is GET /api/etn/image/{id}.
func (d *Desk) Picture(c *web.Call) {
	f, ok := d.Media.Held(c.User, c.Params["id"])
	if !ok {
		web.JSON(c.RequestCtx, fasthttp.StatusNotFound, []byte(`{"error": "This image is no longer available."}`))
		return
	}
	d.Media.Whole(c, f)
}

// Hold is PUT /api/etn/image/{id}.
func (d *Desk) Hold(c *web.Call) {
	if _, ok := d.Media.Held(c.User, c.Params["id"]); ok {
		c.JSON([]byte(`{"status": "cached"}`))
		return
	}
	if err := d.Media.Keep(c, files.Place{Area: files.Temp, Subfolder: comfy.Held, Name: c.Params["id"]}); err != nil {
		c.Fail(err)
		return
	}
	web.JSON(c.RequestCtx, fasthttp.StatusCreated, []byte(`{"status": "success"}`))
}

// ModelKinds is GET /api/etn/model_info/{folder}, by which krita knows what a model can do.
// Without an answer it judges by the names of files.
func (d *Desk) ModelKinds(c *web.Call) {
	all, prefix := d.Known.Doc().Metadata, inventory.KindKey(c.Params["folder"], "")
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
	from, err1 := c.Number("offset", 0)
	most, err2 := c.Number("limit", len(keys))
	if len(keys) == 0 || err1 != nil || err2 != nil || from < 0 || most < 0 {
		web.JSON(c.RequestCtx, fasthttp.StatusNotFound, []byte(`{"error": "No machine has reported its model types."}`))
		return
	}
	out := map[string]json.RawMessage{}
	rest := keys[min(from, len(keys)):]
	for _, key := range rest[:min(most, len(rest))] {
		out[strings.TrimPrefix(key, prefix)] = all[key]
	}
	if meta, err := json.Marshal(map[string]int{"offset": from, "count": len(out), "total": len(keys)}); err == nil && c.QueryArgs().Has("limit") {
		out["_meta"] = meta
	}
	c.Answer(out)
}

// NoLanguages says that prompts are not translated.
func NoLanguages(c *web.Call) { c.JSON([]byte("[]")) }

// NoSharedWorkflows answers krita, which listens for workflows that pages share with it:
// there are none.
func NoSharedWorkflows(c *web.Call) { c.JSON([]byte(`{"status": "success"}`)) }

// NoModelUploads refuses a LoRA of krita's own.
func NoModelUploads(c *web.Call) {
	c.SetConnectionClose() // it can be large, and is not read
	web.JSON(c.RequestCtx, fasthttp.StatusForbidden, []byte(`{"error": "Models can't be added through the API in this workshop. Ask your instructor."}`))
}
