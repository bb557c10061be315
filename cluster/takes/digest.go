package takes

import "github.com/ahelme/comfyume/cluster"

// Digest adds every row to d. An empty table adds nothing: older builds have none.
func (t *Table) Digest(d *cluster.Digest) {
	for u, home := range t.homes {
		for _, k := range home {
			d.Row("take").Text(string(u)).Text(k.Path).Text(k.Prompt).Text(string(k.History)).Text(k.Shot).Int(k.Number).Text(k.Seed).Text(k.Model)
			d.Int(k.Steps).Int(k.GPUTime).Text(string(k.Worker)).Text(string(k.Mark)).Text(k.Note)
			if k.Price.Hour != 0 || k.Price.Currency != "" {
				d.Value(k.Price)
			}
			if k.Words != "" {
				d.Text(k.Words)
			}
			if !k.Provenance.IsZero() {
				d.Value(k.Provenance)
			}
			if k.Moved != (Placement{}) || k.ShotTitle != "" {
				d.Value(k.Moved).Text(k.ShotTitle)
			}
		}
	}
}
