package packs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

const routeSource = `from server import PromptServer
PREFIX = "/grain"
routes = PromptServer.instance.routes

@PromptServer.instance.routes.get("/vhs/viewvideo")
@routes.get('/grain/presets/{name:.+}')
async def presets(request): ...

@routes.post(
    PREFIX + "/save"
)
async def save(request): ...

# @routes.get("/grain/disabled")
@routes.route("DELETE", f"{PREFIX}/presets/{{name}}")
async def delete(request): ...

def add_page(page, routes):
    @routes.get(f"/grain/{page}/")
    async def index(request): ...

add_page("editor", routes)
add_page("help", routes)
PromptServer.instance.app.router.add_put("/grain/upload", save)
PromptServer.instance.app.add_routes([web.static("/grain_async", folder)])
`

func TestReportNamesTheRoutesThatWillNotWork(t *testing.T) {
	sources := map[string]string{"__init__.py": routeSource, "tests/server.py": `@PromptServer.instance.routes.post("/test")`}
	var pack operations.Pack
	if err := describe(&pack, []string{"__init__.py"}, sources, install.Requirements{}); err != nil {
		t.Fatal(err)
	}
	want := []string{"GET /grain/presets/{name:.+}", "POST /grain/save", "DELETE /grain/presets/{name}", "GET /grain/editor/", "GET /grain/help/", "PUT /grain/upload"}
	if got := unsupportedRoutes(pack.Signs); !slices.Equal(got, want) || slices.Contains(pack.Signs, "routes") {
		t.Errorf("got %q from %q, want %q", got, pack.Signs, want)
	}
}

func TestComputedRoutesAreReportedAsUnknown(t *testing.T) {
	routes, incomplete := findRoutes(map[string]string{"a.py": `@PromptServer.instance.routes.get(f"/{config.name}/list")`})
	if len(routes) != 0 || !incomplete {
		t.Errorf("got %q, incomplete = %v", routes, incomplete)
	}
}

func TestRoutesAreBoundedAndPrintable(t *testing.T) {
	parts := []string{"routes.get(", "web.static(", "routes.route(", `"GET", `, `"/a"`, `f"/{`, "{", "}", `"`, "+", ")", "\n", "\x1b", "def f(", "f(", "x", `x = "/b"`, "Route("}
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 1))
		source := "import aiohttp\n"
		for range random.IntN(60) {
			source += parts[random.IntN(len(parts))]
		}
		routes, _ := findRoutes(map[string]string{"a.py": source})
		if all := strings.Join(routes, ""); len(all) > maxRouteBytes || strings.ContainsAny(all, "\x1b\n") {
			t.Fatalf("seed %d: %q", seed, routes)
		}
	}
}

func TestLongRouteListsAreCompleteOrSayThatTheyAreNot(t *testing.T) {
	const helper = "import aiohttp\ndef add_page(page):\n    routes.get(f\"/{page}\")\n"
	for _, tt := range []struct {
		name, header, line string
		count              int
		complete           bool
	}{
		{"table", "import aiohttp\n", `RouteDefinition("GET", "/grain/%d", "handler"),`, 30, true},
		{"tuples", "import aiohttp\n", `    ("POST", "/grain/%d", handler),`, 30, true},
		{"long table", "import aiohttp\n", `RouteDefinition("GET", "/grain/presets/%d", "handler"),`, 150, false},
		{"helper", helper, `add_page("p%d")`, 30, true},
		{"helper called very often", helper, `add_page("p%d")`, 150, false},
		{"method chosen at run time", "import aiohttp\nadd = getattr(self.app.router, name)\n", `routes.get("/%d")`, 3, false},
	} {
		source := tt.header + "connection.request(\"GET\", \"/outgoing\")\n"
		for i := range tt.count {
			source += fmt.Sprintf(tt.line, i) + "\n"
		}
		routes, incomplete := findRoutes(map[string]string{"a.py": source})
		if incomplete == tt.complete || tt.complete && len(routes) != tt.count || len(routes) < min(tt.count, 80) {
			t.Errorf("%s: %d of %d routes, incomplete = %v", tt.name, len(routes), tt.count, incomplete)
		}
	}
}
