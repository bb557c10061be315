package takes

import (
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// visibleRow is storedRow with the key of the shot that the take is in now, so that jobs made from it go there too.
func visibleRow(c *web.Call, t *takes.Table, path string) takes.Take {
	row := storedRow(c, t, path)
	row.Shot = row.CurrentShot()
	return row
}

// storedRow returns the take at path as the caller may see it. Every request reads rows through this function, which
// keeps a participant's notes from an instructor who is viewing their workspace. The row's excerpt of the prompt is
// withheld too, because keys can only be recognised in the job's history.
func storedRow(c *web.Call, t *takes.Table, path string) takes.Take {
	row, _ := t.Take(c.User, path)
	if c.ID.LooksAt() != "" {
		row.Note, row.Words = "", ""
		row.Provenance.Template = saved.RemoveKeysFromText(row.Provenance.Template, nil)
	}
	return row
}
