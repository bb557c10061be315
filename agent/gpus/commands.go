package gpus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/sensors"
)

// The verbs by which a core node looks after the ComfyUIs of any node.
const (
	verbCommand peer.Verb = "gpu/care"
	VerbLog     peer.Verb = "gpu/log"
	verbRelease peer.Verb = "gpu/release"
	verbLeave   peer.Verb = "gpu/leave"
)

// command is what shall be done with one worker.
type command struct {
	Worker cluster.WorkerID `cbor:"1,keyasint"`
	Do     status.Verb      `cbor:"2,keyasint"`
	Actor  string           `cbor:"3,keyasint"`
}

// LogAsk asks for the newest lines of a worker's ComfyUI.
type LogAsk struct {
	Worker cluster.WorkerID `cbor:"1,keyasint"`
	Lines  int              `cbor:"2,keyasint"`
}

// leaveAsk tells a node that it shall give its jobs back after a while.
type leaveAsk struct {
	Within int64  `cbor:"1,keyasint"` // milliseconds
	Undo   bool   `cbor:"2,keyasint"`
	Actor  string `cbor:"3,keyasint"`
}

// Command asks the node of a worker to do something with it.
func Command(ctx context.Context, c *peer.Client, at cluster.NodeID, id cluster.WorkerID, do status.Verb, actor string) error {
	return c.Call(ctx, at, verbCommand, command{id, do, actor}, nil)
}

// ReadLog fetches the newest lines that a worker's ComfyUI printed; 0 = all that are kept.
func ReadLog(ctx context.Context, c *peer.Client, at cluster.NodeID, id cluster.WorkerID, lines int) (out status.Printed, err error) {
	err = c.Call(ctx, at, VerbLog, LogAsk{id, lines}, &out)
	return out, err
}

// Drain tells a node to give its jobs back after so many milliseconds, or with undo not to.
func Drain(ctx context.Context, c *peer.Client, at cluster.NodeID, within int64, undo bool, actor string) error {
	return c.Call(ctx, at, verbLeave, leaveAsk{Within: within, Undo: undo, Actor: actor}, nil)
}

// Release has a machine run its idle hook as soon as it has no job.
func Release(ctx context.Context, c *peer.Client, at cluster.NodeID) error {
	return c.Call(ctx, at, verbRelease, struct{}{}, nil)
}

// Serve lets core nodes look after this node's ComfyUIs.
func Serve(s *peer.Server, started func() *Fleet) {
	fleet := func() (*Fleet, error) {
		if f := started(); f != nil {
			return f, nil
		}
		return nil, life.ErrOpening
	}
	peer.Handle(s, verbCommand, peer.CoreOnly, func(ctx context.Context, _ peer.Who, in command) (struct{}, error) {
		f, err := fleet()
		if err == nil {
			err = f.obey(ctx, in)
		}
		return struct{}{}, err
	})
	peer.Handle(s, VerbLog, peer.CoreOnly, func(_ context.Context, _ peer.Who, in LogAsk) (status.Printed, error) {
		f, err := fleet()
		if err != nil {
			return status.Printed{}, err
		}
		return f.printed(in)
	})
	peer.Handle(s, verbRelease, peer.CoreOnly, func(context.Context, peer.Who, struct{}) (struct{}, error) {
		f, err := fleet()
		if err == nil {
			f.dog.released.Store(true)
		}
		return struct{}{}, err
	})
	peer.Handle(s, verbLeave, peer.CoreOnly, func(_ context.Context, _ peer.Who, in leaveAsk) (struct{}, error) {
		f, err := fleet()
		if err == nil {
			f.leaveWithin(in)
		}
		return struct{}{}, err
	})
}

// obey does what a person asks for with a worker.
func (f *Fleet) obey(ctx context.Context, in command) error {
	_, err := f.find(in.Worker)
	f.log.Info("received a GPU command", "worker", in.Worker, "what", in.Do, "actor", in.Actor)
	for _, w := range f.everyone() {
		if w.id == in.Worker && err == nil {
			err = w.obey(ctx, in)
		}
	}
	return err
}

func (w *worker) obey(ctx context.Context, in command) error {
	switch in.Do {
	case status.FreeWorker:
		if w.gpu.Busy() {
			return cluster.Errorf(cluster.Conflict, "GPU %s is running a job; free its memory after the job finishes, or restart ComfyUI on that GPU", w.id)
		}
		if err := w.gpu.Free(ctx); err != nil {
			return cluster.Errorf(cluster.Unavailable, "ComfyUI on GPU %s is not responding: %v", w.id, err)
		}
		return nil
	case status.ReleaseWorker:
		w.gpu.Uncordon(gpu.MemoryTaken)
		w.gpu.Uncordon(gpu.NeedsRestart)
		if why := w.gpu.CordonedFor(); why != "" {
			return cluster.Errorf(cluster.Conflict, "GPU %s is still out of service: %s", w.id, why)
		}
		return nil
	}
	if w.process == nil {
		return cluster.Errorf(cluster.Conflict, "ComfyUI on GPU %s is not managed by the agent; start or stop it on the machine where it runs, or let the agent manage it with --comfyui-dir", w.id)
	}
	by := "by " + in.Actor
	switch in.Do {
	case status.RestartWorker:
		w.gpu.HandBack(jobs.Because(jobs.WhyComfyRestarted, in.Actor))
		w.process.Restart("restarted " + by)
	case status.StopWorker:
		w.gpu.HandBack(jobs.Because(jobs.WhyComfyStopped, in.Actor))
		w.process.Stop("stopped " + by)
	case status.StartWorker:
		w.process.Start()
	default:
		return cluster.Errorf(cluster.Invalid, "unknown GPU action %q", in.Do)
	}
	return nil
}

