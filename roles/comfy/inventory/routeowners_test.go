package inventory_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

func scriptPaths(script string) []string {
	return (&inventory.NodePack{Files: map[string][]byte{"/extensions/p/a.js": []byte(script), "/extensions/p/a.md": []byte(`"/notes"`)}}).ScriptPaths()
}

func TestWhichPackAPathBelongsTo(t *testing.T) {
	signs := []string{"network", "route POST /easy/choose", "route GET /easy/metadata/{name}", "route POST /upload/temp", "route GET /{anything}", "route GET /view/{kind}", "route STATIC /files"}
	mentioned := scriptPaths("api.fetchApi(`/lm/${type}/list?x=1`); fetch('/api/lm/settings'); open(\"/loras\"); fetch('/easy/choose'); fetch('/easy/own'); fetch('/upload/image')")
	for path, want := range map[string]string{
		"/api/easy/choose": "[Easy] /easy/choose", "/easy/metadata/a%2Fb": "[Easy] /easy/metadata/", "/easy/computed": "[Easy] /easy/", "/upload/temp": "[Easy] /upload/temp",
		"/easy/own": "[Manager] /easy/own", "/api/api/lm/settings": "[Manager] /lm/settings", "/api/lm/loras/list": "[Manager] /lm/", "/loras": "[Manager] /loras",
		"/lorasx": "[] ", "/upload/image": "[] ", "/view/x": "[] ", "/files/a.png": "[] ", "/notes": "[] ", "/": "[] ",
	} {
		owners := inventory.RouteOwners{Path: path}
		owners.AddScriptPaths("Manager", mentioned)
		owners.AddSigns("Easy", signs)
		if got := fmt.Sprint(owners.Packs, " ", owners.Route); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestNoScriptClaimsTheWorkshopsPaths(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []string{`"`, "`", "/", "/", "api", "workshop", "queue", "pack", "${x}", ".", "\xff"}
	claimed := 0
	for range 5000 {
		var script strings.Builder
		for range random.IntN(12) {
			script.WriteString(parts[random.IntN(len(parts))])
		}
		paths := scriptPaths(script.String())
		claimed += len(paths)
		for _, path := range []string{"/workshop/queue", "/api/queue", "/queue/pack", "/"} {
			owners := inventory.RouteOwners{Path: path}
			if owners.AddScriptPaths("p", paths); owners.Packs != nil {
				t.Fatalf("%q claims %s", script.String(), path)
			}
		}
	}
	if claimed == 0 {
		t.Error("no script mentioned a path")
	}
}
