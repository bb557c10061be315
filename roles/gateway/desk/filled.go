package desk

import (
	"bytes"
	"slices"

	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Filled returns a function that answers with the page of a name around content that the server has
// rendered, so that the page also works without JavaScript.
func Filled(name string) func(c *web.Call, content []byte) {
	before, rest, _ := bytes.Cut(write(name), []byte("<noscript>"))
	_, after, _ := bytes.Cut(rest, []byte("</noscript>"))
	return func(c *web.Call, content []byte) {
		c.SetContentType("text/html; charset=utf-8")
		c.SetBody(slices.Concat(withTimeZone(before, c.TimeZone.Name()), content, after))
		protect(c)
	}
}
