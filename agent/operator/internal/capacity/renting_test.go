package capacity_test

import (
	"bytes"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestJobRentsAMachineThatIsDeletedAfterwards(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		share := w.mock.AddSharedVolume("models", "FIN-02", 100)
		w.turnOn(operations.RentingSettings{Volume: "models"})
		w.until("08:05")
		w.wantMachines(0, 0)
		w.submit()
		w.submit()
		w.until("08:20")
		w.wantMachines(1, 1)
		if in := w.mock.Live()[0]; in.Location != "FIN-02" || !slices.Contains(in.Volumes, share) || !strings.Contains(in.Script, "--nfs=nfs.fin-02") {
			w.t.Errorf("the machine does not have the shared volume: %+v", in)
		}
		w.until("08:26")
		w.wantMachines(1, 0)
		w.wantNothingLeft()
		if n := w.counts().Done; n != 2 {
			w.t.Errorf("%d jobs are done, want 2", n)
		}
	})
}

func TestReleaseWaitsUntilResultsAreStored(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.jobTime = 30 * time.Minute
		w.turnOn(operations.RentingSettings{})
		w.order(status.Order{Verb: "renting/rent", Name: h100})
		w.submit()
		w.until("08:10")
		w.order(status.Order{Verb: "renting/release", Name: w.mock.Live()[0].Hostname})
		w.until("08:32")
		w.wantMachines(1, 1)
		w.wantProblem("still on", "Finishing its jobs")
		w.until("08:40")
		w.wantMachines(1, 0)
		w.wantNothingLeft()
	})
}

func TestJobThatNeverEndsDoesNotKeepItsMachine(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.jobTime = 100 * time.Hour
		w.turnOn(operations.RentingSettings{})
		w.submit()
		w.until("08:10")
		w.order(status.Order{Verb: "cost/budget", Amount: "0 EUR"})
		w.until("10:09")
		w.wantMachines(1, 1)
		w.until("10:13")
		w.wantMachines(1, 0)
		if c := w.counts(); c.Waiting != 1 {
			w.t.Errorf("the job is not back in the queue: %+v", c)
		}
	})
}

func TestMachineThatRejoinsUnderANumberedNameFinishesItsJob(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.jobTime = 25 * time.Minute
		w.turnOn(operations.RentingSettings{})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("08:06")
		first := w.gpus[0]
		first.off = true
		w.connect(first.name+"-1", 0).id = first.id
		w.submit()
		w.until("08:20")
		w.order(status.Order{Verb: "renting/off"})
		w.until("08:30")
		w.wantMachines(1, 1)
		w.until("08:35")
		w.wantNothingLeft()
		if left := w.machines(); len(left) != 0 {
			w.t.Errorf("still listed: %+v", left)
		}
	})
}

type workshopID cluster.WorkshopID

func (id workshopID) Lineage() cluster.Lineage {
	return cluster.Lineage{Cluster: cluster.WorkshopID(id)}
}

func TestMachinesRentedAfterTheBackup(t *testing.T) {
	for name, orderedBy := range map[string]capacity.Workshop{"this workshop": workshopID("ours"), "another workshop": workshopID("theirs"), "an earlier release": nil} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.neverJoins = func() bool { return true }
				w.turnOn(operations.RentingSettings{MaxMachines: 2})
				var backup bytes.Buffer
				if err := w.tables.Snapshot()(&backup); err != nil {
					w.t.Fatal(err)
				}
				w.leader.controller.Workshop = orderedBy
				w.order(status.Order{Verb: "renting/rent"})
				w.order(status.Order{Verb: "renting/rent"})
				manage := status.Order{Verb: "renting/adopt", Name: w.tables.Operations().Renting.Newest()}
				if err := w.tables.Restore(&backup); err != nil {
					w.t.Fatal(err)
				}
				w.leader.controller.Workshop = workshopID("ours")
				w.order(status.Order{Verb: "renting/off"})
				w.until("08:30")
				w.wantMachines(2, 2)
				if name != "this workshop" {
					w.wantProblem("billed", "has no record of it")
					return
				}
				w.wantProblem("billed", "Manage again")
				w.wantWords(w.order(manage), "will be deleted")
				w.wantWords(w.order(manage), "already belongs")
				w.until("08:40")
				w.wantNothingLeft()
			})
		})
	}
}

