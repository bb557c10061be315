package handlertest

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func TestCommandsHaveIncreasingTimesWhileTheClockStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(t)
		w.Commit(&files.PutDoc{User: "ann", Path: "a"}, &files.PutDoc{User: "ann", Path: "b"})
		w.Tables.Files(func(table *files.Table) {
			if docs := table.Docs("ann", ""); len(docs) != 2 || docs[0].Modified >= docs[1].Modified {
				t.Errorf("got %+v", docs)
			}
		})
	})
}

func TestHandlerGetsTheRequestAsWritten(t *testing.T) {
	got := NewRequest(t, "ann", "PUT /a%2Fb?n=1", "text").WithHeader("X-Test", "h").WithParam("id", "p").Serve(func(c *web.Call) {
		c.Plain(201, fmt.Sprintf("%s %s %s%s %s %s %s", c.User, c.Method(), web.RawPath(c.RequestCtx), web.Query(c.RequestCtx), c.Body, c.Request.Header.Peek("X-Test"), c.Params["id"]))
	}, 201)
	if got != "ann PUT /a%2Fb?n=1 text h p" {
		t.Errorf("unexpected output: %s", got)
	}
}
