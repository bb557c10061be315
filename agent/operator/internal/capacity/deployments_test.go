package capacity_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestStoppingOneContainerPausesNoOther(t *testing.T) {
	for name, event := range map[string]func(*workshop, *gpu){
		"released":     func(w *workshop, g *gpu) { w.order(status.Order{Verb: "renting/release", Name: g.name}) },
		"hung":         func(_ *workshop, g *gpu) { g.off = true },
		"failed check": func(_ *workshop, g *gpu) { g.broken = true },
		"evicted":      func(w *workshop, g *gpu) { w.evict(g.id) },
	} {
		inWorkshop(t, func(w *workshop) {
			w.startContainerClass(3)
			w.jobTime = 30 * time.Minute
			w.submit()
			w.submit()
			w.tick(step)
			w.jobTime = step
			event(w, w.gpus[1])
			for range 70 {
				w.submit()
				w.tick(step)
				if w.counts().Waiting > 1 || w.gpus[0].off || w.gpus[2].off {
					t.Fatalf("%s: %+v:%s", name, w.counts(), w.describeRows())
				}
			}
			w.wantReplicas(3)
			if len(w.cutOff) > 0 || len(w.mock.Deployments()) != 3 {
				t.Errorf("%s: cut off %q, with the deployments %q", name, w.cutOff, w.mock.Deployments())
			}
		})
	}
}

func TestRefusedDeploymentLeavesFewerContainers(t *testing.T) {
	atOddVerda(t, func(c *verdamock.Config) { c.MaxDeployments = 2 }, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Containers: true, Volume: "models"})
		w.planClass("08:40", "10:00", 3)
		w.until("08:45")
		w.wantReplicas(2)
		w.wantCondition(condition.ContainersLimited)
		w.wantProblem("renting", "Verda refused another")
		w.gpus[0].off = true
		replace := status.Order{Verb: capacity.VerbReplace, Name: w.gpus[0].name}
		w.wantOrderRefused(replace, "must stop before another can start")
		replace.Confirm = true
		w.order(replace)
		w.until("08:52")
		w.wantReplicas(2)
		if creates := w.mock.Calls()["POST /container-deployments"]; creates != 4 || len(w.keys) != 2 {
			t.Errorf("%d requests for a deployment left %d keys", creates, len(w.keys))
		}
		w.wantCleanEnd("10:06")
	})
}

func TestContainerThatDoesNotStartShowsVerdasReason(t *testing.T) {
	for s, want := range map[symptom]string{overQuota: "quota_reached", lateNoCapacity: "unavailable", answers503: "image_pulling"} {
		inWorkshop(t, func(w *workshop) {
			w.fault.symptom = s
			w.turnOn(operations.RentingSettings{Containers: true})
			w.planClass("08:40", "12:00", 1)
			for _, clock := range []string{"08:16", "09:30"} {
				w.until(clock)
				row, said := w.plan().Renting.Machines[0], fmt.Sprint(w.problems())
				if !strings.Contains(row.Failure, want) || !strings.Contains(row.Log, "0/9 nodes") || strings.Contains(row.Log, "tskey") {
					t.Errorf("at %s, the row has %q and %q", clock, row.Failure, row.Log)
				}
				if !strings.Contains(said, want) || strings.Contains(said, "Tailscale") {
					t.Errorf("at %s, want %q in %s", clock, want, said)
				}
			}
		})
	}
}

func TestRestoredServerReusesItsDeploymentsAndRemovesOnlyThose(t *testing.T) {
	atOddVerda(t, func(*verdamock.Config) {}, func(w *workshop) {
		w.mock.AddDeployment(verdamock.Deployment{Name: "hers"})
		w.downloadTime = 0
		w.startContainerClass(2)
		before := w.mock.Deployments()
		w.killAll()
		w.tables = newWorkshop(w.t, 1, state.Level).tables
		w.leader = w.newLeader()
		w.turnOn(operations.RentingSettings{Containers: true, Volume: "models"})
		w.planClass("09:15", "10:00", 2)
		w.until("09:25")
		w.wantReplicas(2)
		w.until("10:06")
		w.order(status.Order{Verb: "renting/off"})
		if listed := w.plan().Renting.Deployments; !slices.Equal(w.mock.Deployments(), before) || !slices.Equal(listed, before[1:]) {
			t.Errorf("%q exist and %q are listed, want %q", w.mock.Deployments(), listed, before)
		}
		w.order(status.Order{Verb: "renting/remove-deployment"})
		w.until("10:15")
		w.wantNothingLeft()
		if !slices.Equal(w.mock.Deployments(), before[:1]) || len(w.mock.Secrets())+len(w.keys)+len(w.plan().Renting.Deployments) > 0 || w.mock.Rate().Shared == 0 {
			t.Errorf("left: %v, %v, %v", w.mock.Deployments(), w.mock.Secrets(), w.keys)
		}
	})
}

