package capacity_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

const keyLifetime = 36 * time.Hour

func (l *leader) ReplicaCommand(_ context.Context, share string, _ map[string]string) ([]string, error) {
	return []string{"agent" + l.w.agentVersion, share}, nil
}

func (l *leader) CreateReplicaKey(context.Context) (tailnet.AuthKey, error) {
	if l.dead {
		return tailnet.AuthKey{}, errDead
	}
	if l.w.deployment() == "" {
		l.w.t.Error("a key was created before the intent was recorded")
	}
	id := rand.Text()[:17]
	l.w.keys[id] = time.Now().Add(keyLifetime)
	return tailnet.AuthKey{ID: id, Secret: "tskey-" + id, Expires: l.w.keys[id]}, nil
}

func (l *leader) RevokeReplicaKey(_ context.Context, id string) error {
	for _, r := range l.w.replicas() {
		if slices.Contains(r.Env, "COMFYUME_TS_AUTHKEY=tskey-"+id) {
			l.w.t.Errorf("the key of replica %s was revoked while it was running", r.ID)
		}
	}
	delete(l.w.keys, id)
	return nil
}

func (w *workshop) hasValidKey(r verdamock.Replica) bool {
	return slices.ContainsFunc(r.Env, func(pair string) bool {
		return w.keys[strings.TrimPrefix(pair, "COMFYUME_TS_AUTHKEY=tskey-")].After(time.Now())
	})
}

func (w *workshop) deployment() string { return w.tables.Operations().Renting.Managed.Name }

// wantReplicas checks that this many exist, work and have a row, and returns them.
func (w *workshop) wantReplicas(n int) []verdamock.Replica {
	w.t.Helper()
	all, rows := w.replicas(), w.plan().Renting.Machines
	ready := slices.DeleteFunc(slices.Clone(rows), func(m status.RentedMachine) bool { return !m.Container || m.Words != "Ready" })
	if len(all) != n || len(ready) != n {
		w.t.Fatalf("at %s, got %d replicas, want %d: %+v\n%+v", time.Now().UTC().Format("15:04"), len(all), n, rows, w.problems())
	}
	return all
}

func (w *workshop) startContainerClass(machines int64) []verdamock.Replica {
	w.t.Helper()
	w.turnOn(operations.RentingSettings{Containers: true})
	w.planClass("09:00", "12:00", machines)
	w.until("09:10")
	return w.wantReplicas(int(machines))
}

// evict stops a replica as Verda may, whatever it is doing.
func (w *workshop) evict(id string) {
	for _, g := range w.gpus {
		g.reclaimed = g.reclaimed || g.id == id
	}
	w.mock.StopReplica(id)
}

func (w *workshop) wantCleanEnd(clock string) {
	w.t.Helper()
	w.until(clock)
	w.wantReplicas(0)
	w.wantNothingLeft()
	if c := w.counts(); int(c.Done) != w.submitted {
		w.t.Errorf("got %+v, want %d jobs done", c, w.submitted)
	}
	if off := w.costError(); math.Abs(off) > 0.02 {
		w.t.Errorf("the costs are %.1f%% from the bill of %.2f: %+v", 100*off, w.mock.Bill().Total(), w.tables.Operations().Ledger.Rentals)
	}
}

func (w *workshop) wantOrderRefused(o status.Order, text string) {
	w.t.Helper()
	if _, err := w.try(o); err == nil || !strings.Contains(err.Error(), text) {
		w.t.Errorf("%s: got %v, want a refusal with %q", o.Verb, err, text)
	}
}

// Each run loses the reply to another write, and every second run loses the leader with it.
func TestContainersSurviveFaults(t *testing.T) {
	for run := range 30 {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				writes := 0
				w.reportDelay = step
				w.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
					reply, err := w.mock.RoundTrip(r)
					if r.Method == http.MethodGet || strings.HasSuffix(r.URL.Path, "/token") {
						return reply, err
					}
					writes++
					if writes != run/2%13+1 {
						return reply, err
					}
					w.leader.dead = run%2 == 1
					return nil, errDead
				})
				w.turnOn(operations.RentingSettings{Containers: true})
				if run >= 26 {
					w.mock.SetFaults(verdamock.Faults{LostReply: 0.03, ServerError: 0.03, LateError: 0.02})
				}
				w.submit()
				w.wantCleanEnd("08:30")
				for id := range w.keys {
					w.keys[id] = time.Now()
				}
				w.planClass("09:30", "11:00", 2)
				w.until("09:40")
				for range 8 {
					w.submit()
				}
				w.until("09:42")
				w.evict(w.wantReplicas(2)[0].ID)
				w.leader.dead = run%3 == 0
				w.until("09:50")
				w.wantReplicas(2)
				w.wantCleanEnd("11:06")
				if len(w.mock.Deployments()) != 2 || writes < 13 || run < 26 && len(w.keys)+len(w.mock.Secrets()) != 4 {
					w.t.Errorf("after %d writes: deployments %v, keys %v, secrets %v", writes, w.mock.Deployments(), w.keys, w.mock.Secrets())
				}
			})
		})
	}
}

