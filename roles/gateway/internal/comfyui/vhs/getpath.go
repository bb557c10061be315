package vhs

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// GetPath is GET /vhs/getpath: the entries of a folder as a job's workspace would have them,
// oldest first. The names of folders end in a slash.
func (h *Handler) GetPath(c *web.Call) {
	query := c.QueryArgs()
	if !query.Has("path") {
		c.Empty(fasthttp.StatusNoContent)
		return
	}
	typed := unquote(string(query.Peek("path")))
	folder, ok := locateInWorkspace(typed)
	if !ok {
		c.Answer([]string{})
		return
	}
	var all []files.File
	h.cfg.Tables.Files(func(t *files.Table) { all = t.Files(c.User, folder.area) })

	modified := map[string]int64{}
	if below, _ := locateInWorkspace(path.Join(typed, "output")); below == (location{area: files.Output}) { // the working directory
		modified = map[string]int64{"input/": 0, "output/": 0, "temp/": 0}
	}
	prefix := strings.TrimPrefix(folder.path+"/", "/")
	extensions := strings.Split(strings.ToLower(string(query.Peek("extensions"))), ",")
	for _, f := range all {
		rest, inside := strings.CutPrefix(f.Place.Path(), prefix)
		name, _, isFolder := strings.Cut(rest, "/")
		switch {
		case !inside:
		case isFolder:
			modified[name+"/"] = max(modified[name+"/"], f.Created)
		case !query.Has("extensions") || slices.Contains(extensions, strings.TrimPrefix(extension(f), ".")):
			modified[name] = f.Created
		}
	}
	c.Answer(web.NotNil(slices.SortedFunc(maps.Keys(modified), func(a, b string) int {
		return cmp.Or(cmp.Compare(modified[a], modified[b]), cmp.Compare(a, b))
	})))
}