// The last release kept all containers in one deployment, with a row for each replica.
func TestDeploymentWithSeveralReplicasSurvivesTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkshop(t, 1, operations.ContainersLevel)
		w.turnOn(operations.RentingSettings{Containers: true})
		w.planClass("08:40", "10:00", 2)
		w.until("08:20")
		w.wantProblem("renting", "every server to be upgraded")
		first := w.tables.Operations().Renting.Machines[0]
		second := first
		second.Name, second.After, second.Revision, second.Member, second.Joined, second.Ready = "comfyume-gpu-00000002", first.Name, 0, "", 0, 0
		w.commit(&operations.PutRented{Rented: second})
		if err := w.leader.controller.Verda.SetMinReplicas(t.Context(), first.Instance, 2); err != nil {
			t.Fatal(err)
		}
		w.until("08:25")
		w.commit(&state.SetLevel{Level: state.Level})
		w.leader.dead = true
		w.until("08:40")
		w.evict(w.wantReplicas(2)[1].ID)
		w.until("08:45")
		w.wantReplicas(2)

		w.order(status.Order{Verb: "renting/release", Name: second.Name})
		w.jobTime = 30 * time.Minute
		w.submit()
		w.until("08:55")
		if len(w.mock.Replicas(first.Instance)) != 2 || len(w.replicas()) != 3 || !w.gpus[0].busy {
			t.Fatalf("%d replicas:%s", len(w.replicas()), w.describeRows())
		}
		w.order(status.Order{Verb: "renting/release", Name: first.Name})
		w.until("09:25")
		w.wantReplicas(2)
		if len(w.mock.Replicas(first.Instance)) != 1 {
			t.Errorf("the first deployment wasn't reused:%s", w.describeRows())
		}
		w.wantCleanEnd("10:06")
	})
}

func TestDeploymentThatAnotherLeaderReusedIsMeteredAtItsNewPrice(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Containers: true})
		w.submit()
		w.wantCleanEnd("08:20")
		first := w.leader
		w.leader = w.newLeader()
		w.order(status.Order{Verb: "renting/rent", Name: h100, Until: at("08:45").UnixMilli()})
		w.leader = first
		w.wantCleanEnd("09:00")
	})
}

func TestKeysStayListedAfterAnUnfinishedRemoval(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Containers: true})
		w.submit()
		w.wantCleanEnd("08:20")
		w.order(status.Order{Verb: "renting/off"})
		w.mock.Inject("DELETE /secrets/{id}", verdamock.ServerError)
		w.wantOrderRefused(status.Order{Verb: "renting/remove-deployment"}, "try again")
		w.until("08:30")
		if len(w.plan().Renting.Deployments) == 0 {
			t.Errorf("nothing is listed, although %v remain", w.mock.Secrets())
		}
	})
}

func TestReleasedContainerSavesItsInstallationOnlyWithinTheBudget(t *testing.T) {
	for budget, want := range map[string]int{"500 EUR": 1, "0.10 EUR": 0} {
		inWorkshop(t, func(w *workshop) {
			w.replicaHost.Saving = true
			w.turnOn(operations.RentingSettings{Containers: true})
			w.order(status.Order{Verb: "renting/rent", Until: at("10:00").UnixMilli()})
			w.until("08:15")
			w.order(status.Order{Verb: "renting/release", Name: w.gpus[0].name})
			w.order(status.Order{Verb: "cost/budget", Amount: budget})
			w.until("08:20")
			if got := len(w.replicas()); got != want {
				t.Errorf("with a budget of %s, %d containers are running, want %d", budget, got, want)
			}
			w.until("08:28")
			w.wantReplicas(0)
		})
	}
}

func TestScalingDownWaitsForALongJob(t *testing.T) {
	for _, restored := range []bool{false, true} {
		inWorkshop(t, func(w *workshop) {
			w.startContainerClass(1)
			if restored { // The container rejoins a workshop that has no record of renting it.
				w.tables, w.leader.dead, w.gpus[0].joined = newWorkshop(w.t, 1, state.Level).tables, true, false
			}
			w.jobTime = 90 * time.Minute
			w.submit()
			w.tick(step)
			if !restored {
				w.order(status.Order{Verb: "renting/release", Name: w.gpus[0].name})
			}
			w.until("10:45")
			if len(w.cutOff) > 0 || w.counts().Done != 1 || !w.gpus[0].stopped {
				t.Errorf("restored=%t: cut off %q, stopped=%t, %+v", restored, w.cutOff, w.gpus[0].stopped, w.counts())
			}
		})
	}
}