func TestInterruptedOrdersRentOnce(t *testing.T) {
	once := func(hook *func(*leader, cluster.Command), when func(cluster.Command) bool, do func(*leader)) {
		*hook = func(l *leader, c cluster.Command) {
			if when(c) {
				*hook = nil
				do(l)
			}
		}
	}
	die := func(l *leader) { l.dead = true }
	for name, interrupt := range map[string]func(*workshop){
		"lost reply":        func(w *workshop) { w.mock.Inject("POST /instances", verdamock.LostReply) },
		"lost request":      func(w *workshop) { w.mock.Inject("POST /instances", verdamock.LostRequest) },
		"lost script reply": func(w *workshop) { w.mock.Inject("POST /scripts", verdamock.LostReply) },
		"lost reply, then empty lists": func(w *workshop) {
			w.mock.Inject("POST /instances", verdamock.LostReply)
			for range 20 {
				w.mock.Inject("GET /instances", verdamock.EmptyList)
			}
		},
		"leader dies before the call": func(w *workshop) { once(&w.afterCommit, isIntent, die) },
		"leader dies after the call": func(w *workshop) {
			once(&w.beforeCommit, func(c cluster.Command) bool { return c.Kind() == operations.KindPutRented && !isIntent(c) }, die)
		},
		"two leaders": func(w *workshop) {
			once(&w.beforeCommit, isIntent, func(*leader) {
				w.leader = w.newLeader()
				if err := w.leader.round(); err != nil {
					w.t.Error(err)
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.turnOn(operations.RentingSettings{})
				interrupt(w)
				w.submit()
				w.until("08:30")
				w.wantMachines(1, 0)
				w.wantNothingLeft()
				if w.counts().Done != 1 {
					w.t.Error("the job did not run")
				}
			})
		})
	}
}

func TestMachineThatAppearsAfterItWasGivenUpIsDeleted(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.neverJoins = func() bool { return true }
		w.turnOn(operations.RentingSettings{})
		w.mock.Inject("POST /instances", verdamock.LostReply)
		w.order(status.Order{Verb: "renting/rent"})
		w.mock.SetFaults(verdamock.Faults{EmptyList: 1})
		w.until("08:10")
		if row := w.plan().Renting.Machines[0]; row.Stage != operations.StageDeleted {
			w.t.Fatalf("the order was not given up: %+v", row)
		}
		w.mock.SetFaults(verdamock.Faults{})
		w.until("08:15")
		w.wantNothingLeft()
	})
}

func TestRepeatedOrderRentsOnce(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		ctx := capacity.WithOrderID(cluster.ActedBy(w.t.Context(), "admin"), "order-1")
		for range 2 {
			if _, err := w.newLeader().controller.Rent(ctx, orders.Rent{}); err != nil {
				w.t.Fatal(err)
			}
		}
		w.wantMachines(1, 1)
	})
}

func TestEmptyListsDoNotReplaceAMachine(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:10", "09:00", 1)
		w.until("08:10")
		w.mock.SetFaults(verdamock.Faults{EmptyList: 1})
		w.until("08:50")
		w.wantMachines(1, 1)
		w.until("09:05")
		w.wantNothingLeft()
	})
}

func TestReclaimedSpotMachineIsReplacedByTheNextType(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Spot: true})
		w.planClass("08:10", "09:00", 1)
		w.submit()
		w.until("08:06")
		w.mock.SetStock(h200, "", true, false)
		w.reclaim(w.mock.Live()[0].ID)
		w.until("08:20")
		w.wantMachines(2, 1)
		if all := w.mock.Instances(); all[0].Type != h200 || all[1].Type != h100 || !all[1].Spot || w.counts().Done != 1 {
			w.t.Errorf("%d jobs done on %+v", w.counts().Done, all)
		}
	})
}

func TestMachinesThatNeverJoinAreDeletedAndRentingPauses(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.neverJoins = func() bool { return true }
		w.turnOn(operations.RentingSettings{MaxMachines: 1})
		w.submit()
		w.until("08:25")
		w.wantProblem("rental", "didn't join the workshop within 20 minutes")
		w.until("10:00")
		w.wantMachines(3, 0)
		w.wantNothingLeft()
		w.wantProblem("renting paused", "3 rented machines in a row")

		w.neverJoins = nil
		w.order(status.Order{Verb: "renting/rent"})
		w.until("10:10")
		if all := w.problems(); slices.ContainsFunc(all, func(p status.Problem) bool { return p.Cause == "renting paused" }) {
			w.t.Errorf("renting is still paused: %+v", all)
		}
	})
}

