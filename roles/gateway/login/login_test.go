package login_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const annForm = "name=ann&password=" + handlertest.Password

func newPages(t *testing.T) (*handlertest.Workshop, *login.Pages) {
	w := handlertest.New(t)
	return w, login.New(t.Context(), w.SignIn, w.Logger)
}

// submit sends a request to /login and returns the cookie that it set.
func submit(t *testing.T, p *login.Pages, r handlertest.Request, wantStatus int) string {
	t.Helper()
	r.Serve(func(c *web.Call) { p.Login(c.RequestCtx) }, wantStatus)
	cookie, _, _ := strings.Cut(r.Header("Set-Cookie"), ";")
	return cookie
}

func post(t *testing.T, form string) handlertest.Request {
	return handlertest.NewRequest(t, "", "POST /login", form)
}

func TestSignInRedirectsOnlyToOwnPages(t *testing.T) {
	_, p := newPages(t)
	for next, want := range map[string]string{
		"/ann/workshop/takes?a=1": "/ann/workshop/takes?a=1", "/": "/", "": "/ann/",
		"/bob/": "/ann/", "/anna/": "/ann/", "//other.test/": "/ann/", "/ann/../bob/": "/ann/", "/ann/?a\r\nX: y": "/ann/",
	} {
		r := post(t, annForm+"&next="+url.QueryEscape(next))
		if submit(t, p, r, 303); r.Header("Location") != want {
			t.Errorf("%q led to %q, want %s", next, r.Header("Location"), want)
		}
	}
}

func TestOnlyAParticipantsOwnSignInSetsACookie(t *testing.T) {
	_, p := newPages(t)
	for wantStatus, r := range map[int]handlertest.Request{
		401: post(t, "name=ann&password=wrong"),
		403: post(t, annForm).WithHeader("Origin", "https://other.test"),
		303: post(t, "name=admin&password="+handlertest.Password),
	} {
		if cookie := submit(t, p, r, wantStatus); cookie != "" {
			t.Errorf("the response with status %d set a cookie", wantStatus)
		}
	}
}

func TestSignOutRevokesTheSession(t *testing.T) {
	_, p := newPages(t)
	r := handlertest.NewRequest(t, "", "POST /logout", "").WithHeader("Cookie", submit(t, p, post(t, annForm), 303))
	if id, err := p.Identify(r.RequestCtx); err != nil || id.User != "ann" {
		t.Fatalf("signed in as %q: %v", id.User, err)
	}
	p.Logout(r.RequestCtx)
	if _, err := p.Identify(r.RequestCtx); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("after signing out: %v", err)
	}
}

func TestLinkSurvivesAPreviewAndWorksOnce(t *testing.T) {
	w, p := newPages(t)
	link, _, err := w.SignIn.NewLink(t.Context(), "ann", time.Hour)
	handlertest.Check(t, err)
	submit(t, p, handlertest.NewRequest(t, "", "GET /login?link="+link, ""), 200)
	submit(t, p, post(t, "link="+link), 303)
	submit(t, p, post(t, "link="+link), 401)
}
