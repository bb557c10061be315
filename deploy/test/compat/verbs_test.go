//go:build compat

package compat

import (
	"fmt"
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	planVerb  = regexp.MustCompile(`^(rehearsal/(begin|stop)|(comfyui|pack|timetable|cost|renting|rent-check|machine)/[a-z-]+)$`)
	modelVerb = regexp.MustCompile(`^(show|fetch|prefetch|cancel|verify|accept|keep|share|rm|terms)$`)

	unknownVerb = regexp.MustCompile(`(?i)unknown (model )?(action|form)`)
)

// probeVerbs sends each verb and form of the release, with little else. Only the statuses are compared,
// because the rest of the scenario covers the replies.
func (w *workshop) probeVerbs() {
	w.t.Helper()
	var requests []string
	add := func(format, verb string) { requests = append(requests, fmt.Sprintf(format, verb)) }
	released := need(w.t, w.release.source)
	visit(released, func(file string, spec *ast.ValueSpec) {
		if path.Base(file) == "view.go" && spec.Type != nil && types.ExprString(spec.Type) == "Verb" && len(spec.Values) == 1 {
			add(`POST /api/do {"verb":%q}`, stringLiteral(spec.Values[0]))
			add(`POST /api/act {"verb":%q}`, stringLiteral(spec.Values[0]))
		}
	})
	if len(requests) < 20 {
		w.t.Fatalf("found only %d verbs", len(requests)/2)
	}
	visit(released, func(file string, literal *ast.BasicLit) {
		switch verb := stringLiteral(literal); {
		case planVerb.MatchString(verb):
			add(`POST /api/plan {"verb":%q,"names":["unknown"],"step":99}`, verb)
		case (file == "agent/models/do.go" || file == "agent/models/operations.go") && modelVerb.MatchString(verb):
			add(`POST /api/models {"verb":%q,"names":["unknown"]}`, verb)
		}
	})
	visit(released, func(file string, row *ast.KeyValueExpr) {
		if file == "agent/internal/forms/forms.go" && strings.HasPrefix(types.ExprString(row.Value), "(*session).") {
			add("GET /api/form?form=%s ", stringLiteral(row.Key))
			add(`POST /api/form {"form":%q,"fields":{"unknown":""}}`, stringLiteral(row.Key))
		}
	})
	slices.Sort(requests)
	for _, request := range slices.Compact(requests) {
		words := strings.SplitN(request, " ", 3)
		got := w.send("site", words[0]+" "+words[1], words[2])
		if unknownVerb.Match(got.body) {
			w.t.Errorf("%s: %s", request, got.body)
		}
		w.replies["verb "+request] = reply{status: got.status, mediaType: got.mediaType}
	}
}
