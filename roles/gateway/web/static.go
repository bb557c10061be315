package web

import (
	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/ui/static"
)

// Static answers with the named file of a set, or with 404. The name may start with a digest folder.
func (c *Call) Static(set *static.Set, name string, online bool) {
	f, cacheControl := set.Find(name)
	if f == nil {
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
		return
	}
	AsPage(c.RequestCtx, online)
	h := &c.Response.Header
	h.Set(fasthttp.HeaderCacheControl, cacheControl)
	h.Set(fasthttp.HeaderETag, f.ETag)
	h.Set(fasthttp.HeaderVary, "Accept-Encoding")
	if HasETag(c.RequestCtx, f.ETag) {
		c.SetStatusCode(fasthttp.StatusNotModified)
		return
	}
	body := f.Body
	if c.takesGzip() && f.Gzip() != nil {
		h.Set(fasthttp.HeaderContentEncoding, "gzip")
		body = f.Gzip()
	}
	c.SetContentType(f.Type)
	c.Response.SetBodyRaw(body)
}