func TestSilentMachineIsDeleted(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("08:10")
		w.gpus[0].off = true
		w.until("08:19")
		w.wantMachines(1, 1)
		w.until("08:23")
		w.wantNothingLeft()
	})
}

func TestOnlyAdoptedMachinesAreDeleted(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		id := w.mock.AddForeign("verda-1", h100, time.Hour)
		w.mock.AddForeign("verda-10", h100, time.Hour)
		w.mock.AddForeign("server", h100, time.Hour)
		w.commit(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "s", Name: "comfyume-server", Roles: []cluster.Role{cluster.Queue}, Level: state.Level}, Incarnation: "a"}})
		w.connect("comfyume-verda-1", 0).id = id
		w.turnOn(operations.RentingSettings{})
		for _, o := range []status.Order{{Verb: "renting/release", Name: "verda-1"}, {Verb: "renting/adopt", Name: "verda"}, {Verb: "renting/adopt", Name: "server"}} {
			if words, err := w.try(o); err == nil {
				w.t.Errorf("%s %s was accepted: %s", o.Verb, o.Name, words)
			}
		}
		w.order(status.Order{Verb: "renting/adopt", Name: "verda-1", Until: at("08:20").UnixMilli()})
		w.mock.Adopt(id)
		w.until("08:19")
		w.wantMachines(1, 1)
		w.until("08:25")
		w.wantMachines(1, 0)
		w.wantNothingLeft()
	})
}

func TestFailingDeletionIsReportedAndRetried(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("08:06")
		w.mock.SetFaults(verdamock.Faults{ActionFails: 1})
		w.order(status.Order{Verb: "renting/off"})
		w.until("08:12")
		w.wantProblem("still on", "couldn't be deleted")
		w.mock.SetFaults(verdamock.Faults{})
		w.until("08:15")
		w.wantNothingLeft()
	})
}

func TestSettingsAreChecked(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		good := operations.RentingSettings{MaxMachines: 1, Types: []string{h100}}
		with := func(change func(*operations.RentingSettings)) status.Order {
			s := good
			change(&s)
			return status.Order{Verb: "renting/on", Renting: &s, Amount: "9 EUR"}
		}
		refuse := func(o status.Order, want string) {
			w.t.Helper()
			if _, err := w.try(o); err == nil || !strings.Contains(err.Error(), want) {
				w.t.Errorf("%s: got %v, want %q", o.Verb, err, want)
			}
		}
		refuse(status.Order{Verb: "renting/rent", Name: h100}, "Renting is off")
		refuse(status.Order{Verb: "renting/on", Renting: &good}, "requires a budget in EUR")
		refuse(status.Order{Verb: "renting/on", Renting: &good, Amount: "9 AUD"}, "requires a budget in EUR")
		if b := w.plan().Costs.Budget; b.IsSet() {
			w.t.Errorf("a refused order set the budget to %+v", b)
		}
		refuse(with(func(s *operations.RentingSettings) { s.MaxMachines = 0 }), "maximum")
		refuse(with(func(s *operations.RentingSettings) { s.Types = []string{"H100"} }), "isn't a GPU type")
		refuse(with(func(s *operations.RentingSettings) { s.Volume = "nothing" }), "0 shared volumes")
		refuse(with(func(s *operations.RentingSettings) { s.Location = "Mars" }), "locations")
		w.turnOn(good)
		refuse(status.Order{Verb: "cost/budget"}, "turn renting off first")
		w.order(status.Order{Verb: "renting/rent"})
		refuse(status.Order{Verb: "renting/rent"}, "limit of 1 rented machine")
	})
}

func TestDryRunChangesNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodGet && !strings.HasSuffix(r.URL.Path, "/token") {
				w.t.Errorf("sent %s %s", r.Method, r.URL)
			}
			return w.mock.RoundTrip(r)
		})
		before := w.index
		var routes []string
		for line := range strings.Lines(w.order(status.Order{Verb: "renting/rent", Name: h100, DryRun: true})) {
			routes = append(routes, strings.Join(strings.Fields(line)[:2], " "))
		}
		if got, want := strings.Join(routes, ", "), "POST /scripts, POST /instances, PUT /instances, DELETE /scripts/dry-run"; got != want || w.index != before {
			w.t.Errorf("got %s and %d commits, want %s and none", got, w.index-before, want)
		}
	})
}

