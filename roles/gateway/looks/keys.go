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

// RemoveKeys takes the API keys out of a finished JSON response.
//
// Deprecated: It misses keys in derived data. The gateway removes keys when it reads data for a viewer.
func RemoveKeys(c *web.Call, _ string, info *workflow.ObjectInfo) {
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
