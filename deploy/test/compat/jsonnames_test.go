//go:build compat

package compat

import (
	"go/ast"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// TestJSONNames looks for the newest release's JSON fields and enumerated values in today's source,
// under any Go name. It covers those that only rare states produce.
func TestJSONNames(t *testing.T) {
	t.Parallel()
	r := releases[len(releases)-1]
	released, current := jsonNames(need(t, r.source), false), jsonNames(need(t, currentSource), true)
	if len(released) < 500 {
		t.Errorf("found only %d JSON names", len(released))
	}
	for name, file := range released {
		if current[name] == "" {
			r.report(t, "%s of %s is missing", name, file)
		}
	}
}

var enumeratedValue = regexp.MustCompile(`^[a-z][a-z0-9_-]*$`)

// jsonNames maps each JSON field and enumerated value to a file that declares it.
// Unless all is set, it leaves out internal packages and unexported constants.
func jsonNames(s source, all bool) map[string]string {
	found := map[string]string{}
	visit(s, func(file string, node ast.Node) {
		if !all && strings.Contains(file, "/internal/") {
			return
		}
		switch node := node.(type) {
		case *ast.Field:
			if name, _ := jsonTag(node); name != "" {
				found["the field "+name] = file
			}
		case *ast.ValueSpec:
			for i, value := range node.Values {
				if text := stringLiteral(value); enumeratedValue.MatchString(text) && (all || node.Names[i].IsExported()) {
					found["the value "+text] = file
				}
			}
		}
	})
	return found
}

// jsonTag returns a struct field's JSON name and whether the field can be omitted.
func jsonTag(field *ast.Field) (name string, optional bool) {
	if field.Tag == nil {
		return "", false
	}
	name, options, _ := strings.Cut(reflect.StructTag(stringLiteral(field.Tag)).Get("json"), ",")
	return name, strings.Contains(options, "omit")
}
