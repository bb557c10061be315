package gpus

import (
	"context"
	"net"
	"net/url"

	"github.com/ahelme/comfyume/agent/gpus/internal/readahead"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/library"
)

func (f *Fleet) readAhead() *readahead.Reader {
	return readahead.New(readingMachine{f.library, f.node.Work(), f}, f.log)
}

// readingMachine implements readahead.Machine.
type readingMachine struct {
	*library.Library
	peer.Work
	fleet *Fleet
}

func (readingMachine) Memory() (total, available int64) { return comfyui.MachineMemory() }
func (m readingMachine) Stalled() bool                  { return m.fleet.stalled() }

// Renders are the jobs that run on this machine.
func (m readingMachine) Renders() (all []gpu.Render) {
	for _, w := range m.fleet.everyone() {
		if r, ok := w.gpu.Render(); ok && !w.remote {
			all = append(all, r)
		}
	}
	return all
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

func onThisMachine(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}
