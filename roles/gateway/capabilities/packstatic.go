package capabilities

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// staticFiles collects the allowed packs' files outside /extensions/, by top-level folder. Each
// folder is served from one pack only: the first of them to be allowed.
func staticFiles(allowed map[string]*given, rows map[string]models.Pack) map[string]map[string][]byte {
	names := slices.SortedFunc(maps.Keys(allowed), func(a, b string) int {
		return cmp.Or(cmp.Compare(rows[a].Changed, rows[b].Changed), cmp.Compare(a, b))
	})
	out := map[string]map[string][]byte{}
	for _, name := range names {
		for folder, files := range allowed[name].StaticFiles() {
			if out[folder] == nil {
				out[folder] = files
			}
		}
	}
	return out
}

// checkStaticFolders refuses a pack that would change a folder that another allowed pack serves.
func checkStaticFolders(name string, p *inventory.NodePack, allowed map[string]*given) error {
	own := p.StaticFiles()
	for _, other := range slices.Sorted(maps.Keys(allowed)) {
		if other == name {
			continue
		}
		for folder, theirs := range allowed[other].StaticFiles() {
			if own[folder] != nil && !maps.EqualFunc(own[folder], theirs, bytes.Equal) {
				return cluster.Errorf(cluster.Conflict, "the node packs %s and %s have different files under /%s/. To allow %s, %s", name, other, folder, name, cure.BlockPackFirst.Say(other))
			}
		}
	}
	return nil
}

// StaticFile returns a file that an allowed pack imports from outside its web folder.
func (k *Known) StaticFile(at string) ([]byte, bool) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	body, ok := k.packs.static[inventory.StaticFolder(at)][at]
	return body, ok
}

// ServeStatic responds with such a file and reports whether there is one. As in ComfyUI, a
// pack's routes also exist under /api.
func (k *Known) ServeStatic(c *web.Call, at string) bool {
	if rest, ok := strings.CutPrefix(at, "/api/"); ok {
		at = "/" + rest
	}
	body, ok := k.StaticFile(at)
	if ok {
		c.PageFile(body, webType(at), k.cfg.Online)
	}
	return ok
}

// UserModels lists the models in a folder that a user can choose: the shared ones and their own.
func (k *Known) UserModels(u cluster.User, folder string) []string {
	return slices.Concat(k.modelNames()[folder], k.savedModels(u, folder))
}
