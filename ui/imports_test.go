package ui_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/ui"
)

// entryPoints returns app.js and the pages that it loads by name.
func entryPoints(t *testing.T) []string {
	found := []string{"app.js"}
	list := regexp.MustCompile(`const names = [^;]+`).FindString(scripts(t)["app.js"])
	for _, name := range regexp.MustCompile(`"(\w+)"`).FindAllStringSubmatch(list, -1) {
		found = append(found, "views/"+name[1]+".js")
	}
	return found
}

// The dashboard imports the desk's player, which imports the dashboard's modules in turn. Every import
// must stay below the dashboard's prefix and load without a sign-in.
func TestEveryImportOfTheDashboardIsServed(t *testing.T) {
	handler := ui.Handler(nil)
	imports := regexp.MustCompile(`(?:from |import\()"(\.[^"]+)"`)
	var modules []string
	for _, name := range entryPoints(t) {
		modules = append(modules, "js/"+name)
	}
	for i := 0; i < len(modules); i++ {
		name := modules[i]
		if strings.HasPrefix(name, "../") || !ui.IsPublic(name) {
			t.Fatalf("%s is not one of the dashboard's files", name)
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/"+name, http.NoBody))
		if w.Code != http.StatusOK {
			t.Fatalf("%s: status %d", name, w.Code)
		}
		for _, m := range imports.FindAllStringSubmatch(w.Body.String(), -1) {
			if next := path.Join(path.Dir(name), m[1]); !slices.Contains(modules, next) {
				modules = append(modules, next)
			}
		}
	}
	if !slices.Contains(modules, "desk/js/player/player.js") {
		t.Error("the dashboard does not import the desk's player")
	}
}

// In a cycle, a module can run before one that it imports, depending on which is loaded first.
func TestTheDashboardHasNoImportCycle(t *testing.T) {
	all, checked := scripts(t), map[string]bool{}
	imports := regexp.MustCompile(`(?:from|import) "(\.[^"]+)"`)
	var visit func(name string, importers []string)
	visit = func(name string, importers []string) {
		if i := slices.Index(importers, name); i >= 0 {
			t.Errorf("import cycle: %s -> %s", strings.Join(importers[i:], " -> "), name)
		}
		if checked[name] {
			return
		}
		checked[name] = true
		for _, m := range imports.FindAllStringSubmatch(all[name], -1) {
			visit(path.Join(path.Dir(name), m[1]), append(slices.Clone(importers), name))
		}
	}
	for _, name := range entryPoints(t) {
		visit(name, nil)
	}
	for name := range all {
		if !checked[name] {
			t.Errorf("nothing imports %s", name)
		}
	}
}

// The module that makes requests is below all others. An import on demand would still close a cycle.
func TestRequestsModuleLoadsNothingOnDemand(t *testing.T) {
	source, err := os.ReadFile("desk/js/parts/gate.js")
	if err != nil || strings.Contains(string(source), "import(") {
		t.Errorf("gate.js imports a module on demand, or can't be read: %v", err)
	}
}
