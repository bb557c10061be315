package login

import (
	"bytes"
	"context"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// realm is what a browser shows when it asks for the password.
const realm = `Basic realm="ComfyuME Workshop", charset="UTF-8"`

// Pages sign people in and out, and say who asks.
type Pages struct {
	// Title returns the course title for the sign-in page. Nil: there is none.
	Title func() string
	// WorksInComfyUI reports whether signing in should open ComfyUI instead of Film. Nil: it should.
	WorksInComfyUI func(cluster.User) bool

	signIn *signin.SignIn
	life   context.Context // of the gateway: a request's own ends too soon for what is committed
	log    *slog.Logger
}

// New lets people in as s says, until life ends.
func New(life context.Context, s *signin.SignIn, log *slog.Logger) *Pages {
	return &Pages{signIn: s, life: life, log: log}
}

// Identify says who asks: a program by its token, a browser by its session, or
// either by name and password. A session that counts wins over a password: who
// signed in last on the page is who sits there, and a browser goes on sending a
// password that it was told once.
func (p *Pages) Identify(ctx *fasthttp.RequestCtx) (signin.Identity, error) {
	said := string(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization))
	if len(said) > 7 && strings.EqualFold(said[:7], "Bearer ") {
		return p.signIn.Bearer(said)
	}
	id, err := p.bySessionOrPassword(ctx, said)
	if err == nil {
		web.ClearOthersCache(ctx, id.User)
	}
	return id, err
}

// bySessionOrPassword identifies a request by what browsers send automatically. said is its Authorization header.
func (p *Pages) bySessionOrPassword(ctx *fasthttp.RequestCtx, said string) (signin.Identity, error) {
	text := web.Cookie(ctx, sessionCookie)
	if text != "" {
		id, renewed, err := p.signIn.Session(text)
		if err == nil {
			if renewed != "" {
				web.SetCookie(ctx, sessionCookie, renewed, signin.SessionLife)
			}
			return id, nil
		}
		if said == "" || cluster.CodeOf(err) == cluster.Unavailable {
			return signin.Identity{}, err
		}
	}
	return p.signIn.BasicAgain(p.life, said, web.Address(ctx), text)
}

// Brought reports whether a program has brought its token itself, so that no page of another
// site can be behind the request, whatever Origin it names. A browser sends no Bearer unasked;
// a token that it was told as a password it might, and then it says where the page is from.
func Brought(ctx *fasthttp.RequestCtx, id signin.Identity) bool {
	said := ctx.Request.Header.Peek(fasthttp.HeaderAuthorization)
	return id.ByToken() && (!bytes.HasPrefix(bytes.ToLower(said), []byte("basic ")) || len(ctx.Request.Header.Peek("Sec-Fetch-Site")) == 0)
}

// Stranger answers a request without a usable sign-in: a person is shown where
// to sign in, a program is told.
func (p *Pages) Stranger(ctx *fasthttp.RequestCtx, raw string, err error) {
	said := len(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization)) > 0
	switch code := cluster.CodeOf(err); {
	case code == cluster.Unauthorized && !said && raw == "/" && (ctx.IsGet() || ctx.IsHead()):
		p.show(ctx, signInView{})
		return
	case code == cluster.Unauthorized && !said && web.Followed(ctx):
		AskToSignIn(ctx, raw)
		return
	case code == cluster.Unauthorized && (said || !web.FromPage(ctx)):
		ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, realm)
	case code == cluster.Quota:
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, retryAfter)
	}
	web.Fail(ctx, err)
}

// NotYours answers who is signed in as somebody else than the address is for. A
// person may have sat down where somebody else worked: they are shown who is
// signed in there, and can sign in instead. A program is told.
func NotYours(ctx *fasthttp.RequestCtx, raw string, err error) {
	if web.Followed(ctx) {
		AskToSignIn(ctx, raw)
		return
	}
	web.Fail(ctx, err)
}

// AskToSignIn sends a person to the sign-in page, and then to where they wanted.
func AskToSignIn(ctx *fasthttp.RequestCtx, raw string) {
	web.Redirect(ctx, "/login?next="+url.QueryEscape(raw+web.Query(ctx)), fasthttp.StatusSeeOther)
}

// retryAfter is when the next guess is looked at, in seconds.
const retryAfter = "6"

// yearLong is how long a browser remembers who used it.
const yearLong = 365 * 24 * time.Hour

// Meet notes who opens ComfyUI in this browser. If it was somebody else before,
// the browser is told to forget what the frontend kept for them: drafts and
// settings of one must not be shown to another, nor saved as theirs. Browsers do
// so over TLS, and on the machine itself.
func Meet(c *web.Call) {
	if !c.IsGet() {
		return
	}
	if MetBefore(c) {
		return
	}
	if web.Cookie(c.RequestCtx, personCookie) != "" {
		c.Response.Header.Set("Clear-Site-Data", `"cache", "storage"`)
	}
	web.SetCookie(c.RequestCtx, personCookie, string(c.User)+c.AccountSuffix, yearLong)
}

// The cookies of the gateway. Over TLS a browser takes them from this very host
// alone and sends them over TLS alone.
const (
	sessionCookie = "comfyume"        // the signed text of a session
	personCookie  = "comfyume_person" // who used ComfyUI in this browser last
)

// MetBefore reports whether the last who opened ComfyUI in this browser was the same person.
func MetBefore(c *web.Call) bool {
	return web.Cookie(c.RequestCtx, personCookie) == string(c.User)+c.AccountSuffix
}
