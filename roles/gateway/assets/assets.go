package assets

import (
	"log/slog"
	"net/http"
	"os"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// Server answers with the files of the stock frontend, and of ComfyUI's own templates and pages
// about nodes.
type Server struct {
	Files           *frontend.Files
	Templates, Docs *wheels.Shelf // nil = none
	Online          bool          // pages may talk to other sites
	Log             *slog.Logger

	page pageCache
}

// Serve answers with a file of the frontend, precompressed when the page
// takes that, and says whether there is one.
func (f *Server) Serve(ctx *fasthttp.RequestCtx, path string) bool {
	a, ok := f.Files.Lookup(path)
	if !ok {
		return false
	}
	h := &ctx.Response.Header
	web.AsPage(ctx, f.Online)
	h.SetContentType(a.ContentType)
	h.Set(fasthttp.HeaderETag, a.ETag)
	h.Set(fasthttp.HeaderLastModified, a.ModTime.UTC().Format(http.TimeFormat))
	h.Set(fasthttp.HeaderVary, "Accept-Encoding")
	switch {
	case a.Immutable:
		h.Set(fasthttp.HeaderCacheControl, "public, max-age=31536000, immutable")
	default:
		h.Set(fasthttp.HeaderCacheControl, "no-cache")
	}
	if web.HasETag(ctx, a.ETag) {
		ctx.SetStatusCode(fasthttp.StatusNotModified)
		return true
	}
	file, size := a.Path, a.Size
	accepted := string(ctx.Request.Header.Peek(fasthttp.HeaderAcceptEncoding))
	switch {
	case a.Brotli != "" && web.Accepts(accepted, "br"):
		file, size = a.Brotli, a.BrotliSize
		h.Set(fasthttp.HeaderContentEncoding, "br")
	case a.Gzip != "" && web.Accepts(accepted, "gzip"):
		file, size = a.Gzip, a.GzipSize
		h.Set(fasthttp.HeaderContentEncoding, "gzip")
	}
	whole, err := os.Open(file)
	if err != nil {
		f.Log.Error("cannot read a frontend file", "path", path, "err", err)
		ctx.Response.ResetBody()
		h.Del(fasthttp.HeaderContentEncoding)
		web.Plain(ctx, fasthttp.StatusInternalServerError, "500: A file needed by this page is missing. Tell your instructor.")
		return true
	}
	ctx.SetBodyStream(whole, int(size)) // closed after it was sent
	return true
}

// Favicon is asked for at the root of a page's address.
func (f *Server) Favicon(c *web.Call) {
	if !f.Serve(c.RequestCtx, "assets/favicon.ico") {
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
	}
}

// OfficialTemplates are the files of ComfyUI's own templates package. Without it
// the catalogue is empty, so that the page's dialog opens. With it a language that the package
// does not have is not found: pages then take the English one.
func (f *Server) OfficialTemplates(c *web.Call) {
	switch file := c.Params["file"]; {
	case f.shelf(c, f.Templates, file):
	case file == "index_logo.json":
		c.JSON([]byte("{}"))
	case file == "fuse_options.json":
		// Empty and no JSON: the page keeps its own search options.
		c.Plain(fasthttp.StatusOK, "")
	case f.Templates.Len() == 0 && strings.HasPrefix(file, "index") && strings.HasSuffix(file, ".json"):
		c.JSON([]byte("[]"))
	default:
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
	}
}

// NodeDocs are the pages about ComfyUI's nodes. For a node without one the page
// shows what object_info says.
func (f *Server) NodeDocs(c *web.Call) {
	if !f.shelf(c, f.Docs, c.Params["file"]) {
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
	}
}

// shelf answers with a file of a wheel and says whether there is one.
func (f *Server) shelf(c *web.Call, s *wheels.Shelf, file string) bool {
	raw, ok, err := s.Read(file)
	switch {
	case !ok:
		return false
	case err != nil:
		c.Fail(err)
		return true
	}
	switch {
	case !strings.HasSuffix(file, ".json"):
		c.Response.Header.Set(fasthttp.HeaderCacheControl, "private, max-age=3600")
		c.Response.SetBodyRaw(raw)
	case !c.NotModified(raw): // an index or a workflow, which an upgrade changes under the same name
		c.Compressed(raw)
	}
	c.SetContentType(wheels.ContentType(file))
	return true
}
