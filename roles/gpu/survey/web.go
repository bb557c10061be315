package survey

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

// Limits on the files of node packs, beside maxWebFile and maxWebAll.
const (
	maxWebFiles     = 1900 // of all packs; gateways refuse a description with more than 2,000
	maxPackRequests = 2000 // for one pack, including those that find nothing

	// Files that no script names get a smaller share, so that a pack with large documentation or
	// sample media cannot make the whole description too large.
	maxUnnamedFiles = 400      // of one pack
	maxUnnamedBytes = 4 << 20  // of one pack
	maxWebListed    = 12 << 20 // bytes of all files, beyond which no unnamed file is added

	// staticTimeout limits a request outside /extensions/, where a pack's own handler answers.
	staticTimeout = 10 * time.Second
)

// fileReference matches a quoted or bracketed file name in a script, style sheet or page.
var fileReference = regexp.MustCompile("[\"'`(]([^\"'`()\\s<>\\\\]{1,200}\\.(?:js|mjs|css|html|json|wasm|png|jpe?g|gif|svg|webp|ico|woff2?|ttf|md))(?:\\?[^\"'`()\\s]*)?[\"'`)]")

// webCrawler collects the files of all packs of one ComfyUI. Every path in it is decoded.
type webCrawler struct {
	asker *asker
	files int
	bytes int
}

// packFiles holds the files collected for one pack.
type packFiles struct {
	name      string
	files     map[string]inventory.WebFile
	requested map[string]bool
}

// webFiles fetches each pack's scripts, the files that these refer to, and the rest of its web
// folder if ComfyUI can list that. The order is fixed, so that the same packs give the same
// digests even when a limit is reached.
func (a *asker) webFiles(scripts []string) map[string]inventory.WebFile {
	var listing struct {
		Files []string `json:"files"`
	}
	a.into("/comfyume/web", &listing) // only a ComfyUI that the agent started has this route
	scriptsOf, listedOf := groupByPack(scripts), groupByPack(listing.Files)

	c := &webCrawler{asker: a}
	var packs []*packFiles
	names := slices.Concat(slices.Collect(maps.Keys(scriptsOf)), slices.Collect(maps.Keys(listedOf)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		p := &packFiles{name: name, files: map[string]inventory.WebFile{}, requested: map[string]bool{}}
		c.crawl(p, scriptsOf[name])
		packs = append(packs, p)
	}
	for _, p := range packs {
		c.addListed(p, listedOf[p.name])
	}
	return webByKey(packs)
}

// groupByPack decodes and sorts paths below /extensions/.
func groupByPack(escaped []string) map[string][]string {
	out := map[string][]string{}
	for _, raw := range escaped {
		at, err := url.PathUnescape(raw)
		if pack := inventory.PackOf(at); err == nil && pack != "" && path.Clean(at) == at {
			out[pack] = append(out[pack], at)
		}
	}
	for _, paths := range out {
		slices.Sort(paths)
	}
	return out
}

// crawl fetches files and, in turn, the files that they refer to.
func (c *webCrawler) crawl(p *packFiles, queue []string) {
	for ; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		body, ok := c.fetch(p, at, maxWebAll-c.bytes)
		if !ok || !slices.Contains([]string{".js", ".mjs", ".css", ".html"}, path.Ext(at)) {
			continue
		}
		for _, match := range fileReference.FindAllSubmatch(body, 500) {
			queue = append(queue, resolve(p.name, at, string(match[1]))...)
		}
	}
}

