package world

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// smallDisk allows for ComfyUI, its download cache and some results.
const smallDisk = 30e9

// Host describes what a provider gave a machine, which is only known once it runs.
type Host struct {
	Relayed, NoLandlock, NoRoot bool

	Disk, SharedDisk int64  // bytes; 0 if unknown
	Saving           bool   // it has yet to copy ComfyUI to the shared disk
	KeyExposed       string // why it refuses to start ComfyUI, or ""
}

// DescribeHost combines a machine's status report and software report.
func DescribeHost(r *reports.Report, software operations.Report, relayed bool) Host {
	h := Host{Relayed: relayed, SharedDisk: software.VolumeSize, Saving: software.Saving}
	h.NoLandlock = slices.ContainsFunc(r.Workers, func(w status.Worker) bool {
		return w.Isolation == status.IsolationNoLandlock || w.Isolation == status.IsolationTurnedOff
	})
	if r.Space != nil {
		h.Disk = r.Space.Total
	}
	for _, w := range r.Wrong {
		h.NoRoot = h.NoRoot || w.Kind == reports.WrongOurUser
		if w.Kind == reports.WrongKeyExposed {
			h.KeyExposed = w.Text
		}
	}
	return h
}

// Summary states the sizes of the disks, as far as they are known.
func (h Host) Summary() string {
	switch {
	case h.Disk == 0:
		return ""
	case h.SharedDisk == 0:
		return fmt.Sprintf("Local disk: %s.", humanize.Bytes(uint64(h.Disk)))
	}
	return fmt.Sprintf("Local disk: %s. Model storage: %s.", humanize.Bytes(uint64(h.Disk)), humanize.Bytes(uint64(h.SharedDisk)))
}

// Warnings says where privacy or speed is weaker than usual.
func (h Host) Warnings() (out []string) {
	if h.Relayed {
		out = append(out, "Traffic goes through a relay, so videos transfer slowly.")
	}
	if h.NoLandlock {
		out = append(out, "The Landlock sandbox is unavailable, so a workflow could read other participants' files.")
	}
	if h.NoRoot {
		out = append(out, "The agent isn't running as root, so a workflow could tamper with it.")
	}
	if h.Disk > 0 && h.Disk < smallDisk {
		out = append(out, "The local disk is small, and may fill up during class.")
	}
	return out
}
