package dailies_test

import (
	"strings"
	"testing"
	"time"

	rows "github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/dailies"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
)

func TestOnlyItsOwnerSeesAndWithdrawsARender(t *testing.T) {
	w := handlertest.New(t)
	desk := &dailies.Desk{Tables: w.Tables, Propose: w.Propose, Quotas: w.Quotas, Now: time.Now}
	w.Commit(&rows.Ask{Wish: rows.Wish{Draft: "rain.png", Job: jobs.Submit{ID: jobs.ID{User: "ann", Prompt: "n1"}, Body: []byte("x")}}})
	annSees := func() bool {
		return strings.Contains(handlertest.NewRequest(t, "ann", "GET /", "").Serve(desk.List, 200), "rain.png")
	}

	if list := handlertest.NewRequest(t, "bob", "GET /", "").Serve(desk.List, 200); strings.Contains(list, "rain.png") {
		t.Errorf("bob's list is %s", list)
	}
	handlertest.NewRequest(t, "bob", "POST /", "").WithParam("id", "n1").Serve(desk.Withdraw, 404)
	if !annSees() {
		t.Error("ann's render is missing from her list")
	}
	handlertest.NewRequest(t, "ann", "POST /", "").WithParam("id", "n1").Serve(desk.Withdraw, 200)
	if annSees() {
		t.Error("a withdrawn render is still listed")
	}
}