func TestOvernightRendersRentTheirOwnMachine(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:10", "08:30", 2)
		w.askOvernight()
		w.planNight(at("09:00"), at("15:00"))
		w.until("08:40")
		w.wantMachines(2, 0)
		w.until("09:05")
		w.wantMachines(3, 1)
		w.until("09:20")
		w.wantMachines(3, 0)
		if w.counts().Done != 1 {
			w.t.Error("the overnight render did not run")
		}
	})
}

func TestJobsThatCannotRunRentNoMoreMachines(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.submit("MissingNode")
		w.until("08:03")
		w.gpus[0].classes = map[string]bool{"SaveImage": true}
		w.until("08:14")
		w.wantMachines(1, 0)
		w.until("09:00")
		w.wantMachines(1, 0)

		// The missing node may have been added with new software.
		software := w.tables.Operations().Software.Clone()
		software.Version = "v0.30.0"
		w.commit(&operations.SetSoftware{Software: software})
		w.until("09:20")
		if c := w.counts(); c.Done != 1 {
			w.t.Errorf("after a software change: %+v", c)
		}
	})
}

func TestJobIsNotGivenUpBecauseALeavingMachineIgnoresIt(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.joinTime = 10 * time.Minute
		w.turnOn(operations.RentingSettings{})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("08:15")
		w.mock.SetFaults(verdamock.Faults{ActionFails: 1})
		w.order(status.Order{Verb: "renting/release", Name: w.gpus[0].name})
		w.tick(step)
		w.submit()
		w.until("08:35")
		if w.counts().Done != 1 {
			w.t.Errorf("the job did not run: %+v", w.plan().Renting.Machines)
		}
	})
}

func TestPausedQueueStartsNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		for range 5 {
			w.submit()
		}
		if n := w.leader.controller.Wake(); n != 5 {
			w.t.Errorf("five jobs wake %d machines", n)
		}
		w.commit(&state.SetClass{Mode: "hands-off"})
		if n := w.leader.controller.Wake(); n != 0 {
			w.t.Errorf("jobs that the class mode holds back wake %d machines", n)
		}
		w.commit(&state.SetClass{Mode: "free"}, &state.SetPause{Scope: state.PauseAll})
		if n := w.leader.controller.Wake(); n != 0 {
			w.t.Errorf("a paused queue wakes %d machines", n)
		}
		w.askOvernight()
		w.planNight(at("08:00"), at("09:00"))
		w.turnOn(operations.RentingSettings{})
		w.until("08:10")
		w.wantMachines(0, 0)
	})
}

// The mock stops any replica above the minimum, busy or not, 30 seconds after it becomes surplus.
func TestReplicasFinishTheirJobsAndCountTowardsTheBudget(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.jobTime = 25 * time.Minute
		w.mock.AddDeployment(verdamock.Deployment{Name: "class", DownDelay: 30 * time.Second})
		w.turnOn(operations.RentingSettings{Deployment: "class"})
		w.order(status.Order{Verb: "cost/budget", Amount: "2 EUR"})
		w.planClass("08:10", "12:00", 2)
		for range 6 {
			w.submit()
		}
		w.until("08:20")
		if n := len(w.mock.Replicas("class")); n != 2 {
			w.t.Errorf("%d replicas are running, want 2", n)
		}
		w.until("09:00")
		w.wantProblem("budget#100", "has been spent")
		w.wantNothingLeft()
		if c := w.counts(); c.Done < 2 || c.Waiting == 0 || math.Abs(w.costError()) > 0.02 || len(w.machines()) != 0 {
			w.t.Errorf("jobs %+v; costs off by %.3f; %d machines still listed", c, w.costError(), len(w.machines()))
		}
	})
}

