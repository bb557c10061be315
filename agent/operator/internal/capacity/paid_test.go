package capacity_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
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
