package seat

import (
	"embed"
	"path"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/web"
)

//go:embed page
var page embed.FS

// folder is where the files stand at the gateway. A pack of custom nodes of that name gets
// none of them.
const folder = "/extensions/workshop/"

// Script is what the stock frontend is told to load.
const Script = folder + "class.js"

// kinds of files that the page has.
var kinds = map[string]string{".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8"}

// File answers with a file of the page and says whether there is one.
func File(c *web.Call, at string) bool {
	name, ours := strings.CutPrefix(at, folder)
	if !ours {
		return false
	}
	body, err := page.ReadFile("page/" + name)
	if err != nil {
		return false
	}
	c.PageFile(body, kinds[path.Ext(name)], false)
	return true
}