// addListed fetches the files of a pack's web folder that no script names. Code and styles come
// first, because a page needs them more than it needs images or documentation.
func (c *webCrawler) addListed(p *packFiles, listed []string) {
	var code, other []string
	for _, at := range listed {
		switch {
		case isGenerated(strings.TrimPrefix(at, "/extensions/"+p.name)):
		case slices.Contains([]string{".js", ".mjs", ".css", ".html", ".json", ".wasm"}, path.Ext(at)):
			code = append(code, at)
		default:
			other = append(other, at)
		}
	}
	files, room := 0, maxUnnamedBytes
	for _, at := range slices.Concat(code, other) {
		if files == maxUnnamedFiles {
			return
		}
		if body, ok := c.fetch(p, at, min(room, maxWebListed-c.bytes)); ok {
			files++
			room -= len(body)
		}
	}
}

// isGenerated reports whether a file is hidden or is written by running or building the pack.
// No page loads these, and they would change the pack's digest from one start to the next.
func isGenerated(at string) bool {
	return strings.Contains(at, "/.") || strings.Contains(at, "/__pycache__/") ||
		slices.Contains([]string{".pyc", ".log", ".map"}, path.Ext(at))
}

// fetch adds a file of at most room bytes to a pack, unless it was requested before.
func (c *webCrawler) fetch(p *packFiles, at string, room int) ([]byte, bool) {
	if p.requested[at] || len(p.requested) >= maxPackRequests || c.files >= maxWebFiles || room <= 0 {
		return nil, false
	}
	p.requested[at] = true
	get := c.asker.file
	if inventory.PackOf(at) == "" {
		get = c.asker.staticFile
	}
	f, ok := get(escape(at), int64(min(room, maxWebFile)))
	if !ok {
		return nil, false
	}
	p.files[at] = f
	c.files++
	c.bytes += len(f.Body)
	return f.Body, true
}

// staticFile fetches a file from a pack's own route. A handler that hangs counts as a missing
// file, so that it cannot keep the GPU from registering.
func (a *asker) staticFile(at string, limit int64) (inventory.WebFile, bool) {
	ctx, cancel := context.WithTimeout(a.ctx, staticTimeout)
	defer cancel()
	limited := asker{client: a.client, ctx: ctx, err: a.err}
	f, ok := limited.file(at, limit)
	if a.ctx.Err() != nil || !errors.Is(limited.err, context.DeadlineExceeded) {
		a.err = limited.err
	}
	return f, ok
}

// resolve returns the paths that a reference in a file may mean: relative to the file, to the
// pack's web folder or to the page. It keeps those at which this pack may serve a file.
func resolve(pack, file, reference string) (out []string) {
	name, err := url.PathUnescape(reference)
	if err != nil {
		return nil
	}
	candidates := []string{path.Join(path.Dir(file), name), path.Join("/extensions", pack, name), path.Join("/", name)}
	if _, tail, ok := strings.Cut(name, "extensions/"); ok {
		candidates = []string{path.Join("/extensions", tail)}
	} else if strings.Contains(name, "//") { // another site
		return nil
	}
	for _, at := range candidates {
		at = inventory.StaticSource(at)
		if inventory.PackOf(at) == pack || inventory.StaticFolder(at) != "" {
			out = append(out, at)
		}
	}
	return out
}

// webByKey arranges the files as a description holds them. A folder outside /extensions/ goes to
// the pack that imports the most from it, not to a pack that only borrows a few of its files.
func webByKey(packs []*packFiles) map[string]inventory.WebFile {
	counts, most := map[*packFiles]map[string]int{}, map[string]int{}
	for _, p := range packs {
		counts[p] = map[string]int{}
		for at := range p.files {
			folder := inventory.StaticFolder(at)
			counts[p][folder]++
			most[folder] = max(most[folder], counts[p][folder])
		}
	}
	out := map[string]inventory.WebFile{}
	for _, p := range packs {
		for at, f := range p.files {
			switch folder := inventory.StaticFolder(at); {
			case folder == "":
				out[escape(at)] = f
			case counts[p][folder] == most[folder]:
				out[inventory.StaticKey(p.name, at)] = f
			}
		}
	}
	return out
}

func escape(at string) string { return (&url.URL{Path: at}).EscapedPath() }
