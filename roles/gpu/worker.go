// Package gpu drives one ComfyUI: it claims jobs, brings their inputs, runs
// them, and brings every result home before it says that there is one. It
// promises that a job it has claimed is reported, put back or given up on word
// of the queue, whatever ComfyUI or the network does, and that a participant
// sees their own names and ids only. It refuses to choose jobs and to keep files;
// starting and ending ComfyUI is package comfyui's.
//
//	Queue.Claim -> stage.go -> POST /prompt -> follow.go --Publish--> pages
//	                 |                           |    |
//	               blobs                     relay.go --results--> blobs
//	                                                  |
//	     keep.go renews and hears of cancels      finish.go -> Queue.Finish
//	     search.go looks for a job that is silent
//
// Run claims; each job is a goroutine of its own. Who has the turn (turn.go) has
// ComfyUI: the next job is brought meanwhile and sent when ComfyUI is done with
// the one before, whose results may still be on their way home.
//
// What needs no worker is in packages beside: names (what files are called there), transfer
// (files up and down), wire (events), outcome (how a try ends) and survey (what a ComfyUI
// can do); comfyui, sandbox and sensors are the process and its machine.
package gpu

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
	"github.com/ahelme/comfyume/roles/gpu/survey"
	"github.com/ahelme/comfyume/roles/gpu/transfer"
	"github.com/ahelme/comfyume/roles/gpu/wire"
)

// Queue is where work comes from and is reported to. Errors carry cluster
// codes: Stale and NotFound mean that the lease is gone; NoLeader and
// Unavailable that asking again helps. Every report may be repeated.
type Queue interface {
	// Claim waits until there is a job for the worker or ctx ends.
	Claim(ctx context.Context, c jobs.Claim) (jobs.Assignment, error)
	// Started says that ComfyUI has begun, or that a paid job is about to be sent. index is the commit.
	Started(ctx context.Context, l jobs.Lease) (index uint64, err error)
	// Renew says that there is evidence of progress and asks whether to go on.
	Renew(ctx context.Context, l jobs.Lease) (jobs.Verdict, error)
	// GpuDone says that only storing is left.
	GpuDone(ctx context.Context, l jobs.Lease) error
	// Outputs enters stored files and returns the user's names in the same order.
	Outputs(ctx context.Context, l jobs.Lease, out []files.NewOutput) (places []files.Place, index uint64, err error)
	Finish(ctx context.Context, f jobs.Finish) error
	Requeue(ctx context.Context, l jobs.Lease, strike bool, reason jobs.Reason) error
	// OutOfMemory gives a job back that was too large for the GPU. False: no other
	// GPU has more, the job is still this worker's and shall fail.
	OutOfMemory(ctx context.Context, l jobs.Lease, m jobs.Memory) (elsewhere bool, err error)
	Hold(ctx context.Context, l jobs.Lease, reason jobs.Reason) error
}

// Process is the ComfyUI behind a worker, where this machine started it.
type Process interface {
	// Generation numbers the run that is on, 0 when it does not run.
	Generation() int
	// Restart ends it, politely at first, and starts it again. It does not wait.
	Restart(why string)
}

