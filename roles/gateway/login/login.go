package login

import (
	"crypto/rand"
	"errors"
	"net/url"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// maxForm bounds the body of a sign-in form, in bytes.
const maxForm = 16 << 10

// signInView is what the sign-in page shows.
type signInView struct {
	Name   string // typed before, or whom a link is for
	Called string // how people call whom a link is for
	Link   string // its text
	Card   bool   // it is the one of a sign-in card
	Next   string // where to go then
	As     string // how people call who is signed in in this browser already
	Wrong  string // what did not work
	Course string // its title

	NotUsername bool   // Name can't be a username
	ToFilm      bool   // signing in is known to open Film
	AsStart     string // the start page of who is signed in already
	ToDashboard bool   // the link is for the instructor or an assistant
}

// ForStaff reports whether the form was reached from the dashboard. It ignores the typed username,
// which would reveal the instructor's.
func (v signInView) ForStaff() bool { return strings.HasPrefix(v.Next+"/", AdminPrefix) }

// Attempt is a new random ID for a link's form, by which a second click on its button is recognised.
func (signInView) Attempt() string { return rand.Text() }

// Card is /s/TEXT, where the code on a sign-in card leads.
func (p *Pages) Card(ctx *fasthttp.RequestCtx) {
	p.signInPage(ctx, strings.TrimPrefix(web.RawPath(ctx), web.CardPrefix))
	ctx.Response.Header.Set("Referrer-Policy", "strict-origin") // the next page runs scripts of custom nodes: they must not read there where it came from
}

// Login is /login: the page with name and password, the page behind a sign-in
// link, and what their buttons do.
func (p *Pages) Login(ctx *fasthttp.RequestCtx) {
	switch {
	case ctx.IsPost():
		p.signedIn(ctx)
	case !ctx.IsGet() && !ctx.IsHead():
		web.Plain(ctx, fasthttp.StatusMethodNotAllowed, "405: Method Not Allowed")
	case string(ctx.QueryArgs().Peek("how")) == "basic":
		p.loginBasic(ctx)
	default:
		link := string(ctx.QueryArgs().Peek("link"))
		if p.signInPage(ctx, link); link != "" {
			ctx.Response.Header.Set("Referrer-Policy", "strict-origin") // as for a card
		}
	}
}

// signInPage shows the sign-in form. Opening a link does not use it up. Someone who is already
// signed in and opens their card's link goes to their start page, and with any other link to the page that it names.
func (p *Pages) signInPage(ctx *fasthttp.RequestCtx, link string) {
	v := signInView{Next: string(ctx.QueryArgs().Peek("next"))}
	if link != "" {
		if err := p.meant(ctx, &v, link); err != nil {
			if !p.continuesSession(ctx, link, url.Values{"next": {v.Next}}, err) {
				p.notSignedIn(ctx, v, err)
			}
			return
		}
		if (v.Card || v.Next != "") && string(p.here(ctx)) == v.Name {
			u := cluster.User(v.Name)
			web.Redirect(ctx, whereTo(v.Next, u, p.startPage(ctx, u, "")), fasthttp.StatusSeeOther)
			return
		}
	}
	p.show(ctx, v)
}

// continuesSession sends a browser on if a link was refused but its user is already signed in there,
// as after Back or in a second tab. It reports whether it did.
func (p *Pages) continuesSession(ctx *fasthttp.RequestCtx, link string, form url.Values, refusal error) bool {
	u := p.here(ctx)
	if cluster.CodeOf(refusal) != cluster.Unauthorized || u == "" || !p.signIn.WasLinkFor(link, u) {
		return false
	}
	web.Redirect(ctx, whereTo(form.Get("next"), u, p.startPage(ctx, u, form.Get("open"))), fasthttp.StatusSeeOther)
	return true
}

// here is who is signed in in this browser, "" for nobody.
func (p *Pages) here(ctx *fasthttp.RequestCtx) cluster.User {
	id, _, err := p.signIn.Session(web.Cookie(ctx, sessionCookie))
	if err != nil {
		return ""
	}
	return id.User
}

// SignedIn reports whether the browser has a participant's session.
func (p *Pages) SignedIn(ctx *fasthttp.RequestCtx) bool { return p.here(ctx) != "" }

// show answers with the sign-in page, which also says if somebody else sits there already.
func (p *Pages) show(ctx *fasthttp.RequestCtx, v signInView) {
	v.ToDashboard = v.Link != "" && p.signIn.OpensDashboard(cluster.User(v.Name))
	// The dashboard signs in one tab, and leaves a participant signed in.
	if u := p.here(ctx); u != "" && string(u) != v.Name && !v.ToDashboard {
		v.As, v.AsStart = p.signIn.Called(u), p.startPage(ctx, u, "")
	}
	// A typed username is ignored, because the answer would show whether that person exists.
	v.ToFilm = v.Next == "" && !v.ToDashboard && (IsPhone(ctx) || v.Link != "" && p.opensFilm(ctx, cluster.User(v.Name)))
	if p.Title != nil {
		v.Course = p.Title()
	}
	web.Page(ctx, "signin", v)
}

// meant fills in whom a link is for.
func (p *Pages) meant(ctx *fasthttp.RequestCtx, v *signInView, link string) error {
	u, err := p.signIn.LinkFor(link, web.Address(ctx))
	if err == nil {
		v.Name, v.Called, v.Link, v.Card = string(u), p.signIn.Called(u), link, signin.OfCard(link)
	}
	return err
}

// signedIn takes what was filled in.
func (p *Pages) signedIn(ctx *fasthttp.RequestCtx) {
	form, err := readForm(ctx)
	if errors.Is(err, web.ErrOtherSite) { // or a proxy that hides the name: it says what to change
		p.notSignedIn(ctx, signInView{}, err)
		return
	}
	if err != nil {
		web.Fail(ctx, err)
		return
	}
	v := signInView{Name: form.Get("name"), Next: form.Get("next")}
	var id signin.Identity
	if link := form.Get("link"); link != "" {
		v = signInView{}
		id, err = p.signIn.RedeemAttempt(p.life, link, form.Get("attempt"), web.Address(ctx))
		if p.continuesSession(ctx, link, form, err) {
			return
		}
		if code := cluster.CodeOf(err); err != nil && code != cluster.Unauthorized {
			v.Link, v.Next = link, form.Get("next") // it was not used up: the button may be pressed again
			_ = p.meant(ctx, &v, link)              // what is wrong is said already
		}
	} else {
		id, err = p.signIn.PasswordAgain(p.life, cluster.User(strings.TrimSpace(v.Name)), form.Get("password"), web.Address(ctx), web.Cookie(ctx, sessionCookie))
	}
	if err != nil {
		p.notSignedIn(ctx, v, err)
		return
	}
	if id.Staff() {
		p.toDashboard(ctx, id)
		return
	}
	text, err := p.signIn.NewSession(id)
	if err != nil {
		web.Fail(ctx, err)
		return
	}
	web.SetCookie(ctx, sessionCookie, text, signin.SessionLife)
	web.Redirect(ctx, whereTo(form.Get("next"), id.User, p.startPage(ctx, id.User, form.Get("open"))), fasthttp.StatusSeeOther)
}

// readForm reads a form that a page of this gateway sent.
func readForm(ctx *fasthttp.RequestCtx) (url.Values, error) {
	if !web.SameOrigin(ctx) {
		return nil, web.ErrOtherSite
	}
	var body web.Held
	if err := web.ReadBody(ctx, &body, maxForm); err != nil {
		ctx.SetConnectionClose() // the rest of the body is not read
		return nil, err
	}
	form, err := url.ParseQuery(string(body.All()))
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "Couldn't process this form. Reload the page and try again.")
	}
	return form, nil
}