func TestReplicasStartedByWakeCountTowardsTheBudgetOnce(t *testing.T) {
	for _, ownPrice := range []int64{0, 9e6} {
		inWorkshop(t, func(w *workshop) {
			w.leader.controller.WakeDeployment = "woken"
			w.order(status.Order{Verb: "cost/budget", Amount: "2 EUR"})
			w.mock.AddDeployment(verdamock.Deployment{Name: "woken", Min: 2})
			for range 120 {
				for _, g := range w.gpus {
					if ownPrice > 0 {
						g.bill = &reports.Bill{Price: jobs.Price{Hour: ownPrice, Currency: "EUR"}}
					}
				}
				w.tick(step)
			}
			w.wantProblem("budget#100", "has been spent")
			if off := w.costError(); math.Abs(off) > 0.02 {
				w.t.Errorf("with a price of %d, costs are off by %.3f", ownPrice, off)
			}
			if n := len(w.mock.Replicas("woken")); n != 2 {
				w.t.Errorf("the deployment was scaled to %d replicas", n)
			}
			if all := w.machines(); len(all) != 2 || all[0].Drain == nil || all[1].Drain == nil {
				w.t.Errorf("both replicas should be drained: %+v", all)
			}
		})
	}
}

// A replica that was metered by its own price must not stay so once Verda's list is read.
func TestReplicaIsNotCountedTwiceAfterAnUpgrade(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddDeployment(verdamock.Deployment{Name: "woken", Min: 1})
		w.until("08:02")
		w.gpus[0].bill = &reports.Bill{Price: jobs.Price{Hour: 3e6, Currency: "EUR"}, Since: time.Now().UnixMilli()}
		w.until("08:03")
		w.leader.controller.WakeDeployment = "woken"
		w.until("10:00")
		if off := w.costError(); math.Abs(off) > 0.02 {
			w.t.Errorf("costs are off by %.3f", off)
		}
		if w.tables.Operations().Ledger.ReplicaPrice().Hour == 0 {
			w.t.Error("jobs on replicas would have no price")
		}
		w.leader.controller.Verda = nil
		w.wantProblem("wake at Verda", "in the middle of a job")
	})
}

func TestReplicasKeepTheirOwnPriceIfVerdasIsNotCounted(t *testing.T) {
	for deployment, budget := range map[string]string{"woken": "2 AUD", "in-another-project": "2 EUR"} {
		inWorkshop(t, func(w *workshop) {
			w.mock.AddDeployment(verdamock.Deployment{Name: "woken"})
			w.leader.controller.WakeDeployment = deployment
			w.order(status.Order{Verb: "cost/budget", Amount: budget})
			g := w.connect("replica", 4e6)
			g.replica, g.bill.Price.Currency = true, budget[2:]
			w.until("08:35")
			w.wantProblem("budget#100", "has been spent")
		})
	}
}

func TestUnusedDeploymentDoesNotHideOtherContainers(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
		w.turnOn(operations.RentingSettings{Deployment: "class"})
		w.order(status.Order{Verb: "renting/off"})
		w.order(status.Order{Verb: "cost/budget", Amount: "2 EUR"})
		w.connect("elsewhere", 4e6).replica = true
		w.until("08:35")
		w.wantProblem("budget#100", "has been spent")
	})
}

func TestDeletedDeploymentDoesNotBlockTheNextOne(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.commit(&operations.SetScaled{Deployment: "deleted"})
		w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
		w.turnOn(operations.RentingSettings{Deployment: "class"})
		w.submit()
		w.until("08:15")
		if c := w.counts(); c.Done != 1 {
			w.t.Errorf("the job did not run: %+v", w.problems())
		}
	})
}

func TestOwnGPUTakesThePlaceOfAReplica(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
		w.connect("studio", 0)
		w.turnOn(operations.RentingSettings{Deployment: "class"})
		w.planClass("09:00", "12:00", 2)
		w.submit()
		w.until("08:10")
		if c, bill := w.counts(), w.mock.Bill().Total(); c.Done != 1 || bill != 0 {
			w.t.Errorf("before class: jobs %+v, billed %.2f", c, bill)
		}
		w.until("09:00")
		if n := len(w.mock.Replicas("class")); n != 1 {
			w.t.Errorf("%d replicas are running beside the studio's GPU, want 1", n)
		}
	})
}

func TestAdoptingIsRefusedWhenTheBudgetWouldDeleteTheMachine(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddForeign("verda-1", h100, 4*time.Hour)
		w.turnOn(operations.RentingSettings{})
		w.order(status.Order{Verb: "cost/budget", Amount: "1 EUR"})
		w.until("08:02")
		if _, err := w.try(status.Order{Verb: "renting/adopt", Name: "verda-1"}); cluster.CodeOf(err) != cluster.Conflict {
			w.t.Errorf("got %v, want a refusal", err)
		}
		w.until("08:10")
		w.wantNothingLeft()
	})
}

