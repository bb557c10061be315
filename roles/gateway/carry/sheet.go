package carry

import (
	"bytes"
	"cmp"
	_ "embed"
	"html/template"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

//go:embed sheet.html
var sheetText string

var sheetPage = template.Must(template.New("sheet").Funcs(template.FuncMap{
	"address": func(name string) string {
		parts := strings.Split(name, "/")
		for i := range parts {
			parts[i] = url.PathEscape(parts[i])
		}
		return strings.Join(parts, "/")
	},
	"day": func(zone cluster.TimeZone, ms int64) string {
		return zone.Stamp(time.UnixMilli(ms), "2 January 2006, 15:04")
	},
	"browserShows": func(name string) bool {
		return slices.Contains([]string{".png", ".jpg", ".jpeg", ".webp", ".gif", ".avif", ".bmp", ".svg"}, strings.ToLower(path.Ext(name)))
	},
}).Parse(sheetText))

// sheet shows all takes on one page that needs nothing but the folders beside it.
func sheet(list []packed, edit *timeline, zone cluster.TimeZone) []byte {
	type shot struct {
		Name  string
		Takes []packed
	}
	inFilmOrder := func(a, b packed) int {
		return cmp.Or(cmp.Compare(a.Film, b.Film), cmp.Compare(a.ShotNumber, b.ShotNumber))
	}
	var shots []shot
	for _, t := range slices.SortedStableFunc(slices.Values(list), inFilmOrder) {
		if len(shots) == 0 || shots[len(shots)-1].Name != t.Shot || shots[len(shots)-1].Takes[0].Film != t.Film {
			shots = append(shots, shot{Name: t.Shot})
		}
		last := &shots[len(shots)-1]
		last.Takes = append(last.Takes, t)
	}
	var b bytes.Buffer
	data := map[string]any{"Shots": shots, "Zone": zone, "Omitted": edit.omitted, "CutLost": edit.cutLost}
	if len(edit.events) > 0 {
		data["Title"], data["Rate"] = edit.title, formatRate(edit.rate.Float())
	}
	if err := sheetPage.Execute(&b, data); err != nil {
		panic(err) // the template and its data are ours
	}
	return b.Bytes()
}
