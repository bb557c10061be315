package gpus

import (
	"context"
	"net"
	"net/url"

	"github.com/ahelme/comfyume/agent/gpus/internal/readahead"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func (f *Fleet) readAhead() *readahead.Reader {
	return readahead.New(readahead.Config{
		Renders: f.renders, Next: f.node.Work().NextModels, Locate: f.library.Locate, HasRead: f.library.HasRead,
		Memory: comfyui.MachineMemory, Stalled: f.stalled, Logger: f.log,
	})
}

// report completes the keeper's report, and passes the leader's list of models on to the reader.
func (f *Fleet) report(ctx context.Context, leader Leader, r operations.Report) (operations.Orders, error) {
	r.GPUChecks = f.gpuChecks()
	if f.reader == nil {
		return leader.Report(ctx, r)
	}
	r.WantsPreload, r.VolumeSpeed = f.reader.WantsPreload(), f.reader.VolumeSpeed()
	orders, err := leader.Report(ctx, r)
	if err == nil {
		f.reader.Preload(orders.Preload)
	}
	return orders, err
}

// renders are the jobs that run on this machine.
func (f *Fleet) renders() (all []gpu.Render) {
	for _, w := range f.everyone() {
		if r, ok := w.gpu.Render(); ok && !w.remote {
			all = append(all, r)
		}
	}
	return all
}

func onThisMachine(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}
