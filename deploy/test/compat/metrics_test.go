//go:build compat

package compat

import (
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	metricLabel = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
	metricName  = regexp.MustCompile(`^comfyume_[a-z_]+[a-z]$`)
)

// variableLabels have values that depend on the build, the machine or the moment.
var variableLabels = []string{"version", "place", "cause"}

// series lists the types and the series of a scrape, without their values.
func series(scrape string) map[string]bool {
	found := map[string]bool{}
	for line := range strings.Lines(scrape) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "# TYPE "):
			found[line] = true
		case line != "" && !strings.HasPrefix(line, "#"):
			found[metricLabel.ReplaceAllStringFunc(line[:strings.LastIndex(line, " ")], func(label string) string {
				if name, _, _ := strings.Cut(label, "="); slices.Contains(variableLabels, name) {
					return name
				}
				return label
			})] = true
		}
	}
	return found
}

// declaredMetrics lists the metrics in the source with their labels. It includes those that only
// appear with a certificate, a problem or several machines.
func declaredMetrics(s source) map[string]bool {
	found := map[string]bool{}
	visit(s, func(_ string, call *ast.CallExpr) {
		if types.ExprString(call.Fun) == "desc" && len(call.Args) >= 2 {
			var labels []string
			for _, label := range call.Args[2:] {
				labels = append(labels, stringLiteral(label))
			}
			found["comfyume_"+stringLiteral(call.Args[0])+"{"+strings.Join(labels, ",")+"}"] = true
		}
	})
	visit(s, func(_ string, pair *ast.KeyValueExpr) {
		if name := stringLiteral(pair.Value); types.ExprString(pair.Key) == "Name" && metricName.MatchString(name) {
			found[name] = true
		}
	})
	return found
}

func compareMetrics(t *testing.T, r *release, oldScrape, scrape string) {
	for what, sets := range map[string][2]map[string]bool{
		"served":   {series(oldScrape), series(scrape)},
		"declared": {declaredMetrics(need(t, r.source)), declaredMetrics(need(t, currentSource))},
	} {
		released, current := sets[0], sets[1]
		if len(released) < 20 {
			t.Errorf("the release %s only %d metrics", what, len(released))
		}
		for _, name := range slices.Sorted(maps.Keys(released)) {
			// This one is served only while there is a problem, such as a slow disk.
			conditional := what == "served" && strings.Contains(name, "comfyume_attention_current")
			if !current[name] && !conditional {
				r.report(t, "metric %s is no longer %s", name, what)
			}
		}
	}
}
