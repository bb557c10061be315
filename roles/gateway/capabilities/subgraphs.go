package capabilities

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// subgraphLists caches the compressed list of blueprints, with and without their data.
type subgraphLists struct {
	mu      sync.Mutex
	version int
	gzipped map[bool][]byte
}

// GlobalSubgraphs lists the blueprints that workers have, without their paths there. With
// ?data=true it includes their data, which saves the frontend one request for each. A blueprint
// whose data is unknown is not listed, because newer frontends fail on it.
func (k *Known) GlobalSubgraphs(c *web.Call) {
	if body := k.subgraphList(c.QueryArgs().GetBool("data")); !c.NotModified(body) {
		c.Gzipped(body)
	}
}

func (k *Known) subgraphList(withData bool) []byte {
	l := &k.subgraphs
	l.mu.Lock()
	defer l.mu.Unlock()
	k.mu.RLock()
	subgraphs, version := k.merged.Subgraphs, k.version
	k.mu.RUnlock()
	if l.gzipped == nil || l.version != version {
		l.version, l.gzipped = version, map[bool][]byte{}
	}
	if body, ok := l.gzipped[withData]; ok {
		return body
	}
	all := rawjson.Object{}
	for id, raw := range subgraphs {
		if one, ok := blueprint(raw); ok {
			if !withData {
				one.Delete("data")
			}
			all.Set(id, rawjson.Encode(one))
		}
	}
	slices.SortFunc(all, func(a, b rawjson.Field) int { return cmp.Compare(a.Key, b.Key) })
	l.gzipped[withData] = fasthttp.AppendGzipBytes(nil, rawjson.Encode(all))
	return l.gzipped[withData]
}

// GlobalSubgraph is one with its data; an unknown one is null.
func (k *Known) GlobalSubgraph(c *web.Call) {
	one, ok := blueprint(k.Doc().Subgraphs[c.Params["id"]])
	if !ok {
		c.JSON([]byte("null"))
		return
	}
	writeRaw(c, rawjson.Encode(one))
}

// blueprint is a worker's subgraph without the path of its file.
func blueprint(raw json.RawMessage) (rawjson.Object, bool) {
	one, err := rawjson.ParseObject(raw)
	if data, ok := one.Lookup("data"); err != nil || !ok || len(data) < 3 {
		return nil, false
	}
	one = slices.Clone(one)
	if at, ok := one.Lookup("path"); ok {
		var s string
		if json.Unmarshal(at, &s) == nil {
			one.Set("path", rawjson.Encode(path.Base(workflow.SlashedName(s))))
		}
	}
	return one, true
}
