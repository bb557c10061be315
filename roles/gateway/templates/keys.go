package templates

import (
	"sync"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// keylessCopy caches a template without its API keys, for one set of node definitions.
type keylessCopy struct {
	mu      sync.Mutex
	info    *workflow.ObjectInfo
	data    []byte
	hadKeys bool
}

// WithoutKeys returns a copy without API keys, and whether it had any.
func (t *Template) WithoutKeys(info *workflow.ObjectInfo) (data []byte, hadKeys bool) {
	c := t.keyless
	if c == nil {
		return saved.RemoveKeys(t.Data, info)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.data == nil || c.info != info {
		c.info = info
		c.data, c.hadKeys = saved.RemoveKeys(t.Data, info)
	}
	return c.data, c.hadKeys
}

// KeysProblem names the first template that contains an API key, or returns "".
func (t *Set) KeysProblem(info *workflow.ObjectInfo) string {
	for _, name := range t.Names {
		if _, hadKeys := t.ByName[name].WithoutKeys(info); hadKeys && t.ByName[name].added != 0 {
			return name + " contains an API key, which is removed from participants' copies; add it again with Replace on the Templates page"
		} else if hadKeys {
			return name + " contains an API key, which is removed from participants' copies; delete it from the file"
		}
	}
	return ""
}
