package gpus

import (
	"net"
	"net/url"

	"github.com/ahelme/comfyume/agent/gpus/internal/readahead"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func (f *Fleet) readAhead() *readahead.Reader {
	return readahead.New(readahead.Config{
		Renders: f.renders, Next: f.node.Work().NextModels, Locate: f.library.Locate,
		Memory: comfyui.MachineMemory, Stalled: f.stalled, Logger: f.log,
	})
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
