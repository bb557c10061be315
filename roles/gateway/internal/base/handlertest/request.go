package handlertest

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Request is one call to a handler, and afterwards its response.
type Request struct {
	*web.Call
	t testing.TB
}

// NewRequest takes a request line such as "GET /history?offset=1". The user counts as signed in.
func NewRequest(t testing.TB, user cluster.User, line, body string) Request {
	method, target, _ := strings.Cut(line, " ")
	var request fasthttp.Request
	request.Header.SetMethod(method)
	request.Header.SetHost("workshop.test")
	request.SetRequestURI(target)
	request.SetBodyString(body)
	request.Header.SetContentLength(len(body))
	ctx := new(fasthttp.RequestCtx)
	ctx.Init(&request, nil, nil)
	return Request{&web.Call{RequestCtx: ctx, Life: t.Context(), ID: signin.Identity{User: user}, User: user, Params: map[string]string{}, Body: []byte(body)}, t}
}

// WithHeader sets a request header.
func (r Request) WithHeader(name, value string) Request {
	r.Request.Header.Set(name, value)
	return r
}

// WithParam sets a parameter of the route.
func (r Request) WithParam(name, value string) Request {
	r.Params[name] = value
	return r
}

// Serve calls a handler, checks the status and returns the response's body.
func (r Request) Serve(handler func(*web.Call), wantStatus int) string {
	r.t.Helper()
	handler(r.Call)
	body := string(r.Response.Body())
	if got := r.Response.StatusCode(); got != wantStatus {
		r.t.Fatalf("%s %s: status %d, want %d: %.300s", r.Method(), r.RequestURI(), got, wantStatus, body)
	}
	return body
}

// Header returns a header of the response.
func (r Request) Header(name string) string { return string(r.Response.Header.Peek(name)) }

// Decode parses a JSON body.
func Decode[T any](t testing.TB, body string) (value T) {
	t.Helper()
	Check(t, json.Unmarshal([]byte(body), &value))
	return value
}

// Check fails the test on an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
