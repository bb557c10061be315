package takes

import (
	"github.com/ahelme/comfyume/cluster"
	shotindex "github.com/ahelme/comfyume/roles/gateway/internal/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

type shots struct {
	of map[cluster.User]map[string]saved
}

type saved struct{}

// names are the caller's saved workflows by the keys that takes have.
func (d *Desk) names(c *web.Call) map[string]string {
	return shotindex.New(shotindex.Config{Takes: d.cfg.Tables.Takes, Sources: d.cfg.Documents.Sources}).Of(c, c.User).Names()
}
