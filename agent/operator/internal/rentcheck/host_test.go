package rentcheck_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

func TestCheckReportsWhatTheProviderGave(t *testing.T) {
	inWorkshop(t, "weaker privacy and speed", func(w *workshop) {
		w.host = world.DescribeHost(&reports.Report{
			Space: &status.Space{Total: 20e9}, Wrong: []reports.Wrong{{Kind: reports.WrongOurUser}},
			Workers: []status.Worker{{Isolation: status.IsolationNoLandlock}},
		}, operations.Report{VolumeSize: 500e9}.Bounded(), true)
		w.start("a", status.Order{})
		w.finish(status.CheckPassed, "Local disk: 20 GB. Model storage: 500 GB.", "relay", "Landlock", "as root", "may fill up during class.")
	})
	inWorkshop(t, "an exposed key", func(w *workshop) {
		w.host = world.DescribeHost(&reports.Report{Wrong: []reports.Wrong{{Kind: reports.WrongKeyExposed, Text: "it requires root"}}}, operations.Report{}, false)
		w.start("a", status.Order{})
		w.finish(status.CheckFailed, "it requires root")
	})
}

type replicaInviter struct{}

func (replicaInviter) ReplicaCommand(context.Context, string, map[string]string) ([]string, error) {
	return []string{"bash", "-c", "true"}, nil
}

func (replicaInviter) CreateReplicaKey(context.Context) (tailnet.AuthKey, error) {
	return tailnet.AuthKey{ID: "k1", Secret: "tskey-test", Expires: time.Now().AddDate(0, 0, 14)}, nil
}

func (replicaInviter) RevokeReplicaKey(context.Context, string) error { return nil }

func TestContainerCostsCoverWholeBillingIntervals(t *testing.T) {
	inWorkshop(t, "a replica that never joins", func(w *workshop) {
		w.renting.Replicas = replicaInviter{}
		w.turnOn(operations.RentingSettings{Types: []string{h100}, Containers: true})
		p, err := w.checker.Estimate(w.t.Context(), orders.Check{})
		w.must(err)
		e := p.CheckEstimate
		if e.Basic.Minutes != 15 || e.Basic.Cost["EUR"] != e.Price.Of(20*time.Minute) {
			w.t.Errorf("got the estimate %+v, want 15 minutes at the price of 20", e)
		}
		w.start("a", status.Order{Until: time.Now().Add(3 * time.Minute).UnixMilli()})
		if r := w.runUntil(""); r.Cost["EUR"] != e.Price.Of(10*time.Minute) || !strings.Contains(r.Words, "storage is kept") {
			w.t.Errorf("got %+v, want the price of 10 minutes", r)
		}
	})
}
