package looks_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/lastwork"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// newViewer returns a handler whose routes answer with the user and path that they were given.
func newViewer(t *testing.T, w *handlertest.Workshop) func(*web.Call) {
	d := looks.Desk{Life: t.Context(), SignIn: w.SignIn, Tables: w.Tables, Last: &lastwork.Finder{Tables: w.Tables}}
	return func(c *web.Call) {
		d.Serve(c.RequestCtx, web.RawPath(c.RequestCtx), func(c *web.Call) {
			web.SetCookie(c.RequestCtx, "any", "value", time.Hour)
			c.Plain(200, string(c.User)+c.Path)
		})
	}
}

func TestViewIsSandboxedAndEndsWhenRevoked(t *testing.T) {
	w := handlertest.New(t)
	viewer, line := newViewer(t, w), "GET /look/"+w.ViewPass("ann")+"/history"
	r := handlertest.NewRequest(t, "", line, "")
	if got := r.Serve(viewer, 200); got != "ann/history" {
		t.Errorf("routed to %s", got)
	}
	if !strings.HasPrefix(r.Header("Content-Security-Policy"), "sandbox") || r.Header("Set-Cookie") != "" || r.Header("Referrer-Policy") != "no-referrer" {
		t.Errorf("the headers are:\n%s", r.Response.Header.String())
	}
	handlertest.NewRequest(t, "", "GET /look/guess/history", "").Serve(viewer, 403)
	w.Commit(&classroom.AllowLook{User: "ann"})
	handlertest.NewRequest(t, "", line, "").Serve(viewer, 403)
}

func TestPageIsToldWhenTheParticipantsConsentEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := handlertest.New(t)
		body := handlertest.NewRequest(t, "", "GET /look/"+w.ViewPass("ann")+"/state", "").Serve(newViewer(t, w), 200)
		if left := time.Until(time.UnixMilli(handlertest.Decode[struct{ Until int64 }](t, body).Until)); left != 10*time.Minute {
			t.Errorf("%s are left", left)
		}
	})
}
