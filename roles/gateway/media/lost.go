package media

import (
	"net/http"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// IsLost reports whether a blob is marked as lost. It may be called while a table is being read.
func (m *Store) IsLost(ref cluster.Ref) bool { return m != nil && blob.IsLost(m.cfg.Blobs, ref) }

// WithoutLostProxies returns a file without its lost poster or proxy, so that pages use the original.
func WithoutLostProxies(blobs blob.Store, f files.File) files.File {
	if blob.IsLost(blobs, f.Proxies.Poster) {
		f.Proxies.Poster = ""
	}
	if blob.IsLost(blobs, f.Proxies.Proxy) {
		f.Proxies.Proxy = ""
	}
	return f
}

func failLost(c *web.Call) {
	c.Fail(blob.ErrLost)
	c.SetStatusCode(http.StatusGone)
	c.Response.Header.Set("Cache-Control", "no-store") // A copy may reappear.
}
