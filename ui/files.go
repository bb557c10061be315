package ui

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui/static"
)

//go:embed assets desk
var assets embed.FS

// policy lets the page load its own files and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; media-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Style is what pages of participants share with this one: tokens, text and buttons.
func Style() string {
	out := ""
	for _, name := range []string{"tokens", "base", "button"} {
		body, _ := File("assets/css/" + name + ".css")
		out += string(body)
	}
	return out
}

// File is a file of participants' pages, by its path in this folder, and what kind it is;
// nil if there is none.
func File(name string) (body []byte, kind string) {
	body, err := assets.ReadFile(name)
	if err != nil {
		return nil, ""
	}
	return body, static.NewFile(name, body).Type
}

// DeskFiles returns the scripts, styles and icons of participants' pages, by their paths in this folder.
func DeskFiles() *static.Set { return deskFiles() }

var deskFiles = sync.OnceValue(func() *static.Set { return static.New(embedded()) })

// embedded reads every embedded file except the pages themselves.
func embedded() map[string][]byte {
	out := map[string][]byte{}
	err := fs.WalkDir(assets, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && path.Ext(name) != ".html" {
			out[name], err = assets.ReadFile(name)
		}
		return err
	})
	if err != nil {
		panic(fmt.Sprintf("ui: could not read the embedded files: %v", err)) // they are part of the program
	}
	return out
}

// sharedFolders hold the participant pages' files that the dashboard also serves.
var sharedFolders = []string{"desk/css", "desk/js/parts", "desk/js/player", "desk/js/form"}

// dashboard returns the dashboard's page and files. These include the desk's styles and modules, which
// the dashboard imports when it first shows results.
var dashboard = sync.OnceValues(func() (*static.File, *static.Set) {
	// On disk, assets and desk are siblings, but the dashboard serves the contents of assets at its
	// root, so imports between the two are adjusted.
	imports := strings.NewReplacer("../assets/js/", "../js/", "../desk/js/", "desk/js/")
	files := map[string][]byte{}
	for stored, body := range embedded() {
		name, own := strings.CutPrefix(stored, "assets/")
		if !own && !slices.Contains(sharedFolders, path.Dir(name)) {
			continue
		}
		if path.Ext(name) == ".js" {
			body = []byte(imports.Replace(string(body)))
		}
		files[name] = body
	}
	return dashboardPage(static.New(files))
})

// fileLink matches the start of an attribute that names a file rather than a fragment.
var fileLink = regexp.MustCompile(`((?:href|src)=")([^#])`)

// styleLink matches the link to a stylesheet for all media.
var styleLink = regexp.MustCompile(`<link rel="stylesheet" href="([^"]+)">\n`)

// dashboardPage returns index.html with its stylesheets joined and its first modules preloaded, and the files for it.
func dashboardPage(set *static.Set) (*static.File, *static.Set) {
	body, _ := File("assets/index.html")
	var sheets []string
	for _, link := range styleLink.FindAllSubmatch(body, -1) {
		sheets = append(sheets, string(link[1]))
	}
	set = set.Join(map[string][]string{"styles.css": sheets})
	links := []byte(`<link rel="stylesheet" href="styles.css">`)
	for _, name := range Modules("assets/js/app.js") {
		links = fmt.Appendf(links, "\n<link rel=\"modulepreload\" href=\"%s\">", strings.TrimPrefix(name, "assets/"))
	}
	body = bytes.Replace(styleLink.ReplaceAll(body, nil), []byte("<!-- The styles above are joined here. -->"), links, 1)
	return static.NewFile("index.html", fileLink.ReplaceAll(body, []byte("${1}"+set.Dir()+"${2}"))), set
}

// findFile returns a file of the dashboard, "" being the page itself, and its Cache-Control value.
func findFile(name string) (f *static.File, cacheControl string) {
	index, files := dashboard()
	if name == "" {
		return index, static.Revalidate // it names the digest, so an upgrade is seen immediately
	}
	return files.Find(name)
}

// IsFile reports whether Handler has a file of that name, "" for the page itself.
// Files show nothing of the workshop.
func IsFile(name string) bool {
	f, _ := findFile(name)
	return f != nil
}

func serveFile(w http.ResponseWriter, r *http.Request) {
	f, cacheControl := findFile(strings.TrimPrefix(r.URL.Path, "/"))
	if f == nil {
		answer(w, nil, cluster.Errorf(cluster.NotFound, "page not found"))
		return
	}
	head := w.Header()
	head.Set("Content-Type", f.Type)
	head.Set("Content-Security-Policy", policy)
	head.Set("X-Content-Type-Options", "nosniff")
	head.Set("Referrer-Policy", "no-referrer")
	// No page of this address that another one opened, or that opened it, gets hold
	// of this one: theirs run scripts of custom nodes.
	head.Set("Cross-Origin-Opener-Policy", "same-origin")
	head.Set("Cross-Origin-Resource-Policy", "same-origin")
	head.Set("X-Frame-Options", "DENY")
	head.Set("Cache-Control", cacheControl)
	head.Set("ETag", f.ETag)
	head.Set("Vary", "Accept-Encoding")
	if strings.Contains(r.Header.Get("If-None-Match"), f.ETag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	body := f.Body
	if static.AcceptsGzip(r.Header.Get("Accept-Encoding")) && f.Gzip() != nil {
		head.Set("Content-Encoding", "gzip")
		body = f.Gzip()
	}
	head.Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // a reader that went away is not our failure
}
