//go:build compat

package compat

import (
	"go/ast"
	"go/types"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	siteRoute     = regexp.MustCompile(`^[A-Z]+ /(api/\S+|metrics)$`)
	httpMethod    = regexp.MustCompile(`^(GET|HEAD|POST|PUT|PATCH|DELETE)$`)
	pathParameter = regexp.MustCompile(`\{[a-z]+(\.\.\.)?\}`)
)

// route is a request pattern such as "GET /jobs/{id}", and who sends it (see workshop.send).
type route struct{ sender, pattern string }

// declaredRoutes reads the route tables of the gateway and of the node's site.
func declaredRoutes(s source) map[route]bool {
	routes := map[route]bool{}
	visit(s, func(file string, literal *ast.BasicLit) {
		// The patterns under roles/ belong to ComfyUI's own server.
		if pattern := stringLiteral(literal); siteRoute.MatchString(pattern) && !strings.HasPrefix(file, "roles/") {
			routes[route{"site", pattern}] = true
		}
	})
	visit(s, func(file string, row *ast.CompositeLit) {
		if path.Dir(file) != "roles/gateway" || len(row.Elts) < 3 {
			return
		}
		first, second := stringLiteral(row.Elts[0]), stringLiteral(row.Elts[1])
		switch acceptsPost := types.ExprString(row.Elts[1]); {
		case httpMethod.MatchString(first) && strings.HasPrefix(second, "/"):
			routes[route{"kim", first + " " + second}] = true
		case strings.HasPrefix(first, "/") && acceptsPost == "true":
			routes[route{"anonymous", "POST " + first}] = true
			fallthrough
		case strings.HasPrefix(first, "/") && acceptsPost == "false":
			routes[route{"anonymous", "GET " + first}] = true
		}
	})
	return routes
}

// computedRoutes are registered by loops or prefixes, so declaredRoutes cannot see them.
var computedRoutes = []route{
	{"site", "GET /"},
	{"site", "GET /healthz"},
	{"admin", "GET /admin/"},
	{"admin", "GET /admin/api/status"},
	{"kim", "GET /kim/queue"},
	{"kim", "GET /kim/api/queue"},
	{"kim", "GET /api/assets/{id}"},
	{"kim", "GET /manager/{rest...}"},
}

// sampleRequests fill in the parameters of a path, or its query, with things that exist.
var sampleRequests = strings.NewReplacer(
	"/history/{id}", "/history/{finished-first}",
	"/jobs/{id}", "/jobs/{finished-first}",
	"/assets/{id}", "/assets/{asset}",
	"/settings/{id}", "/settings/Comfy.Round.first",
	"GET /userdata/{file}", "GET /userdata/workflows%2FScene%20first%2Fcaf%C3%A9.json",
	"/users/{name}", "/users/guest001",
	"/api/raft/transfer", "/api/raft/transfer?to=unknown", // without a name it waits for a second voter
	"/api/node/invite", "/api/node/invite?ttl=1h",
	"/api/results", "/api/results?of=kim",
	"/api/troubles", "/api/troubles?of=kim",
	"{class}", "LoadImage",
	"{folder}", "upscale_models",
	"{type}", "output",
)

// probeRoutes requests either all reading or all writing routes of the release. Writing routes get
// a malformed body, which they reject differently from how an unknown path is rejected.
func (w *workshop) probeRoutes(reading bool) {
	w.t.Helper()
	routes := slices.Collect(maps.Keys(declaredRoutes(need(w.t, w.release.source))))
	if len(routes) < 100 {
		w.t.Fatalf("found only %d routes", len(routes))
	}
	routes = append(routes, computedRoutes...)
	slices.SortFunc(routes, func(a, b route) int { return strings.Compare(a.label(), b.label()) })
	for _, r := range routes {
		if r.reads() != reading {
			continue
		}
		request := pathParameter.ReplaceAllStringFunc(sampleRequests.Replace(r.pattern), func(parameter string) string {
			if w.vars[strings.Trim(parameter, "{}")] != "" {
				return parameter
			}
			return "unknown"
		})
		body := "{"
		if reading {
			body = ""
		}
		w.replies[r.label()] = w.send(r.sender, request, body)
	}
}

func (r route) label() string { return "route " + r.pattern + " as " + r.sender }

func (r route) reads() bool {
	return strings.HasPrefix(r.pattern, "GET ") || strings.HasPrefix(r.pattern, "HEAD ")
}

// looksUnrouted reports whether an unknown path could have produced the same reply.
func (r reply) looksUnrouted() bool {
	return r.status == http.StatusNotFound || r.status == http.StatusMethodNotAllowed
}
