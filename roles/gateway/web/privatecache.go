package web

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
)

// A browser has one cache for everyone who uses it. "Vary: Cookie" would separate them, but one of the
// gateway's cookies changes with every commit, which would make the cache useless. Instead, a cookie
// records whose files the cache holds, and the cache is cleared when anyone else signs in.
const (
	cacheOwnerCookie = "comfyume_cache"
	cacheOwnerLife   = 365 * 24 * time.Hour // far longer than the cached responses
)

// CachePrivately lets the browser reuse this response for a week without asking again. The address
// must identify the contents and be unguessable.
//
// It does nothing where the cache could not be cleared in time: in the instructor's read-only view,
// whose access can be revoked, and outside secure contexts, which send no Sec-Fetch headers and
// ignore Clear-Site-Data.
func (c *Call) CachePrivately() {
	if c.ID.LooksAt() != "" || len(c.Request.Header.Peek("Sec-Fetch-Dest")) == 0 {
		return
	}
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "private, max-age=604800, immutable")
	SetCookie(c.RequestCtx, cacheOwnerCookie, string(c.User), cacheOwnerLife)
}

// ClearOthersCache tells the browser to empty its cache if that holds files of anyone but user.
func ClearOthersCache(ctx *fasthttp.RequestCtx, user cluster.User) {
	if owner := Cookie(ctx, cacheOwnerCookie); owner != "" && owner != string(user) {
		ctx.Response.Header.Set("Clear-Site-Data", `"cache"`)
		SetCookie(ctx, cacheOwnerCookie, "", 0)
	}
}
