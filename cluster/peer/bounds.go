package peer

import (
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/state"
)

// What a machine that only runs jobs sends for its jobs and of itself is made anew
// here, field by field, before anybody uses it: numbers within bounds, texts as its
// words. Whose job it is has been checked by then. Nodes that hold the table are
// taken at their word.

// Bounds of what is said of a job.
const (
	maxMemory  = 1 << 50 // bytes, of a GPU
	maxCounted = 1 << 20 // outputs
)

// MaxCaps bounds the description of what a machine's ComfyUI can do, in bytes: all that
// a node that only runs jobs may store without a job.
const MaxCaps = 16 << 20

func within(n, high int64) int64 { return max(0, min(n, high)) }

func (w Who) memory(m jobs.Memory) jobs.Memory {
	return jobs.Memory{Device: w.Device(m.Device), VRAM: within(m.VRAM, maxMemory)}
}

func (w Who) claim(in jobs.Claim) jobs.Claim {
	if in.Node = w.Node; w.Believed(OfOthers) {
		return in
	}
	holds := slices.DeleteFunc(in.Holds, func(l jobs.Lease) bool { return l.Worker != in.Worker })
	return jobs.Claim{Worker: in.Worker, Node: in.Node, Classes: in.Classes, Models: in.Models, Memory: w.memory(in.Memory), Holds: holds, Shared: w.sharedGPU(in.Shared), CancelsTasks: in.CancelsTasks}
}

// sharedGPU drops a description that is too large, or that could hold up another machine's workers.
func (w Who) sharedGPU(g *jobs.SharedGPU) *jobs.SharedGPU {
	if g == nil || g.Capacity <= 0 || g.Capacity > maxMemory || len(g.Workers) > MaxWorkers || len(g.Peaks) > jobs.MaxPeaks {
		return nil
	}
	if slices.ContainsFunc(g.Workers, func(id cluster.WorkerID) bool { return !w.Holds(id) }) {
		return nil
	}
	return g
}

// reason is why something happened to a job, as the node says: one of ours, or from an
// older build a sentence.
func (w Who) reason(why jobs.Reason, said string) jobs.Reason {
	if why == "" {
		why = jobs.Said(said)
	}
	if w.Believed(OfOthers) || why == "" {
		return why
	}
	return jobs.Because(jobs.WhySays, cluster.Plain(w.Name, 64), cluster.Plain(string(why), maxSaid))
}

func (w Who) finish(f finished) jobs.Finish {
	in := f.Finish
	if w.Believed(OfOthers) {
		if in.Failure != nil {
			in.Failure.Message = w.reason(f.Why, string(in.Failure.Message))
		}
		return in
	}
	out := jobs.Finish{Lease: in.Lease, State: in.State, History: in.History, Outputs: within(in.Outputs, maxCounted), Previewable: within(in.Previewable, maxCounted)}
	out.Phases, out.Cached = in.Phases.Bounded(), in.Cached
	if json.Valid(in.Preview) {
		out.Preview = in.Preview
	}
	if why, f := f.Why, in.Failure; f != nil {
		if why == "" && f.Message == "" {
			why = jobs.Because(jobs.WhyUnexplained)
		}
		out.Failure = &jobs.Failure{
			Type: cluster.Plain(f.Type, 100), Message: w.reason(why, string(f.Message)), NodeID: cluster.Plain(f.NodeID, 100), NodeType: cluster.Plain(f.NodeType, 100),
		}
	}
	return out
}

// worker is the row of a worker.
func (w Who) worker(in models.Worker) models.Worker {
	if w.Believed(OfOthers) {
		return in
	}
	return models.Worker{ID: in.ID, Node: w.Node, Version: Version(in.Version), Device: w.Device(in.Device), VRAM: within(in.VRAM, maxMemory), Caps: in.Caps, CapsSize: within(in.CapsSize, MaxCaps)}
}

// row is the row of a node.
func (w Who) row(in state.Node) state.Node {
	if w.Believed(OfOthers) {
		return in
	}
	return state.Node{Member: cluster.Member{ID: w.Node, Name: w.Name, Roles: []cluster.Role{cluster.GPU}, Version: Version(in.Version), Level: min(in.Level, 1<<16)}}
}

// outputs looks at files that a job has made: the bytes must be kept, and as many as
// it says, since they count as the user's.
func (w Who) outputs(out []files.NewOutput, kept func(cluster.Ref) (size int64, known bool)) error {
	if w.Believed(OfOthers) {
		return nil
	}
	for _, o := range out {
		if size, known := kept(o.Ref); known && size != o.Size || !known && within(o.Size, maxUnseen) != o.Size {
			return cluster.Errorf(cluster.Invalid, "no machine has the file %.100q with the reported size (%d bytes)", cluster.Plain(o.Name, 100), o.Size)
		}
		for _, ref := range o.Proxies.Refs() {
			if size, known := kept(ref); !known || size <= 0 || size > files.MaxProxy {
				return cluster.Errorf(cluster.Invalid, "an output's proxy file is missing or has an invalid size")
			}
		}
	}
	return nil
}

// maxUnseen is how large a file may be, in bytes, that no machine has which answers now.
const maxUnseen = 64 << 30
