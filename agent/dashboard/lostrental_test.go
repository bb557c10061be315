package dashboard

import (
	"testing"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/cluster/operations"
)

func TestAFailedSetupCountsAsALostGPUUntilAnotherWorks(t *testing.T) {
	failed := operations.Rented{Stage: operations.StageDeleted, Reason: health.MountFailed, Joined: 1, Released: 5}
	for ready, want := range map[int64]int64{0: 5, 9: 0} {
		next := operations.Rented{Stage: operations.StageRunning, Joined: 7, Ready: ready}
		if got := lastRentalLost(operations.Renting{Machines: []operations.Rented{failed, next}}); got != want {
			t.Errorf("with a replacement that was ready at %d, got %d, want %d", ready, got, want)
		}
	}
}
