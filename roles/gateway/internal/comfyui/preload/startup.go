package preload

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Chunks that frontends import dynamically while they start, by their names without the hash. A
// name that a version doesn't use has no effect, and a missing one costs a round trip.
var (
	mainChunks  = []string{"main", "GraphView", "core", "index"}
	smallChunks = []string{
		"refreshRemoteConfig", "api", "i18n", "authStore", "localWebSession", "localBillingWebFlagStore",
		"useTerminalTabs", "nodeTemplates", "agentPanel", "releaseStore", "LocalRunButtonWrapper", "ComfyQueueButton",
		"load3d", "load3dAdvanced", "load3dPreviewExtensions", "saveMesh", "cameraInfo", "cameraAngle", "lightInfo",
		"missingModelMetadata",
	}
)

// maxSmall is how many bytes one of smallChunks may add. A version that made it larger did so to
// load it on demand.
const maxSmall = 1 << 20

// request is an API request that frontends make while they start.
type request struct {
	// Path is the address that the frontend requests, relative to the page.
	Path string `json:"path"`
	// Source is fetched in its place, if set.
	Source string `json:"source,omitempty"`
	// marker is text in the start-up chunks of the versions that make the request; "" = all do.
	marker string
}

// requests omits the queue and history, which must be read after the socket has connected, and
// workflows, because reading one can mark it as opened. A request that is made twice is listed twice.
var requests = []request{
	{Path: "api/features", marker: "startup/remote-config"},
	{Path: "api/users"},
	{Path: "api/system_stats"},
	{Path: "api/settings"},
	{Path: "api/userdata?dir=workflows&recurse=true&split=false&full_info=true"},
	{Path: "api/userdata?dir=workflows&recurse=true&split=false&full_info=true", marker: "bootstrap/workflows"},
	{Path: "api/extensions"},
	{Path: "api/userdata/comfy.templates.json", marker: "comfy.templates.json"},
	{Path: "api/workshop/templates/versions"},
	{Path: "api/workshop/templates"},
	{Path: "api/userdata?dir=subgraphs&recurse=true&split=false&full_info=true", marker: "/global_subgraphs"},
	{Path: "api/object_info"},
	{Path: "api/global_subgraphs", Source: "api/global_subgraphs?data=true", marker: "/global_subgraphs"},
	{Path: "api/node_replacements", marker: "/node_replacements"},
}

// Startup is what one version of the frontend loads before it shows the canvas.
type Startup struct {
	index                  []byte
	modules, styles, fonts []string // addresses
	requests               []request
}

var (
	pageFile  = regexp.MustCompile(`(?:src|href)="\./(assets/[^"]+\.(?:js|css))"`)
	chunkHash = regexp.MustCompile(`-[A-Za-z0-9_-]{8}\.[a-z]+$`)
	fontURL   = regexp.MustCompile(`url\(["']?(\.[^)"'?]+\.woff2)["']?\)`)
)

// stem returns a chunk's name without its folder, hash and extension.
func stem(address string) string { return chunkHash.ReplaceAllString(path.Base(address), "") }

// Analyze follows the imports of a frontend's page. names lists all of the frontend's files.
func Analyze(index []byte, names []string, read Reader) *Startup {
	s := &Startup{index: index}
	var roots []string
	for _, m := range pageFile.FindAllSubmatch(index, -1) {
		if address := string(m[1]); path.Ext(address) == ".js" {
			roots = append(roots, address)
		}
	}
	known, markers := map[string]bool{}, map[string]bool{"": true}
	for queue := [][]string{roots}; len(queue) > 0; queue = queue[1:] {
		c := readChunks(queue[0], known, read)
		if len(s.modules) > 0 && c.size > maxSmall && !slices.Contains(mainChunks, stem(queue[0][0])) {
			continue
		}
		for _, address := range c.modules {
			known[address] = true
		}
		for _, marker := range c.markers {
			markers[marker] = true
		}
		s.modules = append(s.modules, c.modules...)
		for _, address := range c.next {
			queue = append(queue, []string{address})
		}
	}
	s.requests = slices.DeleteFunc(slices.Clone(requests), func(r request) bool { return !markers[r.marker] })
	s.findStyles(names, read)
	return s
}

// chunks is a group of modules that load together.
type chunks struct {
	modules []string
	size    int
	next    []string // start-up chunks that they import dynamically
	markers []string // of requests
}

func readChunks(roots []string, known map[string]bool, read Reader) (c chunks) {
	read.walk(roots, known, func(address string, body []byte, dynamic []string) {
		c.modules = append(c.modules, address)
		c.size += len(body)
		if strings.HasPrefix(stem(address), "vendor-") {
			return // libraries reuse common names such as "core"
		}
		for _, specifier := range dynamic {
			name := stem(specifier)
			if !slices.Contains(mainChunks, name) && !slices.Contains(smallChunks, name) {
				continue
			}
			// Several chunks of one name are translations, of which a page needs at most one.
			if !slices.ContainsFunc(dynamic, func(other string) bool { return other != specifier && stem(other) == name }) {
				c.next = append(c.next, resolve(address, specifier))
			}
		}
		for _, r := range requests {
			if bytes.Contains(body, []byte(r.marker)) {
				c.markers = append(c.markers, r.marker)
			}
		}
	})
	return c
}

// findStyles adds the style sheets of the modules, which the build names alike, and their upright fonts.
func (s *Startup) findStyles(names []string, read Reader) {
	stems := map[string]bool{}
	for _, address := range s.modules {
		stems[stem(address)] = true
	}
	for _, name := range names {
		if path.Ext(name) != ".css" || !stems[stem(name)] {
			continue
		}
		s.styles = append(s.styles, name)
		body, _ := read(name)
		for _, m := range fontURL.FindAllSubmatch(body, -1) {
			font := resolve(name, string(m[1]))
			if slices.Contains(names, font) && !strings.Contains(font, "italic") && !slices.Contains(s.fonts, font) {
				s.fonts = append(s.fonts, font)
			}
		}
	}
}
