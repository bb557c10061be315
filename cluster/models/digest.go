package models

import "github.com/ahelme/comfyume/cluster"

// Digest adds every row to d.
func (t *Table) Digest(d *cluster.Digest) {
	for _, w := range t.rows {
		d.Row("worker").Text(string(w.ID)).Text(string(w.Node)).Text(w.Version).Text(w.Device).Int(w.VRAM).Text(string(w.Caps)).Int(w.CapsSize).Int(w.Changed)
	}
	for _, p := range t.packs {
		d.Row("pack").Text(p.Name).Text(string(p.Files)).Int(p.Changed)
	}
	for i, id := range t.numbers {
		d.Row("number").Int(int64(i)).Text(string(id))
	}
}