// Config says which ComfyUI a Worker drives and for whom.
type Config struct {
	ID   cluster.WorkerID // required
	Node cluster.NodeID
	// URL is ComfyUI's root, "http://127.0.0.1:8188". Required.
	URL   string
	Queue Queue      // required
	Blobs blob.Store // of this machine; required
	// Depot brings bytes between Blobs and the machines that keep them. Nil means
	// that Blobs is such a machine's.
	Depot   transfer.Depot
	Proxies transfer.MakeProxies // nil: results get none
	Footage transfer.Footage     // the zero value uploads large inputs and leaves them there
	// AwaitsSecondCopy reports whether Depot has stored a result and is waiting for a second server. Nil = never.
	AwaitsSecondCopy func() bool
	// DiskFull reports whether this machine has no room for another job. Nil = unknown.
	DiskFull func() bool
	// ComfyUIDiskLow reports whether ComfyUI's disk has little free space. Nil = it cannot be measured.
	ComfyUIDiskLow func() bool
	// ExpectsSpace reports whether a result should keep waiting for room on this machine's disk. Nil = always.
	ExpectsSpace func() bool
	// LateProxies reports whether the queue accepts proxies after their job has ended. Nil = never.
	LateProxies func() bool
	// Deliver offers and records the files of a job's workspace, like peer.Work.Deliver. With nil,
	// Queue.Outputs records them one by one.
	Deliver func(ctx context.Context, l jobs.Lease, batch []files.Series) (answers []files.Delivery, index uint64, err error)
	// Secrets asks the gateway that took a submit in for the user's tokens; false
	// when they are gone. Nil means that they always are.
	Secrets func(ctx context.Context, l jobs.Lease) (map[string]string, bool, error)
	// Publish hands an event on to the user's pages. It must not block for long.
	// Nil drops them.
	Publish func(jobs.Event)
	// Flush waits until the pages' gateways have what was published. It gives up
	// after a while on one that does not answer. Nil means that they have.
	Flush func(ctx context.Context)
	// FlushAll is Flush that includes distant gateways. It is for jobs that sent
	// frames which history cannot restore. Nil means Flush.
	FlushAll func(ctx context.Context)
	// Register enters the worker or its new capabilities. Nil means that nobody
	// wants to know.
	Register func(ctx context.Context, w models.Worker) error
	// Await waits until the verdict on a lease is another than Go. It makes
	// cancels quick; nil means that they are heard of with the next renewal.
	Await func(ctx context.Context, l jobs.Lease) (jobs.Verdict, error)
	// Process is the ComfyUI at URL if it can be restarted from here; nil when it
	// was started by others.
	Process Process
	// Workspaces gives each job a private folder at that ComfyUI. With nil, all jobs share its
	// folders and their files are renamed instead.
	Workspaces *workspace.Host
	// Dial connects to ComfyUI. Nil is the standard one.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Working reports signs of work that ComfyUI itself does not tell: its
	// processor time, the GPU's load. Nil = never.
	Working func() bool
	// KilledForMemory reports whether a generation of Process was killed for using too much memory. Nil = never.
	KilledForMemory func(generation int) bool
	// DynamicVRAMFailed is told of each attempt that ends with an error of ComfyUI's dynamic VRAM. It may be nil.
	DynamicVRAMFailed func(message string)
	// ModelDenied reports whether ComfyUI's user may not read a model, named as in jobs. Nil = unknown.
	ModelDenied func(model string) bool
	// Key makes the names of the folders in which people's files lie at ComfyUI.
	// With another one, what they have saved there is theirs no more. Nil makes one.
	Key []byte
	// TimesArchived returns how many archived courses had a participant with this username. Nil = none.
	TimesArchived func(cluster.User) int
	// Version is what ComfyUI must be of; "" takes any.
	Version string
	// Share is how many workers share the GPU's memory; 0 means one.
	Share int
	// AdmitToGPU waits until a job fits beside those of the other workers. Nil: it always does.
	AdmitToGPU func(context.Context, *jobs.Job) (VRAMUse, error)
	// OthersHoldMemory reports whether another of the workshop's ComfyUIs may hold memory on this GPU. Nil = never.
	OthersHoldMemory func() bool
	// Logger hears of jobs and troubles, never of prompts. Nil discards.
	Logger *slog.Logger
	// RenewEvery is how often a lease is renewed; 0 means 1 s: a cancel is heard
	// of then at the latest.
	RenewEvery time.Duration
	// Patience says how long to wait for what; its zero value is for production.
	Patience Patience
}

// Patience is how long a worker waits before it draws a conclusion. A zero
// field has the standard value.
type Patience struct {
	Lost    time.Duration // ComfyUI silent on all ways while it has a job: 20 s
	Start   time.Duration // a prompt was accepted, not begun, and is not queued, or queued behind nothing: 2 min
	Stop    time.Duration // an interrupted job ends: 5 s; a minute more while ComfyUI is seen working
	Stuck   time.Duration // a running job shows no progress: 10 min; four times as long while ComfyUI is seen working
	Silence time.Duration // no event of a job before ComfyUI is asked, at first: 1 s
	Refresh time.Duration // between two looks at what ComfyUI can do: 5 min
	Bye     time.Duration // for giving a job back when this node is stopped: 5 s
	Backoff time.Duration // the first pause before another try: 0.2 s

	DiskFull time.Duration // without new jobs after one has run out of disk space here: 30 s
	OwnSpace time.Duration // for room on this machine's disk while none is expected: 2 min
}

