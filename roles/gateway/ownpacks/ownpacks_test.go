package ownpacks_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/ownpacks"
)

func TestOtherUsersRequestsStayHiddenUntilApproved(t *testing.T) {
	d := ownpacks.Desk{Quotas: handlertest.New(t).Quotas, Leader: func(context.Context, status.Order) (status.Plan, error) {
		return status.Plan{Packs: []status.AskedPack{
			{Pack: operations.Pack{Pin: operations.Pin{Name: "approved"}, State: operations.Approved, AskedBy: []cluster.User{"bob"}}},
			{Pack: operations.Pack{Pin: operations.Pin{Name: "both"}, AskedBy: []cluster.User{"ann", "bob"}}},
			{Pack: operations.Pack{Pin: operations.Pin{Name: "hidden"}, AskedBy: []cluster.User{"bob"}}},
		}}, nil
	}}
	got := handlertest.NewRequest(t, "ann", "GET /workshop/packs", "").Serve(d.List, 200)
	if got != `{"packs":[{"name":"approved","words":""},{"name":"both","words":""}],"words":""}` {
		t.Errorf("unexpected output: %s", got)
	}
}

func TestRequestsAreAttributedToTheCallerAndRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forwarded := map[string]int{}
		d := ownpacks.Desk{Quotas: handlertest.New(t).Quotas, Leader: func(_ context.Context, o status.Order) (status.Plan, error) {
			forwarded[fmt.Sprintf("%s %s %s", o.User, o.Verb, o.Name)]++
			return status.Plan{}, nil
		}}
		request := func(u cluster.User) handlertest.Request {
			return handlertest.NewRequest(t, u, "POST /workshop/packs", `{"name":"vhs","user":"admin","verb":"pack/approve"}`)
		}
		const attempts = 200
		for range attempts {
			d.Ask(request("ann").Call)
		}
		request("ann").Serve(d.Ask, 429)
		request("bob").Serve(d.Ask, 200)
		if n := forwarded["ann pack/ask vhs"]; n == 0 || n >= attempts || forwarded["bob pack/ask vhs"] != 1 {
			t.Errorf("forwarded: %v", forwarded)
		}
	})
}
