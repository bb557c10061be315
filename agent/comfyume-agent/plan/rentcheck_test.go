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

var errLost = errors.New("connection lost")

func TestCheckIsFoundAfterALostReply(t *testing.T) {
	for deadline, found := range map[int64]bool{7: true, 6: false} {
		agent := fakeAgent{answer: func(o status.Order, p *status.Plan) error {
			if o.Verb != "" {
				return errLost
			}
			p.RentCheck = &status.RentCheck{Deadline: deadline}
			return nil
		}}
		if report, err := startCheck(t.Context(), agent, status.Order{Verb: status.VerbStartCheck, Until: 7}); (report != nil) != found || errors.Is(err, errLost) == found {
			t.Errorf("with a check that ends at %d, got %+v and %v", deadline, report, err)
		}
	}
}

func TestCtrlCCancelsTheCheckAfterAnOutage(t *testing.T) {
	for outage, want := range map[time.Duration]string{time.Minute: "<nil>", 2 * outageLimit: "may still be charged"} {
		synctest.Test(t, func(t *testing.T) {
			began, interrupted := time.Now(), make(chan struct{})
			close(interrupted)
			agent := fakeAgent{answer: func(o status.Order, p *status.Plan) error {
				if o.Verb != status.VerbCancelCheck || o.Name != "gpu" {
					t.Errorf("got the order %+v", o)
				}
				if time.Since(began) < outage {
					return errLost
				}
				p.RentCheck = &status.RentCheck{Machine: "gpu", Result: status.CheckCancelled}
				return nil
			}}
			_, err := followCheck(t.Context(), agent, Talk{io.Discard}, &status.RentCheck{Machine: "gpu", Result: status.CheckRunning}, interrupted)
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("after %v, got %v, want %q", outage, err, want)
			}
		})
	}
}
