package seat

import (
	"embed"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/ui"
	"github.com/ahelme/comfyume/ui/static"
)

//go:embed page
var page embed.FS

// deskFiles are shared with the desk. The panel serves them from its own folder, where browsers cache them permanently.
var deskFiles = []string{"desk/js/parts/inbox.js", "desk/js/parts/messages.js", "desk/js/parts/comfy-key.js", "desk/js/parts/shared-browser.js", "desk/css/inbox.css", "assets/js/pointer.js", "assets/js/watchdog.js"}

// pageFiles are the scripts and styles of the workshop's panel.
var pageFiles = func() *static.Set {
	entries, err := fs.ReadDir(page, "page")
	if err != nil {
		panic(err) // they are part of the program
	}
	all := map[string][]byte{}
	for _, entry := range entries {
		if all[entry.Name()], err = page.ReadFile("page/" + entry.Name()); err != nil {
			panic(err)
		}
	}
	for _, name := range deskFiles {
		all[path.Base(name)], _ = ui.File(name)
	}
	return static.New(all)
}()

// Script is the address of the panel's script without a digest, which browsers revalidate.
const Script = "/extensions/workshop/class.js"

// VersionedScript is what the stock frontend is told to load. The digest of the files is part of the
// folder's name rather than a subfolder, because they import the frontend by relative paths.
var VersionedScript = "/extensions/workshop." + path.Base(pageFiles.Dir()) + "/class.js"

// folder matches the files' folder, with or without a digest. They take precedence over the files
// of a node pack with that name.
var folder = regexp.MustCompile(`^/extensions/workshop(?:\.([0-9a-f]{16}))?/([^/]+)$`)

// nameOf returns the name in pageFiles for a path, or "" if the path is not in the folder.
func nameOf(at string) string {
	m := folder.FindStringSubmatch(at)
	switch {
	case m == nil:
		return ""
	case m[1] == "":
		return m[2]
	}
	return path.Join("v", m[1], m[2])
}

// Source returns the file at a path and reports whether the panel has one there. For a file of
// the workshop's other pages, which the panel imports, the body is nil.
func Source(at string) ([]byte, bool) {
	if f, _ := pageFiles.Find(nameOf(at)); f != nil {
		return f.Body, true
	}
	return nil, strings.HasPrefix(at, "/workshop/ui/")
}

// File answers with a file of the page and says whether there is one.
func File(c *web.Call, at string) bool {
	name := nameOf(at)
	if f, _ := pageFiles.Find(name); f == nil {
		return false
	}
	c.Static(pageFiles, name, false)
	return true
}
