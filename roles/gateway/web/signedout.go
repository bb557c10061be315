package web

import (
	"html/template"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/ui"
)

// SignOutPage answers with the page that asks whether to sign out, and lists the browser's unsaved work.
func SignOutPage(ctx *fasthttp.RequestCtx, view any) {
	pageCalling(ctx, "signout", view, "listUnsavedWork")
}

// SignedOutPage answers with the page that follows signing out, which ends the browser's other tabs and clears its storage.
func SignedOutPage(ctx *fasthttp.RequestCtx) {
	pageCalling(ctx, "signedout", nil, "endAllTabs")
}

// pageCalling answers with a page that calls a function of shared-browser.js. The script is inline, because loading one needs a session.
func pageCalling(ctx *fasthttp.RequestCtx, name string, view any, function string) {
	module, _ := ui.File("desk/js/parts/shared-browser.js")
	script := string(module) + function + "();"
	Page(ctx, name, map[string]any{"View": view, "Script": template.JS(script)})
	ctx.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, formPolicy+"; script-src '"+digest(script)+"'")
}