func TestIdleMachineWithVerdasPriceIsReported(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddForeign("verda-1", h200, time.Minute)
		w.connect("verda-1", 0)
		w.submit()
		w.until("08:33")
		if all := w.problems(); len(all) != 0 {
			w.t.Errorf("less than 30 minutes after its job: %+v", all)
		}
		w.until("08:36")
		w.wantProblem("idle verda-1", "3.00 EUR per hour")
		w.connect("london", 0)
		w.tick(0)
		w.order(status.Order{Verb: "cost/price", Name: "london", Amount: "1 GBP"})
		w.order(status.Order{Verb: "cost/budget", Amount: "100 GBP"})
		w.wantProblem("", "is billed in EUR, so it isn't counted in the GBP budget")
		if !slices.ContainsFunc(w.problems(), func(p status.Problem) bool { return strings.Contains(p.Cure, "enter its price in GBP") }) {
			w.t.Errorf("no advice asks for a price in the budget's currency: %+v", w.problems())
		}
	})
}

func TestReplicasWithoutAPriceAreReported(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.order(status.Order{Verb: "cost/budget", Amount: "2 EUR"})
		w.connect("priced", 1e6).replica = true
		w.until("08:02")
		if all := w.problems(); len(all) != 0 {
			w.t.Errorf("with a price: %+v", all)
		}
		w.connect("unpriced", 0).replica = true
		w.until("08:04")
		w.wantProblem("unpriced replicas", "aren't counted in the budget")
	})
}

func TestCostsIncludeInstancesOutsideTheWorkshop(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddForeign("joined", h200, 10*time.Hour)
		w.mock.AddForeign("never-joined", h200, 10*time.Hour)
		w.mock.AddSharedVolume("models", "FIN-01", 4000)
		w.mock.SetBalance(20)
		g := w.connect("joined", 1e6)
		check := func(when string) {
			w.t.Helper()
			if off := w.costError(); math.Abs(off) > 0.002 {
				w.t.Errorf("%s: costs are off by %.1f%%: %+v", when, 100*off, w.plan().Costs.Machines)
			}
		}
		w.until("08:05")
		check("at first")
		w.wantProblem("billed never-joined", "3.00 EUR per hour")
		w.wantProblem("balance", "the Verda balance is 19.")

		g.off = true
		w.commit(&state.LeaveNode{ID: "joined"})
		w.until("09:00")
		check("after it left")
		w.wantProblem("billed joined", "isn't part of the workshop")

		g.off, g.joined = false, false
		w.until("09:30")
		check("after it came back")
	})
}

func TestWarningsBeforeClass(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.SetBalance(30)
		w.turnOn(operations.RentingSettings{Types: []string{h200}, Location: "FIN-01"})
		w.tick(step)
		if all := w.problems(); len(all) != 0 {
			w.t.Errorf("without a class: %+v", all)
		}
		w.planClass("09:30", "17:00", 2)
		w.mock.SetStock(h200, "", false, false)
		w.until("08:35")
		w.wantProblem("balance", "from about Sat 11:40 UTC, GPUs will be released or not rented. Add at least 34.00 EUR")
		w.wantProblem("stock", "A class starts soon")
		w.until("09:02")
		w.wantProblem("renting", "is sold out")
	})
}

func TestZeroBudgetSpendsNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connect("paid", 2e6)
		w.turnOn(operations.RentingSettings{})
		w.tick(step)
		w.order(status.Order{Verb: "cost/budget", Amount: "0 EUR"})
		w.tick(step)
		w.planClass("08:10", "12:00", 2)
		w.submit()
		w.until("08:20")
		w.wantMachines(0, 0)
		if _, err := w.try(status.Order{Verb: "renting/rent"}); err == nil || w.counts().Done != 0 || !slices.Equal(w.hooksRun, []string{"08:10 paid"}) {
			w.t.Errorf("renting by hand: %v; jobs: %+v; hooks: %q", err, w.counts(), w.hooksRun)
		}
		w.order(status.Order{Verb: "renting/off"})
		w.order(status.Order{Verb: "cost/budget"})
		w.until("08:30")
		if w.counts().Done != 1 {
			w.t.Error("the job did not run after the budget was removed")
		}
	})
}

