package userdata

import (
	"bytes"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Repair is POST /workshop/repair. It returns the workflow in the body as saved.Repair rewrites it, or 204 if that changes
// nothing. ComfyUI's page uses it when it opens a workflow, so that saved files stay exactly as they were written.
func Repair(c *web.Call) {
	if repaired, _ := saved.Repair(c.Body); !bytes.Equal(repaired, c.Body) {
		c.Compressed(repaired)
		return
	}
	c.Empty(fasthttp.StatusNoContent)
}
