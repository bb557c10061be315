package web

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/valyala/fasthttp"
)

// etagOf returns an entity tag that depends only on the body, so it is valid at every gateway
// and across restarts.
func etagOf(body []byte) string {
	sum := sha256.Sum256(body)
	return `"` + hex.EncodeToString(sum[:8]) + `"`
}

// HasETag reports whether a request's If-None-Match names etag. Proxies that compress a
// response mark its tag as weak.
func HasETag(ctx *fasthttp.RequestCtx, etag string) bool {
	for tag := range strings.SplitSeq(string(ctx.Request.Header.Peek(fasthttp.HeaderIfNoneMatch)), ",") {
		if strings.TrimPrefix(strings.TrimSpace(tag), "W/") == etag {
			return true
		}
	}
	return false
}

// NotModified lets the browser, but no shared cache, keep a response that it must revalidate
// before every use. If the browser already has this body, it answers 304 and returns true.
func (c *Call) NotModified(body []byte) bool {
	etag := etagOf(body)
	h := &c.Response.Header
	h.Set(fasthttp.HeaderETag, etag)
	h.Set(fasthttp.HeaderCacheControl, "private, no-cache")
	h.Set(fasthttp.HeaderVary, "Accept-Encoding")
	if !HasETag(c.RequestCtx, etag) {
		return false
	}
	c.SetStatusCode(fasthttp.StatusNotModified)
	return true
}

// UserDataNotModified is NotModified for a response with the user's own data. The browser's cache
// is cleared at sign-out and when the user changes, but browsers obey that only over HTTPS, so
// nothing is cached over plain HTTP. An instructor who views a workspace caches nothing either,
// and neither does a browser behind the connect proxy, which uses a token and never signs out.
func (c *Call) UserDataNotModified(body []byte) bool {
	if !Secure(c.RequestCtx) || c.ID.LooksAt() != "" || c.ID.ByToken() {
		return false
	}
	SetCookie(c.RequestCtx, cacheOwnerCookie, string(c.User), cacheOwnerLife)
	return c.NotModified(body)
}
