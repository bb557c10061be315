package adminproxy_test

import (
	"context"
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/roles/gateway/adminproxy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func newProxy(t *testing.T, dashboard http.HandlerFunc) *adminproxy.Proxy {
	w := handlertest.New(t)
	p := adminproxy.New(adminproxy.Config{
		Handler: func(string) http.Handler { return dashboard }, Login: login.New(t.Context(), w.SignIn, w.Logger), Logger: w.Logger,
	})
	t.Cleanup(func() { p.Close(context.Background()) })
	return p
}

func requestAs(t *testing.T, user string) handlertest.Request {
	credentials := base64.StdEncoding.EncodeToString([]byte(user + ":" + handlertest.Password))
	return handlertest.NewRequest(t, "", "GET /admin/api/feed?n=1", "").WithHeader("Authorization", "Basic "+credentials)
}

func TestOnlyTheInstructorIsForwardedAndWithoutCredentials(t *testing.T) {
	var seen []string
	p := newProxy(t, func(_ http.ResponseWriter, r *http.Request) {
		seen = append(seen, string(signin.Asker(r.Context()).User), r.URL.RequestURI(), r.Header.Get("Authorization")+r.Header.Get("Cookie"))
	})
	serve := func(c *web.Call) { p.Serve(c.RequestCtx, "/admin/api/feed") }
	requestAs(t, "ann").Serve(serve, 403)
	requestAs(t, "admin").WithHeader("Sec-Fetch-Site", "same-origin").Serve(serve, 401) // A browser would send this for any script.
	requestAs(t, "admin").WithHeader("Cookie", "a=b").Serve(serve, 200)
	if !slices.Equal(seen, []string{"admin", "/api/feed?n=1", ""}) {
		t.Errorf("the dashboard saw %q", seen)
	}
}

func TestFeedEndsWithItsSessionBrowserOrGateway(t *testing.T) {
	for _, cause := range []string{"session", "browser", "gateway"} {
		synctest.Test(t, func(t *testing.T) {
			var feed context.Context
			p := newProxy(t, func(w http.ResponseWriter, r *http.Request) {
				feed = r.Context()
				w.WriteHeader(http.StatusOK)
				<-r.Context().Done()
			})
			r := requestAs(t, "admin")
			p.Serve(r.RequestCtx, "/admin/api/feed")
			p.Dismiss(func(signin.Identity) bool { return true })
			handlertest.Check(t, feed.Err())
			switch cause {
			case "session":
				p.Dismiss(func(signin.Identity) bool { return false })
			case "browser":
				handlertest.Check(t, r.Response.CloseBodyStream())
			case "gateway":
				p.Close(t.Context())
			}
			if feed.Err() == nil {
				t.Errorf("the feed outlived its %s", cause)
			}
		})
	}
}

func TestAbortedResponseDoesNotLookComplete(t *testing.T) {
	r := requestAs(t, "admin")
	newProxy(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusOK)
		panic("failed halfway")
	}).Serve(r.RequestCtx, "/admin/api/feed")
	if _, err := io.ReadAll(r.Response.BodyStream()); err == nil {
		t.Error("the body ended without an error")
	}
}

func TestPasswordChangeIsAnsweredAfterItEndsItsSession(t *testing.T) {
	p := newProxy(t, func(w http.ResponseWriter, _ *http.Request) {
		if _, err := w.Write([]byte("changed")); err != nil {
			t.Error(err)
		}
	})
	r := requestAs(t, "admin")
	p.Serve(r.RequestCtx, "/admin/api/password")
	p.Dismiss(func(signin.Identity) bool { return false })
	if got := string(r.Response.Body()); got != "changed" {
		t.Errorf("the reply is %q", got)
	}
}
