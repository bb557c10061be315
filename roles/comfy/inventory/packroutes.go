package inventory

import (
	"path"
	"slices"
	"strings"
)

// MethodStatic stands for a folder that a pack serves with aiohttp's web.static or add_static.
const MethodStatic = "STATIC"

// PackRouteWorks reports whether a route that a pack registers with ComfyUI is available to
// participants, either because the gateway answers it or because its files are mirrored.
// The route is spelled as in the pack's source, with any {placeholders}.
func PackRouteWorks(method, route string) bool {
	switch strings.ToUpper(method) {
	case MethodStatic:
		return StaticFolder(path.Join("/", route, "file.js")) != ""
	case "GET", "HEAD":
		return GatewayAnswers(route) || StaticFolder(route) != "" || isRgthreeResource(route)
	}
	return false
}

// GatewayAnswers reports whether the gateway has its own implementation of a pack's GET route.
func GatewayAnswers(route string) bool {
	switch route {
	case "/vhs/viewvideo", "/vhs/viewaudio", "/vhs/queryvideo", "/vhs/getpath", "/viewvideo", "/getpath",
		"/rgthree/logo.svg", "/rgthree/logo_markup.svg",
		"/rgthree/api/config", "/rgthree/api/print", "/rgthree/api/incompatible-extensions":
		return true
	}
	rest, ok := strings.CutPrefix(route, "/rgthree/api/")
	folder, call, _ := strings.Cut(rest, "/")
	return ok && slices.Contains([]string{"{type}", "loras", "checkpoints"}, folder) &&
		slices.Contains([]string{"", "info", "info/refresh", "img"}, call)
}

// RgthreeLogo is the file from which the gateway answers rgthree's logo routes. The pack itself
// downloads its logo, so a mirrored response would differ from one start to the next.
const RgthreeLogo = "/rgthree/common/media/rgthree.svg"

// StaticSource returns the file to mirror for a path that a pack's script refers to.
func StaticSource(at string) string {
	if at == "/rgthree/logo.svg" || at == "/rgthree/logo_markup.svg" {
		return RgthreeLogo
	}
	return at
}

// isRgthreeResource recognises the routes with which rgthree serves folders of static files.
func isRgthreeResource(route string) bool {
	return strings.HasPrefix(route, "/rgthree/") && !strings.HasPrefix(route, "/rgthree/api/") &&
		strings.Trim(path.Base(route), "{}") == "file"
}

// StaticFolder returns the top-level folder of a decoded URL path at which a pack may serve a
// static file outside its web folder: "rgthree" for /rgthree/common/menu.js. It returns "" for
// a path that is not a static file, or that belongs to ComfyUI or the workshop.
func StaticFolder(at string) string {
	if !strings.HasPrefix(at, "/") || path.Clean(at) != at || !isStaticFile(at) || GatewayAnswers(at) {
		return ""
	}
	folder, rest, ok := strings.Cut(at[1:], "/")
	if !ok || !isPlainName(folder) || isReservedFolder(folder) || strings.HasPrefix(rest, "api/") {
		return ""
	}
	return folder
}

func isStaticFile(at string) bool {
	switch strings.ToLower(path.Ext(at)) {
	case ".js", ".mjs", ".css", ".html", ".json", ".wasm", ".md",
		".png", ".jpg", ".jpeg", ".gif", ".svg", ".webp", ".ico", ".woff", ".woff2", ".ttf":
		return true
	}
	return false
}

// isPlainName reports whether name consists of ASCII letters, digits, hyphens and underscores.
func isPlainName(name string) bool {
	return name != "" && len(name) <= maxPackName && !strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_'
	})
}

// isReservedFolder reports whether ComfyUI, its frontend or the gateway uses a top-level name.
// A gateway test compares this list with the route table.
func isReservedFolder(name string) bool {
	switch strings.ToLower(name) {
	case "api", "assets", "cursor", "docs", "extensions", "fonts", "lib", "locales", "scripts", "templates", "types",
		"default_workflow", "embeddings", "experiment", "features", "free", "global_subgraphs", "history", "i18n",
		"internal", "interrupt", "jobs", "models", "node_replacements", "object_info", "prompt", "queue", "settings",
		"system_stats", "upload", "userdata", "users", "v2", "view", "view_metadata", "workflow_templates", "ws",
		"customnode", "externalmodel", "manager", "snapshot",
		"admin", "comfyume", "health", "healthz", "login", "logout", "look", "metrics", "readyz", "s", "workshop",
		"getpath", "vhs", "viewvideo":
		return true
	}
	return false
}