// Worker drives one ComfyUI.
type Worker struct {
	cfg     Config
	log     *slog.Logger
	client  *client.Client
	backend backend

	rooms names.Rooms
	turn  chan struct{} // room for one: whoever has put it in has ComfyUI
	upset atomic.Bool   // what has the turn came to nothing, and is being ended

	converting atomic.Int32 // how many jobs' proxies are being made
	loaded     atomic.Bool  // see HoldsMemory

	// Used by whoever has the turn.
	probed bool        // what is known is of the ComfyUI at the other end
	wasCut bool        // the connection was lost since the last probe, so ComfyUI may have been restarted
	run    int         // generation of the process at the other end, 0 = not ours
	inbox  *wire.Inbox // of the job that has the turn, on this connection and on the next
	vram   memoryWatch

	reader reader

	mu       sync.Mutex
	link     *wire.Link // changed by whoever has the turn
	status   Status
	attempts []*attempt              // what is held, oldest first
	shown    *attempt                // whose doings the status tells
	reclaim  context.CancelCauseFunc // withdraws the claim that waits, nil without one
	missed   []time.Time             // when it was found that events of a job had not come

	recheckPending atomic.Bool // recheck found no claim to withdraw, so the next one must not start

	aside     cordon
	overflows overflows
}

// New checks the configuration; it makes no call.
func New(cfg Config) (*Worker, error) {
	if cfg.ID == "" || cfg.Queue == nil || cfg.Blobs == nil {
		return nil, errors.New("could not start a GPU worker: an ID, a queue and a blob store are required")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Secrets == nil {
		cfg.Secrets = func(context.Context, jobs.Lease) (map[string]string, bool, error) { return nil, false, nil }
	}
	if cfg.Depot == nil {
		cfg.Depot = transfer.Here{Blobs: cfg.Blobs}
	}
	if cfg.Flush == nil {
		cfg.Flush = func(context.Context) {}
	}
	if cfg.FlushAll == nil {
		cfg.FlushAll = cfg.Flush
	}
	if cfg.Publish == nil {
		cfg.Publish = func(jobs.Event) {}
	}
	if cfg.Register == nil {
		cfg.Register = func(context.Context, models.Worker) error { return nil }
	}
	if cfg.RenewEvery == 0 {
		cfg.RenewEvery = time.Second
	}
	cfg.Patience.fill()
	log := cfg.Logger.With("component", "gpu", "worker", string(cfg.ID))
	connection := client.Config{BaseURL: cfg.URL, Dial: cfg.Dial, Logger: log}
	if cfg.Process != nil { // Its exit closes the socket, so silence is left to the limit on progress.
		connection.SocketIdle = max(5*time.Minute, 2*cfg.Patience.longestSilence())
	}
	client, err := client.New(connection)
	if err != nil {
		return nil, fmt.Errorf("could not start a GPU worker: %w", err)
	}
	if dir := cfg.Footage.InputDir; dir != "" {
		if err := dir.RemoveStaged(); err != nil {
			log.Warn("could not remove leftover input files from ComfyUI's input folder", "err", err)
		}
	}
	w := &Worker{cfg: cfg, log: log, client: client, rooms: names.NewRooms(cfg.Key, cfg.ID).WithArchives(cfg.TimesArchived), turn: make(chan struct{}, 1)}
	w.backend = attachedBackend{}
	if cfg.Workspaces != nil {
		w.backend = workspaceBackend{w, cfg.Workspaces}
	}
	w.reader.doubt = make(chan struct{}, 1)
	w.reader.last.Store(&ability{})
	w.reader.mirrored = survey.NewMirror()
	w.reader.registry = survey.Registry{
		Worker: models.Worker{ID: cfg.ID, Node: cfg.Node}, Blobs: cfg.Blobs, Enter: cfg.Register, Log: log,
		Keep: func(ctx context.Context, ref cluster.Ref) error { return cfg.Depot.Keep(ctx, jobs.Lease{}, ref) },
	}
	w.status = Status{Phase: Waiting, Since: time.Now()}
	return w, nil
}

func (p *Patience) fill() {
	for _, f := range []struct {
		value    *time.Duration
		standard time.Duration
	}{
		{&p.Lost, 20 * time.Second},
		{&p.Start, 2 * time.Minute},
		{&p.Stop, 5 * time.Second},
		{&p.Stuck, 10 * time.Minute},
		{&p.Silence, time.Second},
		{&p.Refresh, 5 * time.Minute},
		{&p.Bye, 5 * time.Second},
		{&p.DiskFull, 30 * time.Second},
		{&p.OwnSpace, 2 * time.Minute},
		{&p.Backoff, 200 * time.Millisecond},
	} {
		if *f.value == 0 {
			*f.value = f.standard
		}
	}
}

// longestSilence is how long a job may show no progress while ComfyUI is seen working.
func (p *Patience) longestSilence() time.Duration { return 4 * p.Stuck }

// Run works until ctx ends, whatever becomes of ComfyUI. What is held then is
// given back.
func (w *Worker) Run(ctx context.Context) error {
	defer w.hangUp()
	var working sync.WaitGroup
	defer working.Wait()
	working.Go(func() { w.keepReading(ctx) })
	w.checkDisk(ctx)
	working.Go(func() { w.watchDisk(ctx) })
	pause := w.backoff()
	for ctx.Err() == nil {
		if err := w.ready(ctx); err != nil {
			if ctx.Err() == nil {
				w.log.Debug("ComfyUI is not ready", "err", err)
			}
			pause.Wait(ctx)
			continue
		}
		if why, changed := w.aside.reason(); why != "" {
			w.wait(ctx, changed)
			continue
		}
		if !w.AwaitsSpace().Since.IsZero() { // Another result would only have to wait too.
			w.idle(ctx, pause)
			continue
		}
		asked := time.Now()
		a, err := w.claim(ctx)
		if err == nil || time.Since(asked) > outcome.LongestPause {
			pause.Reset() // the queue is there
		}
		switch {
		case ctx.Err() != nil && err != nil, errors.Is(err, errAgain), errors.Is(err, errCordoned):
		case err == nil && a.Row.ID.Prompt != "":
			job := w.newAttempt(a)
			working.Go(func() { job.work(ctx) })
			<-job.sentOff // one job is brought at a time
		case err != nil && w.Busy(): // it matters only when the GPU is free
			w.log.Debug("could not claim the next job in advance", "err", err)
			w.idle(ctx, pause)
		case err != nil:
			w.log.Debug("could not claim a job", "err", err)
			w.trouble(err)
			pause.Wait(ctx)
		}
	}
	return nil
}

// errAgain ends a claim that shall be made anew: the connection is gone, or
// ComfyUI can do something else by now.
var errAgain = errors.New("ComfyUI must be checked again before it can accept a job")

// ready connects and probes as far as it is needed, when no job has ComfyUI. A
// job that has it and lost the connection, or came to nothing, is waited for.
func (w *Worker) ready(ctx context.Context) error {
	if !w.take() {
		if !w.connection().Dead() && !w.upset.Load() {
			return nil
		}
		select {
		case w.turn <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	defer w.pass()
	if l := w.connection(); l.Doomed.Load() && !l.Dead() {
		return errAgain // Any job would only be returned to the queue.
	}
	if l := w.connection(); l.Dead() || l.Worn {
		if l.Dead() {
			w.wasCut = true
			w.note(func(s *Status) { s.Phase, s.Job = Waiting, nil })
		}
		if err := w.dial(ctx, "", !l.Dead()); err != nil {
			w.trouble(err)
			return err
		}
	}
	if !w.probed {
		w.note(func(s *Status) { s.Phase = Probing })
		if err := w.probe(ctx, func() {}); err != nil {
			w.trouble(err)
			return err
		}
		w.probed = true
	}
	if w.wasCut {
		w.wasCut = false
		w.Uncordon(NeedsRestart)
	}
	w.checkMemory(ctx)
	w.note(func(s *Status) {
		s.Job, s.NodeID, s.Value, s.Max = nil, "", 0, 0
		if s.Phase, s.Problem = Idle, ""; w.CordonedFor() != "" {
			s.Phase, s.Problem = Cordoned, w.CordonedFor()
		}
	})
	return nil
}

// claim waits for a job while the connection stands.
func (w *Worker) claim(ctx context.Context) (jobs.Assignment, error) {
	why, changed := w.aside.reason()
	if why != "" {
		return jobs.Assignment{}, errCordoned
	}
	ctx, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	defer w.withdrawable(lost)()
	if w.recheckPending.Swap(false) {
		return jobs.Assignment{}, errAgain
	}
	stop := make(chan struct{})
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-w.connection().Lost:
			lost(errAgain)
		case <-changed:
			lost(errCordoned)
		case <-stop:
		}
	})
	can := w.reader.last.Load()
	a, err := w.cfg.Queue.Claim(ctx, jobs.Claim{Worker: w.cfg.ID, Node: w.cfg.Node, Classes: can.classes, Models: can.models, Memory: w.memory(), Holds: w.holds(), CancelsTasks: w.CancelsTasks()})
	close(stop)
	watch.Wait()
	if err == nil {
		return a, nil
	}
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, errCordoned):
		return jobs.Assignment{}, errCordoned
	case errors.Is(cause, errAgain):
		return jobs.Assignment{}, errAgain
	}
	return jobs.Assignment{}, fmt.Errorf("claim: %w", err)
}
