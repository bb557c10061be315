package classroom

import "github.com/ahelme/comfyume/cluster"

// Digest adds every row to d. An empty table adds nothing: older builds have none.
func (t *Table) Digest(d *cluster.Digest) {
	for _, h := range t.handouts {
		d.Row("handout").Int(h.Number).Text(h.Name).Text(h.Note).Int(h.Step).Text(h.Lesson).Bytes(h.Data).Int(h.Size).Int(h.At).Text(h.Actor)
		to(d, h.To)
		for _, in := range h.Inputs {
			d.Text(in.Name).Text(string(in.Ref)).Int(in.Size)
		}
		for _, o := range h.Opened {
			d.Text(string(o.User)).Int(o.At)
		}
	}
	if t.number > 0 {
		d.Row("handouts").Int(t.number)
	}
	if l := t.lesson; l != nil {
		d.Row("lesson").Text(l.Name).Int(l.Since).Text(l.Actor).Int(l.Steps)
		for _, f := range l.Forms {
			d.Text(f)
		}
	}
	for _, s := range t.said {
		to(d.Row("said").Int(s.At).Text(s.Actor).Text(s.Text), s.To)
	}
	for _, h := range t.hands {
		d.Row("hand").Text(string(h.User)).Int(h.At).Text(h.Text)
	}
	if t.told > 0 {
		d.Row("told").Int(t.told)
	}
	for _, l := range t.looks {
		d.Row("looks").Text(string(l.User)).Int(l.Until).Int(l.Asked).Text(l.By).Int(l.Since)
		for _, one := range l.Last {
			if d.Int(one.At).Text(one.Actor); one.Results {
				d.Text("results")
			}
		}
	}
	for _, l := range t.listings {
		d.Row("listing").Text(l.Name).Text(l.Title).Text(string(l.Thumbnail)).Text(string(l.Version))
		if l.Position != 0 || l.Hidden || l.Result != (TemplateResult{}) { // absent below level 13
			d.Int(l.Position).Bool(l.Hidden).Int(l.Result.Rehearsal).Text(string(l.Result.Version)).Bool(l.Result.Passed)
		}
		digestForm(d, "template form", l.Form)
		digestForm(d, "template settings", l.Settings)
		if l.Purpose != "" {
			d.Row("template purpose").Text(l.Purpose)
		}
		if c := l.Capture; c != nil {
			d.Row("template capture").Text(string(c.Version)).Text(c.Software).Bytes(c.Data).Text(c.Failure).Int(c.Since)
		}
	}
	for _, s := range t.stored {
		d.Row("stored template").Text(s.Name).Bytes(s.Data).Int(s.Added).Int(s.Changed).Bool(s.Queued).Text(s.Origin.Catalogue).Text(s.Origin.MinComfyUI)
		for _, licence := range s.Origin.Licences {
			d.Text(licence)
		}
	}
	for _, f := range t.folders {
		d.Row("folder").Text(string(f.Node)).Text(f.Dir)
		for _, w := range f.Templates {
			d.Text(w.Name).Text(string(w.Ref)).Int(w.Size).Int(w.At)
		}
	}
}

func digestForm(d *cluster.Digest, row string, form *TemplateForm) {
	if form == nil {
		return
	}
	d.Row(row).Text(string(form.Version)).Text(form.Opens)
	for _, f := range form.Fields {
		d.Text(f.Node).Text(f.Widget).Text(f.Label).Text(f.Purpose)
	}
}

func to(d *cluster.Digest, all []cluster.User) {
	d.Int(int64(len(all)))
	for _, u := range all {
		d.Text(string(u))
	}
}
