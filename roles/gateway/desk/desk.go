// Package desk serves the pages of participants that need scripts: Film, Cut, Uploads and
// the others. They are written in ui/desk and live on
// what other routes answer. It promises that a page runs no script but the workshop's own, and
// that who has none finds the way to the pages that do without.
//
//	desk.go    the pages and their files
//	filled.go  pages whose content the server renders
package desk

import (
	"bytes"
	"html/template"
	"net/url"
	"regexp"
	"slices"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/ui"
	"github.com/ahelme/comfyume/ui/static"
)

// policy lets a page load what is its own, and the pictures and films of who looks at it.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; media-src 'self' blob:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// pages by their address below /workshop/: the module and the style of that name are theirs.
var pages = map[string]page{
	"access":  {title: "Workspace access"},
	"film":    {title: "Film", styles: []string{"still", "player", "sharing", "new-take", "prompt-bar", "variations"}, data: []string{"film?delta=", "takes?shots=used&delta=", "queue", "failures?delta=", "dailies?delta=", "new/templates?tests=0"}},
	"cut":     {title: "Cut", styles: []string{"still", "player", "new-take"}, data: []string{"cut?delta="}},
	"files":   {title: "My files"},
	"help":    {title: "Help"},
	"shared":  {title: "Shared", styles: []string{"still", "player", "sharing"}, data: []string{"shared"}},
	"uploads": {title: "Uploads", styles: []string{"still", "player", "new-take"}, data: []string{"uploads?delta="}},
}

type page struct {
	title  string
	styles []string // of ui/desk/css, beside its own
	// data lists what the script fetches as soon as it starts, which the page preloads. Anything that
	// is fetched only later must not be here, because it would get the old, preloaded response.
	data []string
}

// shared are the styles that every page has.
var shared = []string{
	"assets/css/tokens.css", "assets/css/base.css", "assets/css/button.css", "assets/css/pill.css", "assets/css/progress.css", "assets/css/menu.css",
	"assets/css/dialog.css", "assets/css/toast.css", "desk/css/frame.css", "desk/css/inbox.css",
}

// files has one stylesheet for each page, because a browser sends only 100 requests at a time.
var files = sync.OnceValue(func() *static.Set {
	joined := map[string][]string{}
	for name, p := range pages {
		sheets := slices.Clone(shared)
		for _, style := range append([]string{name}, p.styles...) {
			sheets = append(sheets, "desk/css/"+style+".css")
		}
		joined["styles/"+name+".css"] = sheets
	}
	return ui.DeskFiles().Join(joined)
})

// Page answers with the page of a name; it is the same for everybody. A list that a page
// shows may stand at the same address: who follows a link gets the page, a script the list.
func Page(name string, list func(*web.Call)) func(*web.Call) {
	body := sync.OnceValue(func() []byte { return write(name) })
	return func(c *web.Call) {
		if list != nil && !web.Followed(c.RequestCtx) {
			list(c)
			return
		}
		c.PageFile(withTimeZone(withFilm(body(), string(c.QueryArgs().Peek("film"))), c.TimeZone.Name()), "text/html; charset=utf-8", false)
		protect(c)
	}
}

// Projector answers with the page of the projector window, which has no header and needs no sign-in.
func Projector(c *web.Call) {
	c.PageFile(projectorPage(), "text/html; charset=utf-8", false)
	protect(c)
}

var projectorPage = sync.OnceValue(func() []byte {
	return render("desk/projector.html", layoutData{
		Page: "projector", Title: "Screening", Dir: files().Dir(), Modules: ui.Modules("desk/js/pages/projector.js"),
		Styles: []string{"assets/css/tokens.css", "assets/css/base.css", "assets/css/button.css", "desk/css/player.css", "desk/css/projector.css"},
	})
})

// protect sets the security headers of a page.
func protect(c *web.Call) {
	c.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, policy)
	c.Response.Header.Set("Cross-Origin-Opener-Policy", "same-origin") // ComfyUI's page runs scripts of custom nodes: it gets no hold of this one
}

// withTimeZone names the workshop's time zone in a page, so that its scripts have it before they
// draw the first time.
func withTimeZone(body []byte, name string) []byte {
	return bytes.Replace(body, []byte("<html "), []byte(`<html data-time-zone="`+template.HTMLEscapeString(name)+`" `), 1)
}

var preloadLink = regexp.MustCompile(`<link rel="preload" href="[^"]+`)

// withFilm adds a film's ID to the preloaded addresses, as the page's script does to its requests.
func withFilm(body []byte, id string) []byte {
	if id == "" {
		return body
	}
	return preloadLink.ReplaceAllFunc(body, func(link []byte) []byte {
		separator := "?"
		if bytes.ContainsRune(link, '?') {
			separator = "&amp;"
		}
		return []byte(string(link) + separator + "film=" + url.QueryEscape(id))
	})
}

// write makes a page of ui/desk/page.html, which names files by their path in ui.
func write(name string) []byte {
	view := layoutData{
		Page: name, Title: pages[name].title, Dir: files().Dir(), NeedsScripts: len(pages[name].data) > 0,
		Data:   slices.Concat(pages[name].data, []string{"class"}), // every page's header needs it
		Styles: []string{"styles/" + name + ".css"}, Modules: ui.Modules("desk/js/pages/" + name + ".js"),
	}
	return render("desk/page.html", view)
}

// layoutData fills in a layout.
type layoutData struct {
	Page, Title, Dir      string
	Data, Styles, Modules []string
	NeedsScripts          bool
}

func render(name string, view layoutData) []byte {
	layout, _ := ui.File(name)
	var body bytes.Buffer
	if err := template.Must(template.New(name).Parse(string(layout))).Execute(&body, view); err != nil {
		panic(err) // it is part of the program
	}
	return body.Bytes()
}

// File is GET /workshop/ui/…: what the pages are made of. Who asks may have it in any case.
func File(c *web.Call) { c.Static(files(), c.Params["file"], false) }
