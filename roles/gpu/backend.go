package gpu

import (
	"context"
	"encoding/json"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/validation"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// backend keeps users' files apart at one ComfyUI. A worker chooses it once: workspaceBackend for
// a ComfyUI or sketch that the agent started, attachedBackend for any other.
type backend interface {
	newJob(*attempt) jobFiles
	// listsNeedTurn reports whether ComfyUI's lists may only be read between jobs.
	listsNeedTurn() bool
	// beforeListing prepares ComfyUI for having its lists read.
	beforeListing(context.Context) error
	// describe adds what the backend offers to ComfyUI's description.
	describe(*inventory.Capabilities)
}

// jobFiles brings one attempt's files to ComfyUI and collects its results. The methods are called
// in this order, except that output is also called after history. If the connection changes before
// the job begins, check and stage are repeated.
type jobFiles interface {
	// check refuses a prompt that could reach other users' files.
	check(*comfy.PromptRequest) error
	// stage transfers the inputs, usually while the previous job is still running.
	stage(context.Context) error
	// begin is called with the turn, just before the prompt is posted.
	begin(context.Context) error
	// output stores the files that a node reported, and returns its output with the user's names for
	// them. Before the job has ended, it may fail with transfer.ErrPostponed.
	output(ctx context.Context, node string, output json.RawMessage, jobEnded bool) (json.RawMessage, error)
	// end calls pass once the next job may begin. It does not block.
	end(pass func())
	history(context.Context) (entry comfy.HistoryEntry, ok bool, err error)
	// collect delivers the files that no node reported. The failure names those over the user's limits.
	collect(ctx context.Context, succeeded bool) (*jobs.Failure, error)
	close()
}

// attachedBackend gives each user's files their own names in ComfyUI's shared folders. It has to
// guess which strings of a prompt are file names, so it cannot isolate node packs.
type attachedBackend struct{}

func (attachedBackend) newJob(a *attempt) jobFiles          { return attachedJob{a} }
func (attachedBackend) listsNeedTurn() bool                 { return false }
func (attachedBackend) beforeListing(context.Context) error { return nil }
func (attachedBackend) describe(*inventory.Capabilities)    {}

type attachedJob struct{ a *attempt }

func (j attachedJob) check(req *comfy.PromptRequest) error {
	a := j.a
	if err := a.Read(req.Prompt); err != nil {
		return outcome.Unusable(err)
	}
	// The gateway may have checked too, but it does not know this ComfyUI.
	if refused := validation.Trespasses(req, a.Graph, a.Listed.Info, a.Owns); refused != nil {
		return a.Rejected(refused)
	}
	return nil
}

func (j attachedJob) stage(ctx context.Context) error { return j.a.Adapt(ctx) }
func (attachedJob) begin(context.Context) error       { return nil }
func (attachedJob) end(pass func())                   { pass() }
func (attachedJob) close()                            {}

func (attachedJob) collect(context.Context, bool) (*jobs.Failure, error) { return nil, nil }

func (j attachedJob) output(ctx context.Context, node string, output json.RawMessage, _ bool) (json.RawMessage, error) {
	return j.a.Bring(ctx, &j.a.Draft, node, output)
}

func (j attachedJob) history(ctx context.Context) (comfy.HistoryEntry, bool, error) {
	return j.a.w.client.History(ctx, j.a.ID)
}
