package gpu

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// FailedSelfCheck is why a worker takes no jobs when its ComfyUI cannot keep them apart.
const FailedSelfCheck = "failed self-check"

// CancelsTasks reports whether a job's asynchronous nodes are cancelled when it ends, which takes the hook.
func (w *Worker) CancelsTasks() bool { return w.cfg.Workspaces != nil }

// swapWithin bounds the beginning and the end of a job. Python may be busy collecting garbage or
// stopping its compile workers.
const swapWithin = 30 * time.Second

// workspaceBackend runs each job in a folder that holds only its user's files.
type workspaceBackend struct {
	w    *Worker
	host *workspace.Host
}

func (b workspaceBackend) newJob(a *attempt) jobFiles { return &workspaceJob{backend: b, a: a} }

func (workspaceBackend) listsNeedTurn() bool { return true }

func (workspaceBackend) describe(c *inventory.Capabilities) { c.Workspaces = true }

func (b workspaceBackend) beforeListing(ctx context.Context) error {
	err := b.host.Ready(ctx)
	if failed, ok := errors.AsType[*workspace.CheckError](err); ok {
		b.w.Cordon(FailedSelfCheck, fmt.Sprintf("ComfyUI can't isolate participants' jobs on this GPU: %s. Check the ComfyUI log and roll back to the previous ComfyUI version or node packs.", failed.Reason))
		return nil
	}
	if err == nil {
		b.w.Uncordon(FailedSelfCheck)
	}
	b.restartIfStuck(ctx, err)
	return err
}

// restartIfStuck restarts a ComfyUI that is alive but cannot be cleared for the next user, or read its models.
func (b workspaceBackend) restartIfStuck(ctx context.Context, err error) {
	w, link := b.w, b.w.connection()
	stuck := errors.Is(err, workspace.ErrStuck) || errors.Is(err, workspace.ErrRemounted)
	if stuck && !errors.Is(ctx.Err(), context.Canceled) && w.cfg.Process != nil && !link.Dead() && !link.Doomed.Load() && !w.replaced() {
		w.endProcess("restarting ComfyUI: " + err.Error())
	}
}

type workspaceJob struct {
	backend workspaceBackend
	a       *attempt
	job     *workspace.Job // nil before check
	ending  sync.WaitGroup
}

func (j *workspaceJob) check(req *comfy.PromptRequest) (err error) {
	a := j.a
	if err := a.Read(req.Prompt); err != nil {
		return outcome.Unusable(err)
	}
	if err := confinePrefixes(a.Graph, a.Listed.Info); err != nil {
		return outcome.Unusable(err)
	}
	j.close()
	if j.job, err = j.backend.host.NewJob(a.ID, a.Row.ID.User); err != nil {
		return retryable(err)
	}
	a.Workspace = j.job
	if node, value := j.job.OutsidePath(a.Graph); node != nil {
		message := fmt.Sprintf("%.200q is outside this job's folder. Use a path such as input/clip.mp4 or output/shot1.", value)
		return &outcome.Refusal{Failure: jobs.Failure{Type: "not_your_file", Message: jobs.Said(message), NodeID: node.ID, NodeType: node.ClassType}}
	}
	return nil
}

// confinePrefixes moves a core saver's prefix into the output folder if it leads out of it, as
// those of workflows made at home can. ComfyUI would only refuse it after the render.
func confinePrefixes(graph *workflow.Graph, info *workflow.ObjectInfo) error {
	for _, n := range graph.Nodes {
		class, known := info.Class(n.ClassType)
		prefix, _ := n.Text("filename_prefix")
		escapes := path.IsAbs(prefix) || slices.Contains(strings.Split(prefix, "/"), "..")
		if !known || !class.Core() || !escapes {
			continue
		}
		inside := strings.TrimPrefix(path.Clean("/"+prefix), workspace.PortableDir+"/output")
		if err := graph.SetText(n.ID, "filename_prefix", strings.TrimPrefix(inside, "/")); err != nil {
			return err
		}
	}
	return nil
}

