package gateway_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/problems"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func TestTheDashboardsRefusalOfAnAssistantIsNotAProblem(t *testing.T) {
	for _, c := range []struct {
		path         string
		status, want int
	}{{"/admin/api/cards", 403, 0}, {"/admin/api/cards", 500, 1}, {"/api/userdata/a", 403, 1}} {
		var ctx fasthttp.RequestCtx
		ctx.Init(&fasthttp.Request{}, nil, nil)
		ctx.Request.SetRequestURI(c.path)
		ctx.SetStatusCode(c.status)
		ctx.SetUserValue(web.UserKey, cluster.User("sam"))
		book := problems.New(slog.New(slog.DiscardHandler), time.Now)
		book.Note(&ctx)
		if got := book.Find("sam", ""); len(got) != c.want {
			t.Errorf("%d at %s is listed as %+v", c.status, c.path, got)
		}
	}
}
