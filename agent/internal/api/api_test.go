package api_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

type order struct {
	Verb string `json:"verb"`
	Name string `json:"name,omitempty"`
	N    int    `json:"n,omitempty"`
}

func echo[T any](_ context.Context, in T) (T, error) { return in, nil }

// want checks the status and part of the reply of a request, written as "METHOD PATH BODY".
func want(t *testing.T, routes ui.Room, assistant bool, request string, code int, part string) {
	t.Helper()
	mux := http.NewServeMux()
	for pattern, h := range routes {
		mux.Handle(pattern, h)
	}
	words, w := append(strings.SplitN(request, " ", 3), ""), httptest.NewRecorder()
	ctx := signin.WithAsker(t.Context(), signin.Identity{Assistant: assistant})
	mux.ServeHTTP(w, httptest.NewRequestWithContext(ctx, words[0], words[1], strings.NewReader(words[2])))
	if w.Code != code || !strings.Contains(w.Body.String(), part) {
		t.Errorf("%s (assistant: %t): %d %s, want %d with %s", request, assistant, w.Code, w.Body, code, part)
	}
}

func TestRequestsAreRead(t *testing.T) {
	type parameters struct {
		User  cluster.User `path:"user"`
		Limit int          `query:"limit"`
		Force bool         `query:"force"`
	}
	type upload struct {
		Body io.Reader `body:"text/plain"`
	}
	routes := api.Table{
		api.Op("a.parameters", "POST /{user}/parameters", api.Staff, api.JSON(echo[parameters]), ""),
		api.Op("a.order", "POST /order", api.Staff, api.JSON(echo[order]), ""),
		api.Op("a.empty", "POST /empty", api.Staff, api.JSON(echo[struct{}]), ""),
		api.Op("a.upload", "POST /upload", api.Staff, api.JSON(func(_ context.Context, in upload) ([]byte, error) { return io.ReadAll(in.Body) }), ""),
		api.Op("a.fail", "POST /fail", api.Staff, api.Do(func(context.Context, api.None) error { return errors.New("broken") }), ""),
	}.Room()
	want(t, routes, false, "POST /ann/parameters?limit=3&force=true {", 200, `{"User":"ann","Limit":3,"Force":true}`)
	want(t, routes, false, "POST /ann/parameters?limit=x&force=1", 200, `"Limit":0,"Force":false`)
	want(t, routes, false, `POST /order {"n":2}`, 200, `"n":2`)
	want(t, routes, false, `POST /order {"user":"ann"}`, 400, "unknown field")
	want(t, routes, false, "POST /empty {", 400, "invalid")
	want(t, routes, false, "POST /upload abc", 200, "YWJj")
	want(t, routes, false, "POST /fail", 500, `"internal"`)
}

func TestAccessAndListeners(t *testing.T) {
	h := api.JSON(echo[api.None])
	table := api.Table{
		api.Op("a.staff", "GET /staff", api.Staff, h, ""),
		api.Op("a.limits", "GET /limits", api.Limits, h, ""),
		api.Op("a.site", "GET /site", api.SiteOnly, h, ""),
	}
	want(t, table.Room(), true, "GET /staff", 200, "")
	want(t, table.Room(), true, "GET /limits", 403, "Assistants can't change limits.")
	want(t, table.Room(), false, "GET /limits", 200, "")
	want(t, table.Room(), false, "GET /site", 404, "")
	want(t, table.SiteRoutes(), false, "GET /site", 200, "")
	closed := table.Requiring(func(context.Context) error { return cluster.Errorf(cluster.Conflict, "closed") }).Room()
	want(t, closed, true, "GET /staff", 409, "closed")
	want(t, closed, true, "GET /limits", 403, "Assistants")
}

func TestAVerbGetsOnlyItsFieldsAndHasItsOwnAccess(t *testing.T) {
	type count struct {
		Count int `json:"n"`
	}
	verbs := api.Table{
		api.Op("a.count", "count", api.Staff, api.Verb(func(_ context.Context, in count) (order, error) { return order{N: in.Count}, nil }), ""),
		api.Op("a.spend", "spend", api.Spending, api.Verb(echo[order]), ""),
	}
	routes := api.Verbs("POST /do", "verb", api.Read[order], func(ctx context.Context, in order) (order, error) {
		if op, known := verbs.Find(in.Verb); known {
			return api.Call[order](ctx, op, in)
		}
		return in, cluster.Errorf(cluster.Invalid, "unknown verb")
	}, verbs).Room()
	want(t, routes, true, `POST /do {"verb":"count","name":"x","n":2}`, 200, `{"verb":"","n":2}`)
	want(t, routes, true, `POST /do {"verb":"spend"}`, 403, "Assistants")
	want(t, routes, true, `POST /do {"verb":"new"}`, 403, "Assistants")
	want(t, routes, false, `POST /do {"verb":"spend","name":"x"}`, 200, `"name":"x"`)
	want(t, routes, false, `POST /do {"verb":"new"}`, 400, "unknown verb")
}
