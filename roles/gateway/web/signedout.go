package web

import (
	"html/template"

	"github.com/valyala/fasthttp"
)

// clearStorage deletes unsent prompts and unsaved workflows. Browsers ignore Clear-Site-Data over plain HTTP.
const clearStorage template.JS = `localStorage.clear(); sessionStorage.clear(); indexedDB.deleteDatabase("comfy-workflow-drafts");`

// SignedOutPage answers with the page that follows signing out, which clears the browser's storage.
func SignedOutPage(ctx *fasthttp.RequestCtx) {
	Page(ctx, "signedout", clearStorage)
	ctx.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, formPolicy+"; script-src '"+digest(string(clearStorage))+"'")
}
