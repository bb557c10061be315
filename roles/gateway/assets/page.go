package assets

import (
	"os"
	"sync"

	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/preload"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Extensions are the scripts that the frontend loads besides its own.
type Extensions struct {
	// Version changes whenever Scripts or their contents do.
	Version string
	Scripts []string
	// Read returns the file at a decoded path with a leading slash, and whether there is one.
	Read func(at string) ([]byte, bool)
}

// pageCache holds the page for the latest frontend and extensions.
type pageCache struct {
	mu       sync.Mutex
	frontend string // the version that startup describes
	startup  *preload.Startup
	version  string
	body     []byte
}

// Page answers with the frontend's page, with preload hints for what it loads at start-up.
func (f *Server) Page(c *web.Call, extensions Extensions) {
	body, ok := f.hinted(extensions)
	if !ok {
		f.Serve(c.RequestCtx, "index.html") // which reports the missing file
		return
	}
	c.PageFile(body, "text/html; charset=utf-8", f.Online)
}

func (f *Server) hinted(extensions Extensions) ([]byte, bool) {
	p := &f.page
	p.mu.Lock()
	defer p.mu.Unlock()
	if version := f.Files.Version(); p.frontend != version {
		index, ok := f.read("index.html")
		if !ok {
			return nil, false
		}
		p.frontend, p.startup, p.body = version, preload.Analyze(index, f.Files.Names(), f.read), nil
	}
	if p.body == nil || p.version != extensions.Version {
		p.version = extensions.Version
		p.body = p.startup.Page(extensions.Scripts, func(name string) ([]byte, bool) {
			if body, ok := extensions.Read("/" + name); ok {
				return body, true
			}
			return f.read(name)
		})
	}
	return p.body, true
}

// read returns a file of the frontend.
func (f *Server) read(name string) ([]byte, bool) {
	a, ok := f.Files.Lookup(name)
	if !ok {
		return nil, false
	}
	body, err := os.ReadFile(a.Path)
	return body, err == nil
}
