package capacity_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// connectPaidWorker adds a machine whose only worker is reserved for paid services. The test assigns its jobs.
func (w *workshop) connectPaidWorker() {
	w.connect("cpu", 0).classes = map[string]bool{}
	w.tick(step)
	w.commit(&state.SetPaidOnly{Node: "cpu", Worker: "cpu/0"})
}

func TestPaidWorkerIsNotOneOfTheMachinesNeeded(t *testing.T) {
	t.Run("for a job", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			w.connectPaidWorker()
			w.turnOn(operations.RentingSettings{})
			w.submit("KSampler")
			w.until("08:03")
			w.wantMachines(1, 1)
		})
	})
	t.Run("for a class", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			w.connectPaidWorker()
			w.turnOn(operations.RentingSettings{})
			w.planClass("08:30", "12:00", 2)
			w.until("09:00")
			w.wantMachines(2, 2)
		})
	})
}

func TestJobOnAPaidWorkerRentsNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connectPaidWorker()
		w.turnOn(operations.RentingSettings{})
		job := w.newJob("Paid")
		job.APINodes, job.PaidOnly = true, true
		lease := jobs.Lease{Job: job.ID, Worker: "cpu/0", Epoch: 1}
		w.commit(&job, &jobs.Assign{Lease: lease, NoGPU: true}, &jobs.Started{Lease: lease})
		for range 20 * time.Minute / step {
			w.tick(step)
		}
		w.wantMachines(0, 0)
	})
}

func TestRestartingPaidWorkerRentsNothing(t *testing.T) {
	for name, restart := range map[string]func(*workshop){
		"a late report": func(w *workshop) { w.gpus[0].off = true },
		"a new leader":  func(w *workshop) { w.leader.dead, w.reportDelay = true, time.Hour },
		"ComfyUI starts": func(w *workshop) {
			w.leader.controller.Machines = func() []world.Machine {
				all := w.machines()
				if !time.Now().After(at("08:11")) {
					all[0].Workers[0].State = string(comfyui.Booting)
				}
				return all
			}
		},
	} {
		queueDuringRestart := func(w *workshop) {
			w.until("08:10")
			restart(w)
			job := w.newJob("Paid")
			job.APINodes, job.PaidOnly = true, true
			w.commit(&job)
			w.until("08:11")
		}
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.connectPaidWorker()
				w.turnOn(operations.RentingSettings{})
				queueDuringRestart(w)
				w.wantMachines(0, 0)
				w.until("08:14")
				w.wantMachines(1, 1)
			})
		})
		t.Run(name+" with --wake", func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.connectPaidWorker()
				queueDuringRestart(w)
				w.wantWoken(0)
				w.submit("KSampler")
				w.wantWoken(1)
				w.until("08:14")
				w.wantWoken(2)
			})
		})
	}
}

func TestPaidWorkerThatIsLongGoneDelaysNoWake(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connectPaidWorker()
		w.gpus[0].off = true
		w.until("08:10")
		w.submitMany(1, func(j *jobs.Submit) { j.APINodes, j.PaidOnly = true, true })
		w.wantWoken(1)
	})
}

func (w *workshop) wantWoken(want int) {
	w.t.Helper()
	if byController, byClock := w.leader.controller.Wake(), w.leader.clock.Wanted(len(w.runnable())); byController != want || byClock != want {
		w.t.Errorf("the controller wakes %d machines and the clock %d, want %d", byController, byClock, want)
	}
}

func TestReservedMachineIsResumed(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connectPaidWorker()
		if _, err := w.apply(capacity.ByBudget, &state.DrainNode{ID: "cpu"}); err != nil {
			w.t.Fatal(err)
		}
		w.tick(step)
		if n, _ := w.tables.Node("cpu"); n.Drain != nil {
			w.t.Errorf("the machine is still drained: %+v", n.Drain)
		}
	})
}

func TestUnreportedGPUBesideAPaidWorkerRentsNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connect("studio", 0).classes = map[string]bool{"KSampler": true}
		w.tick(step)
		w.commit(&state.SetPaidOnly{Node: "studio", Worker: "studio/1"})
		w.commit(&models.PutWorker{Worker: models.Worker{ID: "studio/0", Node: "studio", Caps: cluster.Ref(strings.Repeat("a", 64))}})
		w.turnOn(operations.RentingSettings{})
		w.leader.dead, w.reportDelay = true, time.Minute
		w.gpus[0].modelsAt = at("08:02") // so that the job is still waiting
		w.submit("KSampler")
		w.until("08:02")
		w.wantMachines(0, 0)
	})
}

func TestPaidJobsThatHoldGPUsCountTowardsTheTarget(t *testing.T) {
	for name, paidOnly := range map[string]bool{"with a local model": false, "without a reserved worker": true} {
		t.Run(name, func(t *testing.T) {
			inClassWithTarget(t, 180, func(w *workshop) {
				w.submitMany(30, func(j *jobs.Submit) { j.APINodes, j.PaidOnly = true, paidOnly })
				w.until("09:03")
				w.wantMachines(3, 3)
			})
		})
	}
}

func TestJobsOnAPaidWorkerKeepNoExtraMachine(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connectPaidWorker()
		w.turnOn(operations.RentingSettings{Types: []string{h100}, TargetWait: 180})
		w.planClass("09:00", "11:00", 1)
		w.until("08:45")
		w.submit("KSampler")
		w.until("09:00")
		w.submitMany(5, func(j *jobs.Submit) { j.Classes = []string{"KSampler"} })
		w.until("09:03")
		w.wantMachines(2, 2)
		// The reserved worker is always busy. The GPUs take turns with short jobs, so neither is idle for long.
		for round := 0; time.Now().Before(at("09:40")); round++ {
			leases := []jobs.Lease{{Worker: "cpu/0", Epoch: 1}}
			if g := w.gpus[1+round/4%2]; round%4 == 0 && time.Now().After(at("09:10")) && !g.busy && !g.off {
				leases = append(leases, jobs.Lease{Worker: cluster.WorkerID(g.name + "/0"), Epoch: 1})
			}
			for i := range leases {
				job := w.newJob("Paid")
				job.APINodes, job.PaidOnly, leases[i].Job = true, true, job.ID
				w.commit(&job, &jobs.Assign{Lease: leases[i], NoGPU: i == 0}, &jobs.Started{Lease: leases[i]})
			}
			w.tick(step)
			for _, lease := range leases {
				w.commit(&jobs.Finish{Lease: lease, State: jobs.Done, History: cluster.Ref(strings.Repeat("a", 64))})
			}
		}
		w.wantMachines(2, 1)
	})
}

func TestClassWithoutGPUTemplatesRentsOnlyForAGPUJob(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		paidClass := true
		w.leader.controller.PaidClass = func() bool { return paidClass }
		w.connectPaidWorker()
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:30", "12:00", 2)
		w.until("09:00")
		w.wantMachines(0, 0)
		if hours := w.plan().RentedHours; hours.Millis != 0 || !strings.Contains(hours.Words, "only call paid services") || w.forecastEuros() != 0 {
			t.Errorf("the plan has %+v, and forecasts %v EUR", hours, w.forecastEuros())
		}
		if problems := w.leader.clock.Concerns(); len(problems) > 0 {
			t.Errorf("the timetable reports %+v", problems)
		}

		w.submit("KSampler")
		w.until("09:03")
		w.wantMachines(1, 1)
		w.until("10:00")
		w.wantMachines(1, 0)

		paidClass = false // A GPU template was added.
		w.until("10:03")
		w.wantMachines(3, 2)
	})
}
