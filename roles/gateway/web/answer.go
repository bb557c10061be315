package web

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// What stands in a request's user values for its log line.
const (
	UserKey        = "user"        // who is signed in
	ProblemKey     = "problem"     // its error
	CorrelationKey = "correlation" // the id that the page shows
	RouteKey       = "route"       // the pattern that was found
)

// Fail answers with ComfyUI's own error shape: the page shows "message:
// details". Every such answer carries an id that finds its line in the log and
// on the dashboard, but for those to who is not signed in.
func Fail(ctx *fasthttp.RequestCtx, err error) {
	var p *comfy.PromptError
	if !errors.As(err, &p) {
		code := cluster.CodeOf(err)
		p = comfy.NewPromptError(string(code), cluster.MessageOf(err), "").WithStatus(code.Status())
	}
	if p.HTTPStatus() != fasthttp.StatusUnauthorized {
		id := uuid.NewString()[:events.ErrorIDLen]
		ctx.SetUserValue(CorrelationKey, id)
		p = p.WithErrorID(id)
	}
	if h := &ctx.Response.Header; p.HTTPStatus() == fasthttp.StatusServiceUnavailable && len(h.Peek(fasthttp.HeaderRetryAfter)) == 0 {
		h.Set(fasthttp.HeaderRetryAfter, "30")
	}
	ctx.SetUserValue(ProblemKey, err)
	JSON(ctx, p.HTTPStatus(), p.Encode())
}

// setStatus keeps errors out of caches, even if the handler has already set a file's caching headers.
func setStatus(ctx *fasthttp.RequestCtx, status int) {
	ctx.SetStatusCode(status)
	if status >= fasthttp.StatusBadRequest {
		ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	}
}

// JSON answers with a body that is JSON already.
func JSON(ctx *fasthttp.RequestCtx, status int, body []byte) {
	setStatus(ctx, status)
	ctx.SetContentType("application/json; charset=utf-8")
	ctx.Response.SetBodyRaw(body)
}

// Plain answers as aiohttp does for what it does not know.
func Plain(ctx *fasthttp.RequestCtx, status int, text string) {
	setStatus(ctx, status)
	ctx.SetContentType("text/plain; charset=utf-8")
	ctx.SetBodyString(text)
}

// Redirect keeps the location relative to the host: no proxy's name is guessed.
func Redirect(ctx *fasthttp.RequestCtx, to string, status int) {
	ctx.Response.Header.Set(fasthttp.HeaderLocation, to)
	ctx.SetStatusCode(status)
	ctx.SetContentType("text/plain; charset=utf-8")
}

// Answer answers 200 with a value as JSON.
func (c *Call) Answer(v any) {
	raw, err := json.Marshal(v)
	if err != nil {
		c.Fail(err)
		return
	}
	c.JSON(raw)
}

// maxValues bounds the JSON values of a body, counted by commas. Decoded, a value of two bytes takes dozens.
const maxValues = 400_000

// Read reads the JSON body into v; a page's mistake is told, nothing happens.
func (c *Call) Read(v any) bool {
	if bytes.Count(c.Body, []byte(",")) > maxValues {
		c.Fail(cluster.Errorf(cluster.TooLarge, "This request has too many values."))
		return false
	}
	body := written.UTF8(c.Body)
	if err := json.Unmarshal(body, v); err != nil {
		c.Fail(comfy.InvalidJSON(errors.New(cluster.MessageOf(written.JSONError(body, err)))))
		return false
	}
	return true
}

// NotNil lets a list without anything be [] in JSON.
func NotNil(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

// Fail answers with an error, in ComfyUI's own shape.
func (c *Call) Fail(err error) { Fail(c.RequestCtx, err) }

// JSON answers 200 with a body that is JSON already.
func (c *Call) JSON(body []byte) { JSON(c.RequestCtx, fasthttp.StatusOK, body) }

// Plain answers with a line of text.
func (c *Call) Plain(status int, text string) { Plain(c.RequestCtx, status, text) }

// Empty answers with a status alone, as ComfyUI does for bare errors.
func (c *Call) Empty(status int) {
	setStatus(c.RequestCtx, status)
	c.SetContentType("application/octet-stream")
}
