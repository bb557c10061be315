package ui

import (
	"context"
	"net/http"
	"slices"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

type assistantKey struct{}

// AsAssistant marks a request whose view must leave out the readiness check and the checklist.
func AsAssistant(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), assistantKey{}, true))
}

func viewFor(r *http.Request, v status.View) status.View {
	if r.Context().Value(assistantKey{}) != nil {
		v.Readiness, v.Checklist, v.Problems, v.Verdict = nil, nil, nil, status.Verdict{}
		v.Display = operations.DisplayRate{}
	}
	return v
}

// isHidden reports whether viewFor leaves a section out.
func isHidden(ctx context.Context, section string) bool {
	return ctx.Value(assistantKey{}) != nil && slices.Contains([]string{"readiness", "checklist", "problems", "verdict", "display"}, section)
}