func TestDeploymentChangesOnlyWithoutReplicas(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		volume := w.mock.AddSharedVolume("models", "FIN-01", 200)
		first := w.startContainerClass(1)[0]
		w.agentVersion = "2"
		w.turnOn(operations.RentingSettings{Containers: true, Types: []string{h100}, Volume: "models", ContainerImage: "debian:12.9"})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("09:20")
		if both := w.wantReplicas(2); both[0].ID != first.ID || both[1].Image != "debian:12.9" {
			t.Errorf("got %+v after %+v", both, first)
		}
		w.wantCleanEnd("12:10")
		w.order(status.Order{Verb: "renting/rent"})
		w.until("12:20")
		next := w.wantReplicas(1)[0]
		if fmt.Sprint(next.Command) != "[agent2 /mnt/share]" || next.Image != "debian:12.9" || next.Mounts["/mnt/share"] != volume || next.Mounts["/data"] != first.Mounts["/data"] {
			t.Errorf("got %+v after %+v", next, first)
		}
		w.wantCleanEnd("13:20")
	})
}

func TestKeyIsReplacedDuringALongRental(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Containers: true})
		w.order(status.Order{Verb: "renting/rent", Until: at("21:00").UnixMilli()})
		w.until("19:58")
		first := w.wantReplicas(1)[0]
		w.submit()
		w.submit()
		w.until("20:12")
		if w.hasValidKey(first) || !w.hasValidKey(w.wantReplicas(1)[0]) {
			t.Error("the key wasn't replaced a day before its expiry")
		}
		w.wantCleanEnd("21:10")
	})
}

func TestReleasingOneContainerCutsOffNoJob(t *testing.T) {
	for released := range 2 {
		inWorkshop(t, func(w *workshop) {
			w.startContainerClass(2)
			for range 10 {
				w.submit()
				w.tick(time.Minute)
			}
			w.order(status.Order{Verb: "renting/release", Name: w.gpus[released].name})
			w.until("09:35")
			if w.wantReplicas(2); len(w.gpus) != 3 {
				t.Errorf("%d replicas were started, want 3", len(w.gpus))
			}
			w.wantCleanEnd("12:06")
		})
	}
}

func TestHungContainerIsReplacedDuringClass(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		hung := w.startContainerClass(2)[0]
		w.gpus[0].off = true
		w.until("09:16")
		if w.working() != 2 {
			t.Errorf("%d GPUs are working, want 2", w.working())
		}
		w.until("09:32")
		if w.wantReplicas(2)[0].ID == hung.ID {
			t.Error("the hung replica is still billed")
		}
		w.submit()
		w.wantCleanEnd("12:06")
	})
}

func TestSwitchingKindKeepsWhatIsRunning(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.startContainerClass(1)
		w.submit()
		w.turnOn(operations.RentingSettings{})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("09:20")
		w.turnOn(operations.RentingSettings{Containers: true})
		w.until("09:30")
		w.wantReplicas(1)
		w.wantMachines(1, 1)

		w.mock.AddDeployment(verdamock.Deployment{Name: "hers"})
		w.turnOn(operations.RentingSettings{Deployment: "hers"})
		w.until("09:40")
		if w.wantReplicas(0); len(w.mock.Replicas("hers")) != 1 {
			t.Error("her own deployment wasn't scaled")
		}
		w.turnOn(operations.RentingSettings{Containers: true})
		w.until("09:55")
		w.wantReplicas(1)
		w.wantCleanEnd("12:06")
	})
}

func TestDeploymentDeletedInTheConsoleIsCreatedAgain(t *testing.T) {
	for _, taken := range []bool{false, true} {
		inWorkshop(t, func(w *workshop) {
			w.startContainerClass(2)
			name := w.deployment()
			w.mock.RemoveDeployment(name)
			if taken {
				w.mock.AddDeployment(verdamock.Deployment{Name: name})
			}
			w.submit()
			w.until("09:20")
			if w.wantReplicas(2); taken && len(w.mock.Replicas(name)) > 0 {
				t.Error("a foreign deployment was scaled")
			}
			w.wantCleanEnd("12:06")
			w.order(status.Order{Verb: "renting/off"})
			w.order(status.Order{Verb: "renting/remove-deployment"})
			if left := w.mock.Deployments(); slices.Equal(left, []string{name}) != taken {
				t.Errorf("deployments left: %v", left)
			}
		})
	}
}

