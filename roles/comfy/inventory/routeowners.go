package inventory

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// RouteSign begins each of a pack's stored scan findings that is a route: "route GET /path".
const RouteSign = "route "

// maxScriptPaths bounds the paths that are taken from one pack's scripts.
const maxScriptPaths = 2000

// scriptPath matches the start of a JavaScript string that is an absolute path.
var scriptPath = regexp.MustCompile("[\"'`](/[A-Za-z_][\\w./-]{0,120})")

// ScriptPaths lists the paths outside ComfyUI's and the workshop's own folders that the pack's scripts mention.
func (p *NodePack) ScriptPaths() []string {
	found := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		if ext := path.Ext(name); ext != ".js" && ext != ".mjs" {
			continue
		}
		for _, m := range scriptPath.FindAllSubmatch(p.Files[name], 10*maxScriptPaths) {
			at := withoutAPI(string(m[1]))
			if folder := topFolder(at); folder != "" && !isReservedFolder(folder) && len(found) < maxScriptPaths {
				found[at] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// RouteOwners finds the packs to which a requested path belongs. The zero value needs Path.
type RouteOwners struct {
	Path string
	// Packs are the best matches so far, and Route is the part of Path that they know.
	Packs []string
	Route string

	evidence int
}

// The kinds of evidence that a path is a pack's, weakest first.
const (
	sameFolder = 1 + iota // as one of its routes; the scan misses computed ones
	inScript
	registered
)

// AddSigns considers a pack by the routes that its Python source registers.
func (o *RouteOwners) AddSigns(pack string, signs []string) {
	for _, sign := range signs {
		route, isRoute := strings.CutPrefix(sign, RouteSign)
		method, pattern, _ := strings.Cut(route, " ")
		if !isRoute || method == MethodStatic {
			continue
		}
		fixed, _, variable := strings.Cut(withoutAPI(pattern), "{")
		folder := topFolder(fixed)
		if ours := isReservedFolder(folder); folder != "" && (!ours || !variable) {
			o.consider(pack, fixed, registered)
			if !ours {
				o.consider(pack, "/"+folder+"/", sameFolder)
			}
		}
	}
}

// AddScriptPaths considers a pack by the result of its ScriptPaths.
func (o *RouteOwners) AddScriptPaths(pack string, paths []string) {
	for _, at := range paths {
		o.consider(pack, at, inScript)
	}
}

func (o *RouteOwners) consider(pack, route string, evidence int) {
	rest, ok := strings.CutPrefix(withoutAPI(o.Path), route)
	if !ok || rest != "" && rest[0] != '/' && !strings.HasSuffix(route, "/") {
		return
	}
	if evidence > o.evidence || evidence == o.evidence && len(route) > len(o.Route) {
		o.Packs, o.Route, o.evidence = nil, route, evidence
	}
	if evidence == o.evidence && route == o.Route && !slices.Contains(o.Packs, pack) {
		o.Packs = append(o.Packs, pack)
	}
}

// withoutAPI removes the prefix under which ComfyUI serves every route a second time.
func withoutAPI(at string) string {
	for strings.HasPrefix(at, "/api/") {
		at = at[len("/api"):]
	}
	return at
}

func topFolder(at string) string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(at, "/"), "/")
	return folder
}
