// Package rgthree answers the read-only routes that rgthree-comfy's interface calls. Models are
// the shared ones and the caller's own; settings and the logo come from the pack's approved files.
package rgthree

import (
	"bytes"
	"encoding/json"
	"regexp"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Workshop provides the gateway's model and pack lists; see capabilities.Known.
type Workshop interface {
	Doc() *inventory.Description
	UserModels(user cluster.User, folder string) []string
	StaticFile(at string) ([]byte, bool)
	Packs() []capabilities.Pack
}

// Handler implements the routes.
type Handler struct {
	Workshop Workshop
}

// Config is GET /rgthree/api/config: the object that the approved config.js exports.
func (h *Handler) Config(c *web.Call) {
	script, _ := h.Workshop.StaticFile("/rgthree/config.js")
	_, settings, _ := bytes.Cut(script, []byte("="))
	if !json.Valid(settings) {
		notFound(c)
		return
	}
	c.JSON(bytes.TrimSpace(settings))
}

// Print is GET /rgthree/api/print, with which the page writes to ComfyUI's terminal. Participants
// have none.
func Print(c *web.Call) { c.Answer(struct{}{}) }

// IncompatibleExtensions is GET /rgthree/api/incompatible-extensions: the packs in the page that
// rgthree warns about.
func (h *Handler) IncompatibleExtensions(c *web.Call) {
	names := []string{}
	for _, p := range h.Workshop.Packs() {
		if p.Name == "ComfyUI_Swwan" && p.Allowed != "" {
			names = append(names, p.Name)
		}
	}
	c.Answer(map[string][]string{"extensions": names})
}

// attributeValue matches the colours and class names that may be written into the logo.
var attributeValue = regexp.MustCompile(`^#?[\w-]{1,64}$`)

// Logo is GET /rgthree/logo.svg and logo_markup.svg, with the requested colour and class.
func (h *Handler) Logo(c *web.Call) {
	file, _ := h.Workshop.StaticFile(inventory.RgthreeLogo)
	_, rest, ok := bytes.Cut(file, []byte("<svg"))
	if !ok {
		notFound(c)
		return
	}
	if colour := c.QueryArgs().Peek("fg"); attributeValue.Match(colour) {
		rest = bytes.ReplaceAll(rest, []byte("currentColor"), colour)
	}
	tag := "<svg"
	if class := c.QueryArgs().Peek("cssClass"); attributeValue.Match(class) {
		tag += ` class="` + string(class) + `"`
	}
	c.SetContentType("image/svg+xml")
	c.SetBody(append([]byte(tag), rest...))
}

func notFound(c *web.Call) { c.Plain(fasthttp.StatusNotFound, "404: Not Found") }
