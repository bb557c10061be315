package ui

import (
	"path"
	"regexp"
	"slices"
	"sync"
)

// imported matches an import, or the last line of one that is wrapped.
var imported = regexp.MustCompile(`(?m)^(?:import|export|\}) .*from "(\..+?)";`)

// imports lists what each module imports. The modules are part of the program, so each is read once.
var imports sync.Map

func importsOf(module string) []string {
	if found, ok := imports.Load(module); ok {
		return found.([]string)
	}
	var found []string
	body, _ := File(module)
	for _, m := range imported.FindAllSubmatch(body, -1) {
		found = append(found, path.Join(path.Dir(module), string(m[1])))
	}
	imports.Store(module, found)
	return found
}

// Modules returns a module and everything that it imports statically. A page preloads these, so that a
// browser requests them together instead of one level at a time.
func Modules(first string) []string {
	out := []string{first}
	for i := 0; i < len(out); i++ {
		for _, next := range importsOf(out[i]) {
			if !slices.Contains(out, next) {
				out = append(out, next)
			}
		}
	}
	return out
}
