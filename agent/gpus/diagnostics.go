package gpus

import (
	"context"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// CheckClient is the client ID of check jobs. Anyone can use it, so it proves nothing by itself.
const CheckClient = "rehearsal"

// IsCheckJob reports whether the workshop queued a job itself: a first job, test job, warm-up or
// rehearsal. Only those are addressed to a worker and have their ID in place of a hash.
func IsCheckJob(j *jobs.Job) bool {
	isAddress := func(class string) bool {
		return strings.HasPrefix(class, operations.Address("", "")) || strings.HasPrefix(class, "ComfyUI ")
	}
	return j.ClientID == CheckClient && j.BodyHash == j.ID.Prompt && slices.ContainsFunc(j.Classes, isAddress)
}

// privateOutputQueue marks a ComfyUI's output as private before a participant's job can reach it.
type privateOutputQueue struct {
	gpu.Queue
	process *comfyui.Process
}

func (q privateOutputQueue) Claim(ctx context.Context, c jobs.Claim) (jobs.Assignment, error) {
	a, err := q.Queue.Claim(ctx, c)
	if err == nil && !IsCheckJob(&a.Row) {
		q.process.MarkOutputPrivate()
	}
	return a, err
}

// PublicOutput returns comfyui.Process.PublicOutput for each ComfyUI that was started here. f may be nil.
func (f *Fleet) PublicOutput() (all []status.Printed) {
	if f == nil {
		return nil
	}
	for _, w := range f.everyone() {
		if w.process == nil {
			continue
		}
		printed := status.Printed{Worker: cluster.WorkerID(w.label()) + w.id}
		for _, l := range w.process.PublicOutput() {
			printed.Lines = append(printed.Lines, status.Line{At: l.At.UnixMilli(), Text: l.Text})
		}
		all = append(all, printed)
	}
	return all
}