func TestRestoredServerFindsItsDeployment(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.startContainerClass(2)
		w.killAll()
		w.tables, w.leader.dead = newWorkshop(w.t, 1, state.Level).tables, true
		w.until("09:15")
		w.wantNothingLeft()
		w.order(status.Order{Verb: "renting/remove-deployment"})
		if len(w.mock.Deployments())+len(w.mock.Secrets())+len(w.keys) > 0 {
			t.Errorf("left: %v, %v, %v", w.mock.Deployments(), w.mock.Secrets(), w.keys)
		}
	})
}

func TestRemovalIsSeparateAndRepeatable(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		remove := status.Order{Verb: "renting/remove-deployment"}
		if err := w.leader.controller.Verda.CreateSecret(w.t.Context(), "comfyume-abcd", "hers"); err != nil {
			t.Fatal(err)
		}
		w.startContainerClass(1)
		w.wantOrderRefused(remove, "Turn off renting")
		w.order(status.Order{Verb: "renting/off"})
		w.wantOrderRefused(remove, "still running")
		w.wantCleanEnd("09:15")
		w.mock.Inject("DELETE /container-deployments/{id}", verdamock.LostReply)
		w.wantOrderRefused(remove, "try again")
		w.order(remove)
		w.order(remove)
		if len(w.mock.Deployments())+len(w.keys) > 0 || fmt.Sprint(w.mock.Secrets()) != "map[comfyume-abcd:hers]" {
			t.Errorf("left: %v, %v, %v", w.mock.Deployments(), w.mock.Secrets(), w.keys)
		}
		w.turnOn(operations.RentingSettings{Containers: true})
		w.until("09:25")
		w.wantReplicas(1)
	})
}

func TestContainersKeepToPriceStockAndBudget(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.wantSettingsRefused(operations.RentingSettings{Containers: true, Types: []string{h100}, MaxPrice: euros(2.1)}, "2.23 EUR")
		for _, image := range []string{"python", "python:latest", "a b:1"} {
			w.wantSettingsRefused(operations.RentingSettings{Containers: true, ContainerImage: image}, "version tag")
		}
		w.mock.SetStock(h200, "", false, false)
		w.turnOn(operations.RentingSettings{Containers: true})
		if calls := w.order(status.Order{Verb: "renting/rent", DryRun: true}); !strings.Contains(calls, `"name":"H100"`) || len(w.mock.Deployments())+len(w.keys) > 0 {
			t.Errorf("dry run: %s", calls)
		}
		w.startContainerClass(2)
		w.order(status.Order{Verb: "cost/budget", Amount: "6 EUR"})
		w.wantCleanEnd("10:30")
		if bill := w.mock.Bill().Total(); bill > 6.75 {
			t.Errorf("billed %.2f, which is over one interval beyond the budget", bill)
		}
		for _, name := range w.mock.Deployments() {
			w.mock.PauseDeployment(name, true)
		}
		w.order(status.Order{Verb: "cost/budget", Amount: "60 EUR"})
		w.wantOrderRefused(status.Order{Verb: "renting/rent"}, "resume it")
	})
	synctest.Test(t, func(t *testing.T) {
		newWorkshop(t, 1, operations.ContainersLevel-1).wantSettingsRefused(operations.RentingSettings{Containers: true}, "upgraded")
	})
}

func TestExposedKeyPausesContainersButNotMachines(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.replicaHost.KeyExposed = "The agent isn't root."
		w.turnOn(operations.RentingSettings{Containers: true})
		w.planClass("09:00", "12:00", 1)
		w.wantCleanEnd("10:00")
		w.wantProblem("renting paused", "Choose Machines")
		w.turnOn(operations.RentingSettings{})
		w.wantJobRuns("10:12")
		if len(w.gpus) != 2 {
			t.Errorf("%d GPUs were started, want one container and one machine", len(w.gpus))
		}
	})
}

func TestNamedDeploymentOutlastsASlowOrFailedStart(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddDeployment(verdamock.Deployment{Name: "hers"})
		w.turnOn(operations.RentingSettings{Deployment: "hers"})
		w.planClass("09:00", "12:00", 1)
		w.neverJoins = func() bool { return time.Now().Before(at("09:00")) }
		w.until("09:45")
		if w.working() != 1 {
			t.Fatal("the class got no second attempt")
		}
		w.gpus[0].broken, w.leader.settingUp = true, func(string) bool { return true }
		w.until("10:06")
		if problems := fmt.Sprint(w.problems()); strings.Contains(problems, "paused") {
			t.Errorf("an installation counted as a failure: %s", problems)
		}
	})
}

// replicas returns those of all the workshop's deployments, oldest first.
func (w *workshop) replicas() (all []verdamock.Replica) {
	for _, name := range w.mock.Deployments() {
		all = append(all, w.mock.Replicas(name)...)
	}
	slices.SortFunc(all, func(a, b verdamock.Replica) int { return strings.Compare(a.ID, b.ID) })
	return slices.DeleteFunc(all, func(r verdamock.Replica) bool { return r.Command == nil })
}
