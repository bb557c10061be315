package takes

import (
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// visibleRow returns the take at path as the caller may see it. Every request reads rows through this function, which
// keeps a participant's notes from an instructor who is viewing their workspace.
func visibleRow(c *web.Call, t *takes.Table, path string) takes.Take {
	row, _ := t.Take(c.User, path)
	if c.ID.LooksAt() != "" {
		row.Note = ""
	}
	return row
}