// notSignedIn shows the page again with what is wrong.
func (p *Pages) notSignedIn(ctx *fasthttp.RequestCtx, v signInView, err error) {
	v.Wrong = cluster.MessageOf(err)
	code := cluster.CodeOf(err)
	if code == cluster.Unauthorized && v.Name != "" && v.Link == "" {
		v.Wrong = "Incorrect username or password. Check your card and enter the four words in order. If it still doesn't work, ask your instructor."
		if v.NotUsername = !cluster.User(strings.TrimSpace(v.Name)).Valid(); v.NotUsername {
			v.Wrong = "Enter the username printed on your card, not your full name or email address. You can also scan the card's QR code."
		}
		if v.ForStaff() {
			v.Wrong = "Incorrect username or password."
		}
	}
	if code == cluster.Quota {
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, retryAfter)
	}
	ctx.SetUserValue(web.ProblemKey, err)
	p.show(ctx, v)
	ctx.SetStatusCode(code.Status())
}

// whereTo is where somebody goes who has signed in: where they wanted to, if it
// is theirs, else start.
func whereTo(next string, u cluster.User, start string) string {
	home := "/" + string(u) + "/"
	path, _, _ := strings.Cut(next, "?")
	theirs := strings.HasPrefix(next, home) || path == "/" || path == "/workshop/help" // The sign-in card names Help.
	if !theirs || len(next) > 2048 || !web.SanePath(path) || strings.ContainsFunc(next, func(r rune) bool { return r <= ' ' || r == '\\' || r == 0x7f }) {
		return start
	}
	return next
}

// loginBasic has the browser itself ask for name and password, and keep them.
func (p *Pages) loginBasic(ctx *fasthttp.RequestCtx) {
	id, err := p.signIn.Basic(p.life, string(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization)), web.Address(ctx))
	if id.Staff() { // refused, so that the browser forgets it: it would send the password for every page here
		err = cluster.Errorf(cluster.Unauthorized, "Instructors sign in at /admin/.")
	}
	if err != nil {
		if cluster.CodeOf(err) == cluster.Unauthorized {
			ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, realm)
		}
		web.Fail(ctx, err)
		return
	}
	web.SetCookie(ctx, sessionCookie, "", 0) // or the session would go on winning
	// To the root: what asked directly below it makes the browser sign in for all
	// of the site, so the page and its socket work there as below a prefix.
	web.Redirect(ctx, "/", fasthttp.StatusFound)
}

// Logout is /logout: a page that asks, and its button. The session ends at every
// gateway, and this browser forgets everything of the site: also a password that
// it was told by itself.
func (p *Pages) Logout(ctx *fasthttp.RequestCtx) {
	switch {
	case ctx.IsGet() || ctx.IsHead():
		v := signInView{}
		if id, err := p.Identify(ctx); err == nil {
			if v.As = p.signIn.Called(id.User); !id.Staff() {
				v.AsStart = p.startPage(ctx, id.User, "")
			}
		}
		web.SignOutPage(ctx, v)
	case ctx.IsPost():
		form, err := readForm(ctx)
		if err != nil {
			web.Fail(ctx, err)
			return
		}
		if err := p.signIn.EndSession(p.life, web.Cookie(ctx, sessionCookie), form.Get("everywhere") != ""); err != nil {
			p.log.Warn("could not revoke a session; the user was signed out of their current browser only", "err", err)
		}
		for _, name := range []string{sessionCookie, personCookie} {
			web.SetCookie(ctx, name, "", 0)
		}
		ctx.Response.Header.Set("Clear-Site-Data", `"cache", "cookies", "storage"`)
		web.SignedOutPage(ctx)
	default:
		web.Plain(ctx, fasthttp.StatusMethodNotAllowed, "405: Method Not Allowed")
	}
}
