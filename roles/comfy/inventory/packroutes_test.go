package inventory_test

import (
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

func TestPackRouteWorks(t *testing.T) {
	for _, tc := range []struct {
		method, route string
		want          bool
	}{
		{"GET", "/vhs/viewvideo", true},
		{"get", "/getpath", true},
		{"POST", "/vhs/viewvideo", false},
		{"GET", "/rgthree/api/{type}", true},
		{"GET", "/rgthree/api/{type}/info", true},
		{"GET", "/rgthree/api/{type}/info/clear", false},
		{"POST", "/rgthree/api/config", false},
		{"GET", "/rgthree/config.js", true},
		{"GET", "/rgthree/{path}/{{subdir}}/{{file}}", true},
		{"GET", "/rgthree/{path}/", false},
		{"GET", "/pysssss/workflows", false},
		{"GET", "/pysssss/view/{name}", false},
		{inventory.MethodStatic, "/kjweb_async", true},
		{inventory.MethodStatic, "/assets", false},
		{inventory.MethodStatic, "/", false},
	} {
		if got := inventory.PackRouteWorks(tc.method, tc.route); got != tc.want {
			t.Errorf("PackRouteWorks(%q, %q) = %v, want %v", tc.method, tc.route, got, tc.want)
		}
	}
}

func TestStaticFolder(t *testing.T) {
	for at, want := range map[string]string{
		"/rgthree/common/menu.js":    "rgthree",
		"/kjweb_async/marked.min.js": "kjweb_async",
		"/rgthree/api/loras.json":    "",
		"/rgthree/logo.svg":          "",
		"/top.js":                    "",
		"/scripts/app.js":            "",
		"/Workshop/ui/desk.js":       "",
		"/extensions/Other/a.js":     "",
		"/pack/../scripts/app.js":    "",
		"/.well-known/a.json":        "",
		"/pack/route":                "",
		"pack/a.js":                  "",
	} {
		if got := inventory.StaticFolder(at); got != want {
			t.Errorf("StaticFolder(%q) = %q, want %q", at, got, want)
		}
	}
}