// maxPrinted bounds the lines that are sent.
const maxPrinted = 2000

// printed is what a worker's ComfyUI printed last.
func (f *Fleet) printed(in LogAsk) (status.Printed, error) {
	if f.keeper != nil && len(f.workers()) == 0 {
		return status.Printed{Worker: in.Worker, Lines: []status.Line{{At: time.Now().UnixMilli(), Text: "[comfyume] ComfyUI has not been started yet: " + cure.SeeSoftware.Say()}}}, nil
	}
	w, err := f.find(in.Worker)
	if err != nil {
		return status.Printed{}, err
	}
	if w.process == nil {
		return status.Printed{}, cluster.Errorf(cluster.Conflict, "ComfyUI on GPU %s is not managed by the agent, so its log is only available on the machine where it runs", w.id)
	}
	out := status.Printed{Worker: w.id, Lines: []status.Line{}}
	if in.Lines <= 0 || in.Lines > maxPrinted {
		in.Lines = maxPrinted
	}
	for _, o := range f.everyone() {
		if o.id != w.id {
			continue
		}
		for _, l := range o.process.Tail(in.Lines) {
			out.Lines = append(out.Lines, status.Line{At: l.At.UnixMilli(), Text: o.label() + l.Text})
		}
	}
	if f.keeper != nil {
		out.Lines = append(out.Lines, f.keeper.FailedStarts()...)
	}
	slices.SortStableFunc(out.Lines, func(a, b status.Line) int { return cmp.Compare(a.At, b.At) })
	out.Lines = out.Lines[max(0, len(out.Lines)-in.Lines):]
	return out, nil
}

// leaving is a machine on its way out.
type leaving struct {
	why  string
	at   time.Time // when its jobs are given back, zero = never
	stop func() bool
	// forGood says that nobody can undo it: the provider takes the machine.
	forGood bool
}

// leaveWithin lets this node's workers take nothing new, and give back what
// they still have when the time is up.
func (f *Fleet) leaveWithin(in leaveAsk) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leave != nil && f.leave.stop != nil {
		f.leave.stop()
	}
	if in.Undo {
		f.leave = nil
		for _, w := range f.all {
			w.gpu.Uncordon(gpu.Leaving)
		}
		return
	}
	within := time.Duration(in.Within) * time.Millisecond
	l := &leaving{why: "New jobs on this machine were paused by " + in.Actor + ".", at: time.Now().Add(within)}
	if within > 0 {
		l.why = fmt.Sprintf("New jobs on this machine were paused by %s. Jobs still running at %s will return to the queue.", in.Actor, f.node.TimeZone().Stamp(l.at, time.TimeOnly))
	}
	f.leave = l
	all := f.all
	for _, w := range all {
		w.gpu.Cordon(gpu.Leaving, l.why)
	}
	l.stop = time.AfterFunc(within, func() {
		for _, w := range f.everyone() {
			w.gpu.HandBack(jobs.Because(jobs.WhyDrained, in.Actor))
		}
	}).Stop
}

// reclaimed is a machine that its owner takes back in a moment: whatever runs
// goes back to the queue at once.
func (f *Fleet) reclaimed(notice string) {
	f.mu.Lock()
	if f.leave != nil && f.leave.stop != nil {
		f.leave.stop()
	}
	f.leave = &leaving{why: "The provider is about to reclaim this machine: " + notice + ".", forGood: true}
	all := slices.Concat(f.all, f.beside)
	f.mu.Unlock()
	f.log.Warn("the provider is about to reclaim this machine; returning its jobs to the queue", "notice", notice)
	for _, w := range all {
		w.gpu.Cordon(gpu.Leaving, f.leave.why)
		w.gpu.HandBack(jobs.Because(jobs.WhyReclaimed))
	}
}

// absent stands for the workers that this node should have and has not.
func (f *Fleet) absent() status.Worker {
	f.mu.Lock()
	defer f.mu.Unlock()
	state, why := reports.WorkerSetUp, "detecting GPUs"
	if f.trouble != nil {
		state, why = reports.WorkerNone, f.trouble.Error()
	} else if f.users != nil {
		why = ""
	}
	return status.Worker{ID: cluster.WorkerID(f.node.Self.Name + "/0"), State: state, Percent: -1, Load: sensors.Unknown, Heat: sensors.Unknown, Detail: why}
}

