package takes

import (
	"encoding/json"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// shots remembers which saved workflow has which id: it stands inside the document.
type shots struct {
	mu sync.Mutex
	of map[cluster.User]map[string]saved // by path
}

type saved struct {
	modified int64
	id       string
}

// names are the caller's saved workflows by their ids, which takes have.
func (d *Desk) names(c *web.Call) map[string]string {
	d.shots.mu.Lock()
	known := d.shots.of[c.User]
	d.shots.mu.Unlock()
	now, out := map[string]saved{}, map[string]string{}
	for _, w := range d.cfg.Documents.Workflows(c.User) { // the newest first: a copy that was made outside of ComfyUI has the same id
		s, ok := known[w.Path]
		if !ok || s.modified != w.Modified {
			s = saved{w.Modified, d.idOf(c, w.Path)}
		}
		now[w.Path] = s
		if out[s.id] == "" && s.id != "" {
			out[s.id] = w.Name
		}
	}
	d.shots.mu.Lock()
	d.shots.of[c.User] = now
	d.shots.mu.Unlock()
	return out
}

// idOf reads a workflow's id, "" if it has none.
func (d *Desk) idOf(c *web.Call, path string) string {
	var doc struct {
		ID json.RawMessage `json:"id"`
	}
	if raw, err := d.cfg.Documents.Workflow(c, c.User, path); err != nil || json.Unmarshal(raw, &doc) != nil {
		return ""
	}
	id, _ := rawjson.Text(doc.ID)
	return id
}
