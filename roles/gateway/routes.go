package gateway

import (
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// route is one row of the table: what is answered, and by whom.
type route struct {
	method  string
	pattern string // "{name}" is one escaped segment, "{name...}" the rest
	effect  effect
	limit   int64           // of the body, in bytes; 0 = it is not read
	handle  func(*web.Call) // see [Gateway.table]
}

// effect says what a route does to what its user has: who looks at somebody's ComfyUI
// gets those that read, and so does a participant whose course has ended. Tests try each of the others.
type effect uint8

const (
	writes       effect = iota // refused in a read-only view
	reads                      // changes nothing
	notes                      // written by pages as they load; a read-only view gets a success response, and nothing changes
	housekeeping               // like writes, but it only controls who may see the work, or dismisses a notice, so it outlasts the course
)

// streams reports whether the handler reads the body itself, as it comes.
func (r *route) streams() bool {
	return strings.HasPrefix(r.pattern, "/upload/") || r.method == "POST" && r.pattern == "/api/v2/assets"
}

// maxSettings bounds a change of settings, in bytes: it is one entry of the log.
const maxSettings = 300 << 10

// table is every route that a signed-in participant can reach below their own
// prefix or the root, beside the frontend's static files. All of them answer from the
// caller's own rows, or those shared with them. Each exists with and without /api before it
// unless its pattern has it. A test tries each as every kind of stranger.
func (g *Gateway) table() []route {
	return slices.Concat(g.comfy.routes(), g.films.routes(), g.class.routes())
}

// Routes lists every way in as "METHOD /pattern", for the test that tries each:
// both tables, the dashboard, looks and the frontend's files.
func (g *Gateway) Routes() []string {
	out := []string{"GET " + login.AdminPrefix + "{rest...}", "POST " + login.AdminPrefix + "{rest...}", "GET " + looks.Prefix + "{rest...}", "POST " + looks.Prefix + "{rest...}", "GET /{rest...}"}
	for _, r := range g.routes.open {
		out = append(out, "GET "+r.path)
		if r.writes {
			out = append(out, "POST "+r.path)
		}
	}
	for _, r := range g.routes.all {
		out = append(out, r.method+" "+r.pattern)
	}
	return out
}

// router finds a route by the escaped path's segments.
type router struct {
	open  []openRoute
	all   []route
	first map[string][]int // first segment -> rows
	packs map[string]bool  // the first segments of node packs' routes
}

func newRouter(g *Gateway) *router {
	r := &router{open: g.openTable(), all: g.table(), first: map[string][]int{}, packs: map[string]bool{}}
	for _, row := range g.comfy.packRoutes() {
		seg, _, _ := strings.Cut(row.pattern[1:], "/")
		r.packs[seg] = true
	}
	for i, row := range r.all {
		seg, _, _ := strings.Cut(row.pattern[1:], "/")
		r.first[seg] = append(r.first[seg], i)
	}
	return r
}

// reserved reports whether a path's first segment means something at the root
// already: a person of that name has no prefix, or they would take the word from
// everybody.
//
// Node packs' words are not reserved, because earlier releases allowed usernames such as "vhs".
// Only a whole path that is a pack's route takes precedence over that person's prefix.
func (r *router) reserved(path string) bool {
	first, _, _ := strings.Cut(path[1:], "/")
	if r.packs[first] {
		route, _, _ := r.find("GET", path)
		return route != nil
	}
	return r.first[first] != nil || slices.Contains([]string{"admin", "api", "assets", "extensions", "look", "scripts"}, first) ||
		slices.ContainsFunc(r.open, func(o openRoute) bool { return strings.Trim(o.path, "/") == first })
}

// find returns the route of a method and an escaped path with its decoded
// parameters; known says that the path exists for another method.
func (r *router) find(method, path string) (found *route, params map[string]string, known bool) {
	if !strings.HasPrefix(path, "/") {
		return nil, nil, false
	}
	seg, _, _ := strings.Cut(path[1:], "/")
	for _, i := range r.first[seg] {
		row := &r.all[i]
		p, ok := match(row.pattern, path)
		if !ok {
			continue
		}
		if row.method == method || method == "HEAD" && row.method == "GET" {
			return row, p, true
		}
		known = true
	}
	return nil, nil, known
}

// match compares a pattern with an escaped path, segment by segment.
func match(pattern, path string) (map[string]string, bool) {
	var params map[string]string
	pat, rest := pattern[1:], path[1:]
	for {
		p, patTail, patMore := strings.Cut(pat, "/")
		if name, ok := strings.CutSuffix(p, "...}"); ok {
			return with(params, name[1:], rest)
		}
		s, restTail, restMore := strings.Cut(rest, "/")
		switch {
		case strings.HasPrefix(p, "{"):
			var ok bool
			if params, ok = with(params, p[1:len(p)-1], s); !ok {
				return nil, false
			}
		case p != s:
			return nil, false
		}
		if patMore != restMore {
			return nil, false
		}
		if !patMore {
			return params, true
		}
		pat, rest = patTail, restTail
	}
}

func with(params map[string]string, name, escaped string) (map[string]string, bool) {
	v, err := url.PathUnescape(escaped)
	if err != nil || v == "" {
		return nil, false
	}
	if params == nil {
		params = map[string]string{}
	}
	params[name] = v
	return params, true
}
