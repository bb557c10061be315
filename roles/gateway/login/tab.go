package login

import (
	"encoding/json"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// How a tab of the dashboard signs in, and why no cookie does: see DESIGN.md.
//
//	POST /login     303 to /admin/?tab#once=TEXT        no cookie
//	GET  /admin/?tab                                    the page, which shows nothing yet
//	POST /admin/api/tab       Authorization: Bearer TEXT    what the tab shows from then on
//	     /admin/api/...       Authorization: Bearer THAT
const (
	tabPage = AdminPrefix + "?tab"
	TabAPI  = AdminPrefix + "api/tab"
)

// toDashboard sends who has just signed in as staff to a page that is
// told so, and nothing else of this browser.
func (p *Pages) toDashboard(ctx *fasthttp.RequestCtx, id signin.Identity) {
	text, err := p.signIn.HandOver(id)
	if err != nil {
		web.Fail(ctx, err)
		return
	}
	web.Redirect(ctx, tabPage+"#once="+text, fasthttp.StatusSeeOther)
}

// Tab signs a tab in, and with DELETE out.
func (p *Pages) Tab(ctx *fasthttp.RequestCtx) {
	said := string(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization))
	if ctx.IsDelete() {
		id, err := p.signIn.Bearer(said)
		if err == nil {
			err = p.signIn.EndTab(p.life, id)
		}
		if err != nil {
			NoTab(ctx, err)
			return
		}
		web.JSON(ctx, fasthttp.StatusOK, []byte("{}"))
		return
	}
	_, text, _ := strings.Cut(said, " ")
	proof, err := p.signIn.NewTab(text)
	if err != nil {
		NoTab(ctx, err)
		return
	}
	answer := map[string]string{"proof": proof}
	if id, err := p.signIn.Bearer("Bearer " + proof); err == nil && id.Assistant {
		answer["assistant"] = p.signIn.Called(id.User) // the page hides what they can't do
	}
	raw, err := json.Marshal(answer)
	if err != nil {
		web.Fail(ctx, err)
		return
	}
	web.JSON(ctx, fasthttp.StatusOK, raw)
}

// Steers reports whether a request may see and change what the instructor may: a
// tab that signed in, or a program that brings name and password. A browser sends
// a cookie, or a password that it was told once, for whatever page asks.
func Steers(ctx *fasthttp.RequestCtx, id signin.Identity) bool {
	return id.OfTab() || id.ByPassword() && len(ctx.Request.Header.Peek("Sec-Fetch-Site")) == 0
}

// NoTab tells a page that its tab is not signed in, and where it can be.
func NoTab(ctx *fasthttp.RequestCtx, err error) {
	switch cluster.CodeOf(err) {
	case cluster.Unauthorized:
		ctx.Response.Header.Set(fasthttp.HeaderLocation, "/login?next=%2Fadmin%2F")
	case cluster.Quota:
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, retryAfter)
	}
	web.Fail(ctx, err)
}

// ErrNoTab answers a request for what only a tab of the dashboard may see.
var ErrNoTab = cluster.Errorf(cluster.Unauthorized, "This tab is not signed in. Open /admin/ and sign in.")

// AdminPrefix is where the dashboard stands at the gateway.
const AdminPrefix = "/admin/"
