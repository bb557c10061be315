package carry

import (
	"bytes"
	_ "embed"
	"html/template"
	"net/url"
	"strings"
	"time"
)

//go:embed sheet.html
var sheetText string

var sheetPage = template.Must(template.New("sheet").Funcs(template.FuncMap{
	"address": func(path string) string {
		parts := strings.Split(path, "/")
		for i := range parts {
			parts[i] = url.PathEscape(parts[i])
		}
		return strings.Join(parts, "/")
	},
	"day": func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2 January 2006, 15:04 UTC") },
}).Parse(sheetText))

// sheet shows all takes on one page that needs nothing but the folders beside it.
func sheet(list []packed) []byte {
	type shot struct {
		Name  string
		Takes []packed
	}
	var shots []shot
	for _, t := range list {
		if len(shots) == 0 || shots[len(shots)-1].Name != t.Shot {
			shots = append(shots, shot{Name: t.Shot})
		}
		last := &shots[len(shots)-1]
		last.Takes = append(last.Takes, t)
	}
	var b bytes.Buffer
	if err := sheetPage.Execute(&b, shots); err != nil {
		panic(err) // the template and its data are ours
	}
	return b.Bytes()
}
