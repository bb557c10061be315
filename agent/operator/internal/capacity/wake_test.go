package capacity_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// wakeAt restarts the leader with --wake and --wake-replicas.
func (w *workshop) wakeAt(deployment string, limit int) {
	w.wakeDeployment, w.wakeLimit = deployment, limit
	w.leader = w.newLeader()
}

// console changes and reads the account as its owner would.
func (w *workshop) console() *verda.Client {
	return &verda.Client{URL: verdamock.URL, ID: verdamock.ClientID, Secret: verdamock.ClientSecret, HTTP: &http.Client{Transport: w.mock}}
}

// startSurplusReplicas leaves n replicas running above a minimum, as wake requests do once they
// have been picked up.
func (w *workshop) startSurplusReplicas(minimum, n int) {
	w.t.Helper()
	err := w.console().SetMinReplicas(w.t.Context(), "woken", minimum+n)
	time.Sleep(time.Minute)
	if err = errors.Join(err, w.console().SetMinReplicas(w.t.Context(), "woken", minimum)); err != nil {
		w.t.Fatal(err)
	}
}

func (w *workshop) wantScaling(minimum, maximum int) {
	w.t.Helper()
	s, err := w.console().Scaling(w.t.Context(), "woken")
	if err != nil || s.Min != minimum || s.Max != maximum {
		w.t.Errorf("at %s, scaling is %+v (%v), want %d to %d", time.Now().UTC().Format("15:04"), s, err, minimum, maximum)
	}
}

func (w *workshop) wantHandedBack(minimum, maximum int) {
	w.t.Helper()
	w.wantScaling(minimum, maximum)
	if scaled, n := w.tables.Operations().Renting.Scaled, len(w.mock.Replicas("woken")); scaled != "" || n != minimum || len(w.cutOff) > 0 {
		w.t.Errorf("still scaling %q; %d replicas, want %d; jobs cut off: %q", scaled, n, minimum, w.cutOff)
	}
}

func TestWakeAtVerdaProtectsBusyReplicasAndRestoresTheCount(t *testing.T) {
	for _, original := range []int{0, 1} {
		for _, leaderChanges := range []bool{false, true} {
			t.Run(fmt.Sprintf("from %d, leader changes %t", original, leaderChanges), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					// startSurplusReplicas stands in for requests by changing the minimum, which the leader must not see.
					w := newWorkshop(t, 1, state.Level, func(c *verdamock.Config) { c.ScalingLag = 0 })
					w.jobTime = 25 * time.Minute
					w.mock.AddDeployment(verdamock.Deployment{Name: "woken", Min: original, Max: 5, DownDelay: 30 * time.Second})
					w.wakeAt("woken", 3)
					w.startSurplusReplicas(original, 3-original)
					for range 4 {
						w.submit()
					}
					for i := 0; time.Now().Before(at("09:10")); i++ {
						w.leader.dead = leaderChanges && i%7 == 6
						w.tick(step)
						if time.Now().Equal(at("08:45")) { // one job is left, on any of the three
							w.wantScaling(3, 5)
						}
					}
					w.wantHandedBack(original, 5)
					if c := w.counts(); c.Done != 4 || len(w.problems()) > 0 {
						w.t.Errorf("jobs %+v, problems %+v", c, w.problems())
					}
					w.submit()
					w.until("09:45")
					w.wantHandedBack(original, 5)
					if c := w.counts(); c.Done != 5 {
						w.t.Errorf("a later job did not run: %+v", c)
					}
				})
			})
		}
	}
}

func TestRaisedCountIsRestoredWhenWakeMustStop(t *testing.T) {
	for name, stop := range map[string]func(*workshop){
		"wake is removed":      func(w *workshop) { w.wakeAt("", 0) },
		"the queue is paused":  func(w *workshop) { w.commit(&state.SetPause{Scope: state.PauseAll}) },
		"the budget is spent":  func(w *workshop) { w.order(status.Order{Verb: "cost/budget", Amount: "0 EUR"}) },
		"renting is turned on": func(w *workshop) { w.turnOn(operations.RentingSettings{}) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.jobTime = 15 * time.Minute
				w.mock.AddDeployment(verdamock.Deployment{Name: "woken", Min: 1, Max: 2})
				w.wakeAt("woken", 9)
				for range 20 {
					w.submit()
				}
				w.until("08:05")
				w.wantScaling(2, 2)
				stop(w)
				w.until("08:30")
				w.wantScaling(1, 2)
				if n := len(w.mock.Replicas("woken")); n != 1 || len(w.cutOff) > 0 {
					w.t.Errorf("%d replicas; jobs cut off: %q", n, w.cutOff)
				}
				if c := w.counts(); w.tables.Operations().Ledger.Spent() && c.Waiting != 18 {
					w.t.Errorf("jobs started after the budget was spent: %+v", c)
				}
			})
		})
	}
}

func TestWakeKeepsWorkingIfTheCountCannotBeRaised(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPatch {
				return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
			}
			return w.mock.RoundTrip(r)
		})
		w.mock.AddDeployment(verdamock.Deployment{Name: "woken", DownDelay: time.Hour})
		w.wakeAt("woken", 1)
		w.startSurplusReplicas(0, 1)
		for range 5 {
			w.submit()
		}
		w.until("08:12")
		w.wantProblem("replicas", "couldn't be changed")
		if c, n := w.counts(), w.leader.controller.Wake(); c.Done != 2 || n == 0 {
			w.t.Errorf("jobs %+v; %d machines are woken", c, n)
		}
	})
}

func TestCountIsNotRaisedWhileAnOlderServerCouldLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkshop(t, 1, 9)
		w.jobTime = 15 * time.Minute
		w.mock.AddDeployment(verdamock.Deployment{Name: "woken", Min: 1, Max: 3})
		w.wakeAt("woken", 3)
		for range 4 {
			w.submit()
		}
		w.until("08:03")
		w.wantScaling(1, 3)
		w.commit(&state.SetLevel{Level: state.Level})
		w.until("08:06")
		w.wantScaling(3, 3)
	})
}

func TestWakeAtVerdaWarnsOnlyIfReplicasCannotBeProtected(t *testing.T) {
	for name, c := range map[string]struct {
		deployment  string
		credentials bool
		level       uint32
		want        string
	}{
		"protected":       {"woken", true, state.Level, ""},
		"no credentials":  {"woken", false, state.Level, cure.VerdaCredentials.Say()},
		"another project": {"other", true, state.Level, cure.UseDeployment.Say("other")},
		"older servers":   {"woken", true, 8, cure.UpgradeOthers.Say()},
		"data format 9":   {"woken", true, 9, cure.UpgradeOthers.Say()},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorkshop(t, 1, c.level)
			w.mock.AddDeployment(verdamock.Deployment{Name: "woken"})
			w.wakeAt(c.deployment, 1)
			if !c.credentials {
				w.leader.controller.Verda = nil
			}
			w.submit()
			w.until("08:03")
			got, all := "", w.problems()
			if i := slices.IndexFunc(all, func(p status.Problem) bool { return p.Cause == "wake at Verda" }); i >= 0 {
				got = all[i].Cure
			}
			if got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}
