package agent_test

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

func TestProblemsOnlyComeFromDeclaredKinds(t *testing.T) {
	race.SkipSlow(t)
	declared, used := map[string]bool{}, map[string]bool{}
	for path, file := range sources(t) {
		declares := strings.HasPrefix(path, "cluster/condition/")
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				if declares && len(n.Values) == 1 && strings.HasPrefix(types.ExprString(n.Values[0]), "declare") {
					declared["condition."+n.Names[0].Name] = !setsField(n, "HealthCheck")
				}
			case *ast.SelectorExpr:
				used[types.ExprString(n)] = true
			case *ast.CompositeLit:
				// Health checks travel between servers in their released form, and get their kind on arrival.
				isProblem := n.Type != nil && strings.HasSuffix(types.ExprString(n.Type), "status.Problem")
				if isProblem && setsField(n, "What") && !declares && path != "agent/life/health.go" {
					t.Errorf("%s makes a problem without a kind", path)
				}
			}
			return true
		})
	}
	for name, needsProducer := range declared {
		if needsProducer && !used[name] {
			t.Errorf("nothing produces %s", name)
		}
	}
	if len(declared) < 100 {
		t.Errorf("found only %d kinds", len(declared))
	}
}

func setsField(n ast.Node, name string) bool {
	for child := range ast.Preorder(n) {
		if field, ok := child.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == name {
			return true
		}
	}
	return false
}
