package transfer_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gpu/transfer"
)

// blockedDepot counts requests and answers them once proceed is closed.
type blockedDepot struct {
	transfer.Depot
	requests atomic.Int64
	proceed  chan struct{}
}

func (d *blockedDepot) Kept(context.Context, jobs.Lease, cluster.Ref) (int64, bool) {
	d.requests.Add(1)
	<-d.proceed
	return 1, true
}

func TestWorkersShareTheMachinesUploadSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const workers, results = 8, 100
		server, slots := &blockedDepot{proceed: make(chan struct{})}, make(chan struct{}, transfer.MachineUploads)
		var group sync.WaitGroup
		for range workers {
			c := &transfer.Carrier{Depot: transfer.LimitedDepot{Depot: server, Slots: slots}, Placed: map[comfy.FileItem]transfer.Place{}}
			for i := range results {
				c.Placed[comfy.FileItem{Filename: fmt.Sprint(i)}] = transfer.Place{Ref: cluster.Ref(fmt.Sprint(i))}
			}
			group.Go(func() {
				if err := c.CheckPlaced(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if open := server.requests.Load(); open != transfer.MachineUploads {
			t.Errorf("%d requests are open, want %d", open, transfer.MachineUploads)
		}
		close(server.proceed)
		group.Wait()
		if all := server.requests.Load(); all != workers*results {
			t.Errorf("%d results were checked, want %d", all, workers*results)
		}
	})
}
