package plan

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// fakeAgent answers orders, and supports nothing else.
type fakeAgent struct {
	Agent
	answer func(status.Order, *status.Plan) error
}

func (a fakeAgent) Ask(_ context.Context, _ string, body, out any) error {
	return a.answer(body.(status.Order), out.(*status.Plan))
}

func TestCheckRentsTheCheapestTypeInStock(t *testing.T) {
	stock := []string{"FIN-01"}
	offers := []status.Offer{
		{Type: "large", Stock: stock, Price: jobs.Price{Hour: 3e6}},
		{Type: "small", Stock: stock, Price: jobs.Price{Hour: 2e6}},
		{Type: "sold-out", Price: jobs.Price{Hour: 1e6}},
		{Type: "unpriced", Stock: stock},
	}
	for name, want := range map[string]string{"": "small", "LARGE": "large", "sold-out": ""} {
		if got, err := chooseOffer(offers, name); got.Type != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q (%v), want %q", name, got.Type, err, want)
		}
	}
}

func TestCheckFindsItsMachineAfterALostReply(t *testing.T) {
	lost := errors.New("connection lost")
	run := checkRun{until: 7, agent: fakeAgent{answer: func(o status.Order, p *status.Plan) error {
		if o.Verb != "" {
			return lost
		}
		p.Renting.Machines = []status.RentedMachine{{Rented: operations.Rented{Name: "check", KeepUntil: 7}}, {Rented: operations.Rented{Name: "class"}}}
		return nil
	}}}
	if err := run.rent(t.Context(), status.Order{Verb: "renting/rent"}); !errors.Is(err, lost) || run.name != "check" {
		t.Errorf("got %v, and would delete %q", err, run.name)
	}
}

func TestCleanUpWaitsUntilTheAccountListsNothing(t *testing.T) {
	for listedFor, want := range map[time.Duration]string{time.Minute: "<nil>", 2 * cleanUpLimit: "still lists volume check-os"} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			run := checkRun{name: "check", talk: Talk{io.Discard}, agent: fakeAgent{answer: func(_ status.Order, p *status.Plan) error {
				p.Renting.Machines = []status.RentedMachine{{Rented: operations.Rented{Name: "check", Stage: operations.StageDeleted}}}
				if time.Since(begin) < listedFor {
					p.Renting.Account = []status.AccountItem{{Kind: "volume", Name: "check-os"}}
				}
				return nil
			}}}
			if err := run.cleanUp(t.Context()); !strings.Contains(fmt.Sprint(err), want) || time.Since(begin) < time.Minute {
				t.Errorf("got %v after %v, want %q", err, time.Since(begin), want)
			}
		})
	}
}
