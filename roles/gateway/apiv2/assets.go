package apiv2

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// file is what is said of each. Its hash is never known here: that is of another kind than
// ours, and SDKs do without it.
type file struct {
	ID     string  `json:"id"`
	Hash   *string `json:"hash"`
	Size   int64   `json:"size_bytes"`
	Type   string  `json:"content_type"`
	URL    string  `json:"url"`
	Expiry string  `json:"url_expires_at"`
}

func told(p place, f files.File) file {
	ctype, _ := web.MediaType(f.Place.Name)
	id := idOf(f.Place)
	return file{ID: id, Size: f.Size, Type: ctype, URL: p.origin + p.prefix + "/assets/" + id + "/content", Expiry: stamp(f.Created + keptFor.Milliseconds())}
}

// asset is a file by itself.
type asset struct {
	file
	Path    string `json:"file_path"`
	New     bool   `json:"created_new"`
	Created string `json:"created_at"`
}

func (a *API) tell(c *web.Call, status int, f files.File, fresh bool) {
	web.JSON(c.RequestCtx, status, rawjson.Encode(asset{told(at(c), f), strings.TrimPrefix(f.Place.Subfolder+"/"+f.Place.Name, "/"), fresh, stamp(f.Created)}))
}

// Upload is POST /api/v2/assets: the file becomes one of the person's inputs.
func (a *API) Upload(c *web.Call) {
	f, err := a.cfg.Media.Receive(c)
	if err != nil {
		c.SetConnectionClose() // what was not read of the body is not worth reading
		fail(c, err)
		return
	}
	a.tell(c, fasthttp.StatusCreated, f, true)
}

// asked finds the file of a request, or answers that there is none.
func (a *API) asked(c *web.Call) (files.File, bool) {
	f, _, ok := a.byID(c.User, c.Params["id"])
	if !ok {
		refuse(c, fasthttp.StatusNotFound, notFound, "File not found.", nil)
	}
	return f, ok
}

// Asset is GET /api/v2/assets/{id}.
func (a *API) Asset(c *web.Call) {
	if f, ok := a.asked(c); ok {
		a.tell(c, fasthttp.StatusOK, f, false)
	}
}

// Content is GET /api/v2/assets/{id}/content.
func (a *API) Content(c *web.Call) {
	if f, ok := a.asked(c); ok {
		a.cfg.Media.Whole(c, f)
	}
}

// Remove is DELETE /api/v2/assets/{id}.
func (a *API) Remove(c *web.Call) {
	f, ok := a.asked(c)
	if !ok {
		return
	}
	if err := a.cfg.Media.Remove(c, f); err != nil {
		fail(c, err)
		return
	}
	c.SetStatusCode(fasthttp.StatusNoContent)
}

// NotByHash is asked before each upload, and has the bytes sent.
func NotByHash(c *web.Call) {
	refuse(c, fasthttp.StatusNotFound, "blob_not_found", "Looking up files by hash is not supported. Upload the file instead.", nil)
}