// row completes what a page shows of a worker whose ComfyUI was started here.
func (f *Fleet) row(w *worker, row *status.Worker) {
	row.Isolation, row.CancelsTasks = f.isolation(w), w.gpu.CancelsTasks()
	if g, ok := f.gauge(w); ok {
		row.Load, row.Heat = g.Load, g.Heat
		if g.Total > 0 && g.Used >= 0 {
			row.VRAM, row.VRAMFree = g.Total, g.Total-g.Used // of all who use the card, not of PyTorch alone
		}
		if row.Device == "" {
			row.Device = g.Name
		}
	}
	defer func() { // The worker's own status is stale while it is blocked on the volume.
		if w.gpu.CordonedBy(stalledKey) != "" && !w.gpu.Busy() {
			row.State, row.Detail, row.Job, row.Percent, row.Stage = string(gpu.Cordoned), stalledReason, nil, -1, jobs.Stage{}
		}
	}()
	if w.process == nil {
		return
	}
	s := w.process.State()
	row.Ours = true
	row.Starts = s.Starts
	var notes []string
	if c := s.GPUCheck; c.Failed && s.Phase != comfyui.Stopped { // Its retries must not look like a GPU that is about to be ready.
		row.State, row.Since, row.Detail = string(comfyui.Looping), s.Since.UnixMilli(), c.Cause+" "+c.Fix
	} else if s.Phase != comfyui.Ready {
		row.State, row.Since = string(s.Phase), s.Since.UnixMilli()
		row.Detail = s.Problem
	} else {
		notes = append(notes, row.Detail)
	}
	if len(s.Lacks) > 0 {
		notes = append(notes, "custom nodes that failed to load: "+strings.Join(s.Lacks, ", "))
	}
	notes = append(notes, s.Unlisted)
	for _, n := range notes {
		if n != "" && row.Detail != n {
			row.Detail = strings.TrimPrefix(row.Detail+"; "+n, "; ")
		}
	}
}

// Wrong is what a person should look at on this node.
func (f *Fleet) Wrong() (out []reports.Wrong) {
	f.mu.Lock()
	trouble, blind, leave := f.trouble, f.blind, f.leave
	f.mu.Unlock()
	if errors.Is(trouble, errKeyExposed) {
		out = append(out, reports.Wrong{Kind: reports.WrongKeyExposed, Text: trouble.Error()})
	} else if trouble != nil && len(f.workers()) == 0 {
		out = append(out, reports.Wrong{Kind: reports.WrongNoGPU, Text: trouble.Error()})
	}
	if blind != "" {
		out = append(out, reports.Wrong{Kind: reports.WrongBlind, Text: blind})
	}
	if leave != nil {
		out = append(out, reports.Wrong{Kind: reports.WrongLeaves, Text: leave.why})
	}
	out = append(out, gpuCheckProblems(f.gpuChecks())...)
	out = append(out, f.stallProblems()...)
	out = append(out, f.localModelsProblems()...)
	out = append(out, f.secondCopyProblems()...)
	out = append(out, f.diskProblems()...)
	out = append(out, f.dynamicVRAMProblems()...)
	out = append(out, f.exposed()...)
	out = append(out, f.dog.idleFor(f.meter)...)
	for _, w := range f.everyone() {
		if w.process != nil {
			if s := w.process.State(); s.LoopProblem != "" && (!s.GPUCheck.Failed || w.extra != nil) {
				out = append(out, reports.Wrong{Kind: reports.WrongLoops, Worker: w.id, Text: w.label() + s.LoopProblem, Since: s.Since.UnixMilli()})
			} else if s.Unlisted != "" {
				out = append(out, reports.Wrong{Kind: reports.WrongUnlisted, Worker: w.id, Text: s.Unlisted})
			}
			if fault := w.process.Workspaces().CacheFault(); fault != "" {
				out = append(out, reports.Wrong{Kind: reports.WrongCacheFault, Worker: w.id, Text: w.label() + fault})
			}
			if w.process.Workspaces().FramesUnlimited() {
				out = append(out, reports.Wrong{Kind: reports.WrongFramesUnlimited, Worker: w.id})
			}
			if n := w.process.MemoryKills(time.Now().Add(-10 * time.Minute)); n > 0 {
				out = append(out, reports.Wrong{Kind: reports.WrongOutOfRAM, Worker: w.id, Times: n})
			}
		}
		if n := w.gpu.Missed(); n > 1 {
			out = append(out, reports.Wrong{Kind: reports.WrongDeaf, Worker: w.id, Times: n})
		}
		if why := w.gpu.CordonedFor(); why != "" && why != switching && why != applyingSetting && why != releasing && why != stalledReason && why != w.gpu.CordonedBy(gpu.DiskFull) && leave == nil {
			out = append(out, reports.Wrong{Kind: reports.WrongAside, Worker: w.id, Text: why})
		}
	}
	return out
}