func TestBudgetInTheDisplayCurrencyIsConverted(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.order(status.Order{Verb: "cost/rate", Amount: "1.60 aud"})
		w.order(status.Order{Verb: "cost/budget", Amount: "320 AUD"})
		c := w.plan().Costs
		if c.Display != (operations.DisplayRate{From: "EUR", Currency: "AUD", Rate: 1_600_000}) || c.Budget.Amount != 200e6 || c.Budget.Currency != "EUR" {
			w.t.Errorf("rate %+v, budget %+v", c.Display, c.Budget)
		}
	})
}

func TestForecastIncludesTheNight(t *testing.T) {
	remaining := func(w *workshop) float64 {
		c := w.plan().Costs
		return float64(c.Forecast["EUR"]-c.Spent["EUR"]) / 1e6
	}
	inWorkshop(t, func(w *workshop) {
		w.connect("left-on", 700_000)
		w.tick(0)
		w.planClass("+09:00", "+17:00", 1)
		if got, want := remaining(w), 33*0.70; math.Abs(got-want) > 0.01 {
			w.t.Errorf("a machine that stays on: got %.2f EUR, want %.2f", got, want)
		}
	})
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{h200}, Location: "FIN-01"})
		w.planClass("09:00", "17:00", 2)
		w.askOvernight()
		w.planNight(at("20:00"), at("23:00"))
		w.tick(0)
		const night = (15 + 2*1) / 60.0 // hours to set up a machine, and twice the render's minute
		if got, want := remaining(w), (2*(8.5+overrun)+night+overrun)*(3.00+osVolume); math.Abs(got-want) > 0.01 {
			w.t.Errorf("rented machines: got %.2f EUR, want %.2f", got, want)
		}
	})
}

func TestWindDownEndsWithTheClassAlthoughANightIsPlanned(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connect("paid", 2e6)
		w.planClass("08:10", "08:30", 1)
		w.askOvernight()
		w.planNight(at("09:00"), at("15:00"))
		w.until("08:31")
		w.submit()
		w.until("08:40")
		if w.counts().Done != 1 || len(w.hooksRun) != 0 {
			w.t.Errorf("jobs %+v, hooks %q", w.counts(), w.hooksRun)
		}
		w.until("09:10")
		if w.counts().Done != 2 || len(w.hooksRun) != 1 {
			w.t.Errorf("after the night: jobs %+v, hooks %q", w.counts(), w.hooksRun)
		}
	})
}

func TestNightPlannedAfterClassResumesMachines(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connect("paid", 2e6)
		w.planClass("08:10", "08:30", 1)
		w.until("08:32")
		w.askOvernight()
		w.planNight(at("08:33"), at("15:00"))
		w.until("08:45")
		if w.counts().Done != 1 {
			w.t.Error("the overnight render did not run")
		}
	})
}

func TestHooksWorkWithOlderDataFormats(t *testing.T) {
	for _, level := range []uint32{7, 8} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorkshop(t, 1, level)
			w.connect("paid", 2e6)
			w.connect("own", 0)
			w.planClass("08:10", "08:30", 2)
			w.until("08:20")
			if n := w.leader.controller.Wake(); n != 2 {
				t.Errorf("format %d: the class wakes %d machines, want 2", level, n)
			}
			w.until("08:45")
			if !slices.Equal(w.hooksRun, []string{"08:30 paid"}) {
				t.Errorf("format %d: hooks %q", level, w.hooksRun)
			}
		})
	}
}

func TestSomeoneElsesMachineWithAnOrdersNameIsLeftAlone(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.mock.Inject("POST /instances", verdamock.LostRequest)
		w.order(status.Order{Verb: "renting/rent"})
		w.until("08:01")
		ordered := w.tables.Operations().Renting.Machines[0]
		foreign := w.mock.AddForeign(ordered.Name, h100, 0)
		w.until("08:05")
		w.order(status.Order{Verb: "renting/off"})
		w.until("08:30")
		for _, row := range w.tables.Operations().Renting.Machines {
			if row.Instance == foreign {
				w.t.Errorf("the workshop claimed an instance that it didn't order: %+v", row)
			}
		}
		w.wantNothingLeft()
	})
}
