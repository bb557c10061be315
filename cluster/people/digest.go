package people

import "github.com/ahelme/comfyume/cluster"

// Digest adds every row to d.
func (t *Table) Digest(d *cluster.Digest) {
	for _, p := range t.rows {
		p.digest(d.Row("person"))
	}
	for _, p := range t.gone {
		p.digest(d.Row("gone"))
	}
	for _, a := range t.assistants {
		d.Row("assistant").Text(string(a.Name)).Text(a.Title).Text(a.Hash).Int(a.Changed)
	}
	t.digestPasses(d)
}

func (p *Person) digest(d *cluster.Digest) {
	d.Text(string(p.Name)).Text(p.Hash).Bool(p.Disabled).Int(p.Created).Int(p.Changed).Int(p.Visited)
	if p.Title != "" || p.Given != "" { // older builds have neither
		d.Text(p.Title)
	}
	if p.Given != "" {
		d.Text(p.Given)
	}
	if p.SignedIn != 0 {
		d.Int(p.SignedIn)
	}
}
