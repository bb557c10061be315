package takes

import (
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Take is a result with all that is known of it.
type Take struct {
	takes.Take
	ID   string
	File files.File
	Shot string // the saved workflow that made it, "" = it is not saved
	Kind string // picture, film, sound, model or other
}

// All are the caller's, in no order.
func (d *Desk) All(c *web.Call) (out []Take) {
	names := d.names(c)
	d.cfg.Tables.Takes(func(t *takes.Table, ft *files.Table) {
		ft.Results(c.User, func(f *files.File) {
			row, _ := t.Take(c.User, f.Place.Path())
			out = append(out, Take{row, idOf(f), *f, names[row.Shot], kindOf(f.Place.Name)})
		})
	})
	return out
}
