package looks

import (
	"bytes"
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// RemoveKeys takes the participant's API keys out of the response to a viewer, if its route returns workflows or
// settings. Files are served unchanged.
func RemoveKeys(c *web.Call, pattern string, info *workflow.ObjectInfo) {
	switch pattern {
	case "/userdata/{file}", "/settings", "/settings/{id}", "/queue", "/history", "/history/{id}", "/jobs/{id}",
		"/api/v2/jobs/{id}/workflow", "/api/workflow_templates/{pack}/{file}", "/workshop/takes/{take}", "/workshop/takes/{take}/workflow":
	default:
		return
	}
	if !bytes.HasPrefix(c.Response.Header.ContentType(), []byte("application/json")) {
		return
	}
	body, err := c.Response.BodyUncompressed()
	if err != nil {
		c.Response.Header.Del(fasthttp.HeaderContentEncoding)
		c.Fail(fmt.Errorf("could not check the response for API keys: %w", err))
		return
	}
	if clean, found := saved.RemoveKeys(written.UTF8(body), info); found {
		c.Response.Header.Del(fasthttp.HeaderContentEncoding)
		c.Response.SetBodyRaw(clean)
	}
}
