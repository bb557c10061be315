package packs

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

// A pack's routes are stored among its signs, as "route GET /path". Earlier releases ignore signs
// that they do not know.
const (
	routeSign     = inventory.RouteSign
	maxRouteBytes = 2000 // of all the routes of one pack
	maxRouteCalls = 500  // in one file
	maxArguments  = 100  // of one helper function
)

var (
	// The ways to register an aiohttp route. Groups: the function, an explicit method, the arguments.
	routeCall = regexp.MustCompile(`(?:routes\.|\bweb\.|\.add_)(get|post|put|patch|delete|head|static|route)\(\s*(?:["']([A-Za-z*]+)["']\s*,\s*)?([^,)\n]*)`)
	// A row of a table of routes, such as RouteDefinition("GET", "/path", handler) or a plain tuple.
	routeRow = regexp.MustCompile(`(?:Route\w*|\W)\(\s*["'](GET|POST|PUT|PATCH|DELETE)["']\s*,\s*["']([^"']*)["']\s*[,)]`)
	// A registration whose method is chosen at run time.
	indirectCall = regexp.MustCompile(`getattr\([\w.]*\b(router|routes)\s*,`)
	// A string or a variable, in a path that is joined with plus signs.
	pathTerm       = regexp.MustCompile(`^\s*(?:([fr]{0,2})["']([^"']*)["']|([A-Za-z_]\w*))\s*$`)
	formatField    = regexp.MustCompile(`\{\{|\}\}|\{[^{}]*\}`)
	stringConstant = regexp.MustCompile(`(?m)^([A-Za-z_]\w*)\s*(?::\s*str\s*)?=\s*["']([^"'\n]*)["']\s*(?:#.*)?$`)
	// A top-level function and its first parameter.
	functionHeader = regexp.MustCompile(`(?m)^def (\w+)\(\s*(\w*)`)
	literalCall    = regexp.MustCompile(`(\w+)\(\s*["']([\w/.-]+)["']\s*[,)]`)
	commentLine    = regexp.MustCompile(`(?m)^[ \t]*#.*$`)
	testFile       = regexp.MustCompile(`(^|/)(tests?|testframework|examples?)/|(^|/)test_[^/]*$`)
	routePath      = regexp.MustCompile(`^/[!-~]{0,120}$`)
)

// findRoutes lists the web routes that Python sources register, as "GET /path", without running
// them. incomplete means that there are more: their paths are computed, or there are too many.
func findRoutes(sources map[string]string) (routes []string, incomplete bool) {
	code := map[string]string{}
	arguments := map[string][]string{} // the literal first arguments of each function that is called
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		if testFile.MatchString(name) || !strings.Contains(sources[name], "PromptServer") && !strings.Contains(sources[name], "aiohttp") {
			continue
		}
		code[name] = commentLine.ReplaceAllString(strings.ReplaceAll(sources[name], "\r\n", "\n"), "")
		for _, call := range literalCall.FindAllStringSubmatch(code[name], -1) {
			if known := arguments[call[1]]; len(known) < maxArguments && !slices.Contains(known, call[2]) {
				arguments[call[1]] = append(known, call[2])
			}
		}
	}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(code)) {
		found, computed := routesInFile(code[name], arguments)
		incomplete = incomplete || computed
		for _, route := range found {
			if slices.Contains(routes, route) {
				continue
			}
			size += len(route)
			if size > maxRouteBytes {
				return routes, true
			}
			routes = append(routes, route)
		}
	}
	return routes, incomplete
}

func routesInFile(code string, arguments map[string][]string) (routes []string, computed bool) {
	constants := map[string]string{}
	for _, m := range stringConstant.FindAllStringSubmatch(code, maxRouteCalls) {
		constants[m[1]] = m[2]
	}
	functions := functionHeader.FindAllStringSubmatchIndex(code, -1)
	registrations, rows := routeCall.FindAllStringSubmatchIndex(code, maxRouteCalls), routeRow.FindAllStringSubmatch(code, maxRouteCalls)
	computed = len(registrations) == maxRouteCalls || len(rows) == maxRouteCalls || indirectCall.MatchString(code)
	for _, row := range rows {
		if routePath.MatchString(row[2]) {
			routes = append(routes, row[1]+" "+row[2])
		}
	}
	for _, at := range registrations {
		method, expression := strings.ToUpper(code[at[2]:at[3]]), code[at[6]:at[7]]
		switch {
		case method == "STATIC":
			method = inventory.MethodStatic
		case method == "ROUTE" && at[4] < 0:
			computed = true
			continue
		case method == "ROUTE":
			method = strings.ToUpper(code[at[4]:at[5]])
		case at[4] >= 0: // a lookup in a dictionary that happens to be called routes
			continue
		}

		// A helper such as add_pages(folder) registers its routes once for each call.
		parameter, values := "", []string{""}
		for _, f := range functions {
			if f[0] > at[0] {
				break
			}
			parameter, values = "", []string{""}
			if calls := arguments[code[f[2]:f[3]]]; calls != nil {
				parameter, values = code[f[4]:f[5]], calls
			}
		}
		for _, value := range values {
			path, ok := evaluatePath(expression, func(variable string) (string, bool) {
				if variable == parameter {
					computed = computed || len(values) == maxArguments
					return value, true
				}
				constant, ok := constants[variable]
				return constant, ok
			})
			if !ok {
				computed = true
			} else if routePath.MatchString(path) {
				routes = append(routes, method+" "+path)
			}
		}
	}
	return routes, computed
}

// evaluatePath works out a Python expression that consists of strings, f-strings and variables.
func evaluatePath(expression string, lookup func(variable string) (string, bool)) (path string, ok bool) {
	terms := []string{expression}
	if !pathTerm.MatchString(expression) { // a plus sign can also be part of a route's pattern
		terms = strings.Split(expression, "+")
	}
	ok = true
	substitute := func(variable string) string {
		value, known := lookup(variable)
		ok = ok && known
		return value
	}
	for _, term := range terms {
		m := pathTerm.FindStringSubmatch(term)
		switch {
		case m == nil:
			return "", false
		case m[3] != "":
			path += substitute(m[3])
		case strings.Contains(m[1], "f"):
			path += formatField.ReplaceAllStringFunc(m[2], func(field string) string {
				if field == "{{" || field == "}}" {
					return field[:1]
				}
				return substitute(field[1 : len(field)-1])
			})
		default:
			path += m[2]
		}
	}
	return path, ok
}

// unsupportedRoutes returns the routes among a pack's signs that the gateway does not answer.
func unsupportedRoutes(signs []string) (routes []string) {
	for _, sign := range signs {
		route, isRoute := strings.CutPrefix(sign, routeSign)
		method, path, _ := strings.Cut(route, " ")
		if !isRoute || inventory.PackRouteWorks(method, path) {
			continue
		}
		if method == inventory.MethodStatic {
			route = "GET " + strings.TrimSuffix(path, "/") + "/{file}"
		}
		routes = append(routes, route)
	}
	return routes
}
