package connections

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestRetestSchedule(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	passed := func(d time.Duration) state.ConnectionTest { return state.ConnectionTest{At: ago(d)} }
	failed := func(last, first time.Duration) state.ConnectionTest {
		return state.ConnectionTest{At: ago(last), FailingSince: ago(first), Failure: "down"}
	}
	classIn := func(d time.Duration) []operations.Class {
		return []operations.Class{{From: ago(-d), Until: ago(-d - 2*time.Hour)}}
	}
	for name, c := range map[string]struct {
		last    state.ConnectionTest
		classes []operations.Class
		want    bool
	}{
		"never tested":        {state.ConnectionTest{}, nil, true},
		"today":               {passed(23 * time.Hour), nil, false},
		"yesterday":           {passed(24 * time.Hour), nil, true},
		"long before class":   {passed(5 * time.Hour), classIn(2 * time.Hour), false},
		"before class":        {passed(5 * time.Hour), classIn(time.Hour), true},
		"once for each class": {passed(time.Minute), classIn(30 * time.Minute), false},
		"after class":         {passed(9 * time.Hour), classIn(-3 * time.Hour), false},
		"first retry":         {failed(firstRetry, firstRetry), nil, true},
		"backing off":         {failed(5*time.Minute, 15*time.Minute), nil, false},
		"failing for days":    {failed(time.Hour, 72*time.Hour), nil, true},
	} {
		if got := isDue(c.last, c.classes, now); got != c.want {
			t.Errorf("%s: due is %t", name, got)
		}
	}
}

// flakyService counts the messages that its tests send. Its probe only notices outages.
type flakyService struct {
	down, rejects, inDoubt atomic.Bool
	messages               atomic.Int64
}

func (f *flakyService) serve(s *server) *server {
	k := storageKind()
	k.InDoubt = f.inDoubt.Load
	k.Probe = func(_ context.Context, v Values) (Result, error) {
		if f.down.Load() {
			return Result{Detail: "dial " + v["key"]}, errors.New("down for " + v["key"])
		}
		return Result{}, nil
	}
	k.Test = func(ctx context.Context, v Values) (Result, error) {
		if f.messages.Add(1); f.rejects.Load() {
			return Result{Rejected: true}, errors.New("revoked")
		}
		return k.Probe(ctx, v)
	}
	s.replaceKind(k)
	return s
}

func TestRetestFindsAnOutageAndClearsItWithoutMessages(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		var service flakyService
		a, b := service.serve(attach(t, c.StartServer("a"))), service.serve(attach(t, c.StartServer("b")))
		a.expect("save", bucket(planted), http.StatusOK, "")
		service.down.Store(true)
		start := time.Now().Add(beforeClass + time.Minute).UnixMilli()
		steps := []operations.Step{{ID: 1, At: start, Do: operations.WarmUp}, {ID: 2, At: start + 1, Do: operations.End}}
		c.Commit(a.node, &operations.SetTimetable{Timetable: operations.Timetable{Steps: steps}})
		c.Until("the other server knows of the failure", func() bool { return b.Status()[0].Failure == "down for [hidden]" })
		b.expect("list", nil, http.StatusOK, `"detail":"dial [hidden]"`)
		if view := fmt.Sprint(b.Status()); strings.Contains(view, "dial") {
			t.Errorf("the view has the raw error: %s", view)
		}
		service.down.Store(false)
		c.Until("the failure clears", func() bool { return b.Status()[0].Failure == "" })
		service.down.Store(true)
		service.inDoubt.Store(true)
		c.Until("a refusal leads to a retest", func() bool { return b.Status()[0].Failure != "" })
		if sent := service.messages.Load(); sent != 1 {
			t.Errorf("%d messages were sent, want only the save's", sent)
		}
	})
}

func TestRejectionIsRememberedUntilATestPasses(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		var service flakyService
		s := service.serve(attach(t, c.StartServer("a")))
		want := func(when, failure string) {
			t.Helper()
			if got := s.lastTest("storage"); got.Failure != failure || got.At == 0 {
				t.Fatalf("%s: %+v", when, got)
			}
		}
		s.expect("save", bucket(planted), http.StatusOK, "")
		service.rejects.Store(true)
		s.expect("test", bucket("another"), http.StatusBadRequest, "revoked")
		want("after testing other values", "")
		s.expect("test", nil, http.StatusBadRequest, "revoked")
		time.Sleep(2 * firstRetry)
		want("when a probe would pass", "revoked")

		service.rejects.Store(false)
		service.down.Store(true)
		s.expect("test", nil, http.StatusBadRequest, "down")
		want("during an outage", "revoked")

		c.Kill("a")
		s = service.serve(attach(t, c.StartServer("a")))
		want("after a restart", "revoked")
		service.down.Store(false)
		s.expect("save", bucket("another"), http.StatusOK, "")
		want("after saving again", "")
	})
}
