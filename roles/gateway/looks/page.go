package looks

import (
	"bytes"
	"cmp"
	_ "embed"
	"os"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

//go:embed page.js
var script []byte

// Page is the frontend's own page with one script before all others: what it keeps in a
// browser it keeps there in the tab, and what it shows follows whom it is about.
func (d *Desk) Page(c *web.Call) {
	a, ok := d.Files.Lookup("index.html")
	if !ok {
		c.Fail(cluster.Errorf(cluster.Internal, "the frontend has no index.html"))
		return
	}
	page, err := os.ReadFile(a.Path)
	if err != nil {
		c.Fail(err)
		return
	}
	first := bytes.Index(page, []byte("<script"))
	if first < 0 {
		first = len(page)
	}
	web.AsPage(c.RequestCtx, d.Online)
	c.SetContentType(a.ContentType)
	c.SetBody(slices.Concat(page[:first], []byte(`<link rel="icon" href="favicon.ico"><script>`), script, []byte("</script>"), page[first:]))
}

// state says whom a page is about, until when, and which workflow they had last.
func (d *Desk) state(c *web.Call) {
	var who people.Person
	d.Tables.People(func(t *people.Table) { who, _ = t.Person(c.User) })
	until := c.ID.Until().UnixMilli()
	d.Tables.Classroom(func(t *classroom.Table) {
		if t.Told() == 0 {
			until = min(until, t.Looks(c.User).Until)
		}
	})
	c.Answer(map[string]any{"name": cmp.Or(who.Title, string(who.Name)), "until": until, "time_zone": c.TimeZone.Name(), "work": d.Last.Mark(c.User)})
}
