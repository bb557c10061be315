// Package preload makes a browser request everything that the ComfyUI frontend needs at start-up
// in one round trip. Left alone, the frontend discovers its chunks and API requests one after
// another, which is slow far from the server.
//
//	imports.go   finds the imports of JavaScript modules
//	startup.go   derives a frontend version's start-up files and requests
//	page.go      adds hints for them to the frontend's page
//	prefetch.js  starts the API requests, hands their responses to the frontend, and pauses its fallback polling
package preload

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"html"
	"slices"
	"strings"
)

//go:embed prefetch.js
var prefetch []byte

// Page returns the frontend's page with hints added and nothing else changed. extensions are the
// scripts that GET /extensions adds to the frontend's own, and read finds them and their imports.
// The result is the same for every user.
func (s *Startup) Page(extensions []string, read Reader) []byte {
	before, after, ok := bytes.Cut(s.index, []byte("<head>"))
	list, err := json.Marshal(s.requests)
	if !ok || err != nil || len(s.modules) == 0 {
		return s.index
	}
	var roots, scripts []string
	for _, address := range extensions {
		roots = append(roots, strings.TrimPrefix(address, "/"))
	}
	read.walk(roots, nil, func(address string, _ []byte, _ []string) { scripts = append(scripts, address) })

	// Files that need revalidation go first, so that they don't wait behind hundreds of cache reads.
	links := slices.Concat(s.links(`rel="preload" as="font"`, s.fonts), s.links(`rel="modulepreload"`, scripts),
		s.links(`rel="preload" as="style"`, s.styles), s.links(`rel="modulepreload"`, s.modules))
	// The script precedes the page's style sheets, which it would otherwise wait for.
	return fmt.Appendf(nil, `%s<head><template>%s</template><script data-requests="%s">%s</script>%s`,
		before, links, html.EscapeString(string(list)), prefetch, after)
}

// links returns a link element for each address that the page doesn't name already.
func (s *Startup) links(attributes string, addresses []string) (out []byte) {
	for _, address := range addresses {
		if !strings.HasPrefix(address, "/") {
			address = "./" + address
		}
		if !bytes.Contains(s.index, []byte(`"`+address+`"`)) {
			out = fmt.Appendf(out, `<link %s crossorigin href="%s">`, attributes, html.EscapeString(address))
		}
	}
	return out
}