func (j *workspaceJob) stage(ctx context.Context) error {
	a := j.a
	held, err := j.uploadHeldImages(ctx)
	if err != nil {
		return err
	}
	inputs := slices.DeleteFunc(slices.Clone(a.Row.Inputs), func(in jobs.Input) bool { return held[in.Value] })
	if err := a.StageInputs(ctx, inputs); err != nil {
		return err
	}
	return retryable(j.job.Plan(a.Graph, a.Listed.Info, a.w.rooms.Saved(a.Row.ID.User)))
}

// uploadHeldImages sends the images that Krita's nodes take from ComfyUI's memory rather than from
// a file, under IDs that other users cannot guess. It returns the IDs that the user gave them.
func (j *workspaceJob) uploadHeldImages(ctx context.Context) (map[string]bool, error) {
	a, held := j.a, map[string]bool{}
	return held, a.Graph.Strings(func(n *workflow.Node, _, value string) (string, error) {
		i := slices.IndexFunc(a.Row.Inputs, func(in jobs.Input) bool { return in.Value == value })
		if n.ClassType != comfy.LoadHeld || i < 0 {
			return value, nil
		}
		held[value] = true
		in := a.Row.Inputs[i]
		return a.BringThere(ctx, nil, in, comfy.Held, string(in.Ref))
	})
}

func (j *workspaceJob) begin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, swapWithin)
	defer cancel()
	err := j.job.Begin(ctx)
	if w := j.a.w; errors.Is(err, workspace.ErrNeedsRestart) && w.cfg.Process != nil {
		w.endProcess(err.Error())
		return outcome.GiveUp(false, jobs.WhyFreshStart)
	}
	j.backend.restartIfStuck(ctx, err)
	if err != nil && (j.a.w.replaced() || j.a.w.connection().Dead()) {
		err = workspace.ErrNotReady
	}
	return retryable(err)
}

// retryable returns a job to the queue without counting against it if ComfyUI is being restarted.
func retryable(err error) error {
	if errors.Is(err, workspace.ErrNotReady) || errors.Is(err, workspace.ErrStuck) {
		return outcome.GiveUp(false, jobs.WhyUnsent)
	}
	return err
}

func (j *workspaceJob) output(ctx context.Context, node string, output json.RawMessage, jobEnded bool) (json.RawMessage, error) {
	if jobEnded {
		return j.a.BringAfterEnd(ctx, &j.a.Draft, node, output)
	}
	return j.a.BringEarly(ctx, &j.a.Draft, node, output)
}

func (j *workspaceJob) end(pass func()) {
	w, job := j.a.w, j.job
	if job == nil {
		pass()
		return
	}
	j.ending.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), swapWithin)
		defer cancel()
		if err := job.End(ctx); err != nil {
			j.a.Log.Debug("could not close the job's workspace; will retry", "err", err)
			w.probed = false // The next probe tries again, and restarts ComfyUI if that fails.
			defer w.recheck()
		}
		pass()
	})
}

func (j *workspaceJob) history(ctx context.Context) (comfy.HistoryEntry, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, swapWithin)
	defer cancel()
	err := j.job.End(ctx)
	if entry := j.job.History(); entry != nil {
		return *entry, true, nil
	}
	return comfy.HistoryEntry{}, false, err
}

func (j *workspaceJob) collect(ctx context.Context, succeeded bool) (*jobs.Failure, error) {
	a := j.a
	if succeeded {
		return a.BringUnreported(ctx, &a.Draft, nil)
	}
	// A node that runs once for each batch of a long video has not finished after any one of them.
	batched := j.job.QueuedPrompts()
	return a.BringUnreported(ctx, &a.Draft, func(node string) bool { return batched || node == "" || node == a.at })
}

func (j *workspaceJob) close() {
	j.ending.Wait()
	if j.job != nil {
		j.job.Close()
		j.job = nil
	}
}
