// Package access decides what an assistant may do on the dashboard. Assistants reach the dashboard only
// through a gateway, and every request from there passes the Guard. Whatever rules.go doesn't allow is refused.
package access

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/forms"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

// Guard serves the dashboard, and refuses assistants what only the instructor may do.
type Guard struct {
	Dashboard http.Handler // from ui.Handler
	Tables    *state.Machine
}

// rule returns nil if an assistant may make a request.
type rule func(g *Guard, r *http.Request) error

func (g *Guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if signin.Asker(r.Context()).Assistant {
		if err := g.Check(r); err != nil {
			site.Refuse(w, err)
			return
		}
		r = ui.AsAssistant(r)
	}
	g.Dashboard.ServeHTTP(w, r)
}

// Check returns nil if an assistant may make the request. It may replace the request's body.
func (g *Guard) Check(r *http.Request) error {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	if method == http.MethodGet && ui.IsFile(strings.TrimPrefix(r.URL.Path, "/")) {
		return nil
	}
	return apply(routes, method+" "+r.URL.Path, g, r)
}

// Unclassified lists the dashboard's routes, actions and forms that have no rule.
func (g *Guard) Unclassified() []string {
	return slices.Concat(missing(routes, ui.Routes(g.Dashboard)), missing(actions, status.Verbs()), missing(dialogs, forms.Names()))
}

func missing[K ~string](rules map[K]rule, all []K) (out []string) {
	for _, key := range all {
		if rules[key] == nil {
			out = append(out, string(key))
		}
	}
	return out
}

func apply[K ~string](rules map[K]rule, key K, g *Guard, r *http.Request) error {
	if check := rules[key]; check != nil {
		return check(g, r)
	}
	return refusal("do this")
}

func allowed(*Guard, *http.Request) error { return nil }

// instructorOnly refuses. what completes "Assistants can't".
func instructorOnly(what string) rule {
	return func(*Guard, *http.Request) error { return refusal(what) }
}

func refusal(what string) error {
	return cluster.Errorf(cluster.Forbidden, "Assistants can't %s. Ask the instructor.", what)
}

// byBody makes a rule that depends on the request's JSON. The handler gets the decoded value encoded
// again, so it can't read anything into the body that the rule didn't see.
func byBody[T any](check func(g *Guard, r *http.Request, body T) error) rule {
	return func(g *Guard, r *http.Request) error {
		var body T
		if err := site.Decode(nil, r, &body); err != nil {
			return err
		}
		raw, err := json.Marshal(body)
		if err != nil {
			return err
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(raw)), int64(len(raw))
		return check(g, r, body)
	}
}
