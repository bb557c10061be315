package gpu

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/internal/progress"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
	"github.com/ahelme/comfyume/roles/gpu/transfer"
	"github.com/ahelme/comfyume/roles/gpu/wire"
	"github.com/google/uuid"
)

// attempt is one try at one job. Its methods are called by its own goroutine
// (work) but for keep and what it calls, and where it is said.
type attempt struct {
	w                *Worker
	outcome.Record   // of its run
	names.Draft      // of its prompt; the id is another for each attempt
	transfer.Carrier // of its files
	files            jobFiles
	tell             *wire.Teller
	link             *wire.Link // on which it was prepared
	in               *wire.Inbox
	proxies          proxyTask

	ctx     context.Context         // of work
	giveUp  context.CancelCauseFunc // ends the work from outside
	started chan struct{}           // closed when the queue knows that it runs
	freed   func() <-chan error     // starts reporting, once, that the GPU is free of it; only report reads the answer
	sentOff chan struct{}           // closed when ComfyUI has it, or nothing more is to come
	left    chan struct{}           // closed when nothing more is to come
	holds   atomic.Bool             // it has the turn
	handing sync.Mutex              // held during handOver and whileHolding
	done    atomic.Bool             // ComfyUI has said its last word
	closing atomic.Bool             // its end is being reported
	vram    vramHold
	restart string // why ComfyUI is restarted after this job

	stopped  chan struct{} // closed by stop
	stopOnce sync.Once
	busy     atomic.Bool // this side works: evidence enough to renew
	heard    atomic.Bool // ComfyUI has spoken of the job since the last renewal

	lastEvent atomic.Int64 // when it was sent or last heard of, in Unix nanoseconds
	abandoned atomic.Bool  // RequeueBlocked has returned it to the queue

	sent     bool      // ComfyUI may have it
	spoke    time.Time // when an event of it came last
	accepted time.Time // ComfyUI has said so; zero before
	over     bool      // ComfyUI has it no more
	deaf     bool      // ComfyUI was asked to stop it and did not

	waitedInComfyUI bool        // behind a prompt that someone sent to ComfyUI directly
	staging         atomic.Bool // its inputs are being transferred

	spaceWait    SpaceWait     // guarded by the worker's lock
	pollingSpace chan struct{} // held by the transfer that polls for disk space
	overflowed   atomic.Bool   // it has run out of room on this machine's disk
	lackedSpace  atomic.Bool   // a disk has refused one of its results

	at  string // the one that pages show as running
	bar bar    // its progress

	tracker *progress.Tracker // of the whole job; set by prepare
	timer   progress.Timer

	resultFrames bool // it has sent frames other than previews and progress text

	rejoined bool            // the connection was made anew, and no progress was heard since
	shown    map[string]bool // nodes whose output was published
}

// newAttempt is called by Run.
func (w *Worker) newAttempt(as jobs.Assignment) *attempt {
	id := uuid.NewString()
	a := &attempt{
		w:    w,
		link: w.connection(), sentOff: make(chan struct{}), started: make(chan struct{}), left: make(chan struct{}), stopped: make(chan struct{}),
		Record: outcome.Record{Row: as.Row, Req: &comfy.PromptRequest{}, Told: map[string]events.Message{}},
		shown:  map[string]bool{}, pollingSpace: make(chan struct{}, 1),
	}
	a.Draft = names.NewDraft(id, as.Row.ID.User, as.Row.Inputs, w.rooms, w.reader.last.Load().Listing, w.log)
	a.Deliver = func(ctx context.Context, in jobs.Input, folder, name string) (string, error) {
		return a.BringThere(ctx, a.link.Uploaded, in, folder, name)
	}
	a.Carrier = transfer.Carrier{
		Client: w.client, Blobs: w.cfg.Blobs, Depot: w.cfg.Depot, Lease: as.Lease, Lost: w.cfg.Patience.Lost, Backoff: w.cfg.Patience.Backoff,
		Footage: w.cfg.Footage, AwaitEarlierJobs: a.awaitEarlier,
		SendSeries: a.sendSeries, JobInputs: as.Row.Inputs, ShotID: as.Row.WorkflowID,
		Stopping: a.stopping, Enter: a.enter, Attach: a.attachProxies, Log: w.log.With("user", as.Row.ID.User, "job", as.Row.ID.Prompt),
	}
	a.WaitForSpace(a.awaitSpace(true), a.awaitSpace(false))
	a.files = w.backend.newJob(a)
	a.in = wire.NewInbox(id, a.lastHeard)
	a.tell = wire.NewTeller(jobs.Event{Job: as.Row.ID, ClientID: as.Row.ClientID, Epoch: as.Lease.Epoch}, w.cfg.Publish)
	a.proxies.init()
	a.freed = sync.OnceValue(func() <-chan error {
		answer := make(chan error, 1)
		go func() { answer <- a.free() }()
		return answer
	})
	return a
}

// work does one job to its end, whatever that is.
func (a *attempt) work(ctx context.Context) {
	defer a.LetGo()
	a.proxies.ctx, a.proxies.cancel = context.WithCancel(ctx)
	defer a.proxies.cancel()
	defer a.proxies.running.Wait()
	defer a.ReleaseFootage()
	defer a.files.close()
	w, log := a.w, a.Log.With("attempt", a.ID)
	log.Info("job taken", "epoch", a.Lease.Epoch)
	jobCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.ctx, a.giveUp = jobCtx, cancel
	w.enlist(a)
	for _, b := range a.earlier(func(b *attempt) bool { return b.Row.ID.User == a.Row.ID.User }) {
		a.tell.First = append(a.tell.First, b.left)
		b.proxies.hurry()
	}
	defer a.leave()
	var keeper sync.WaitGroup
	keeper.Go(func() { a.keep(jobCtx, cancel) })
	err := a.explainFullDisk(jobCtx, a.run(jobCtx))
	var refused *outcome.Refusal
	switch {
	case err == nil || !a.holds.Load():
	case errors.As(err, &refused) && a.over: // ComfyUI is well, and does not wait until this is told
		a.handOver()
	default: // nothing more is asked for before it is known how ComfyUI is
		w.upset.Store(true)
		w.recheck()
	}
	err = a.conclude(jobCtx, err)
	if err != nil && context.Cause(jobCtx) != nil && ctx.Err() == nil {
		err = context.Cause(jobCtx) // what ended the work, not what failed of it
	}
	cancel(nil)
	keeper.Wait()
	if err != nil {
		log.Warn("a job attempt ended without a result", "err", err)
		a.proxies.cancel()
		a.letGo(ctx, err)
	}
	if a.restart != "" && w.cfg.Process != nil {
		w.endProcess("restarting ComfyUI: " + a.restart) // what it knew of the job is read by now
	} else {
		a.vacate(ctx)
	}
}

// leave lets others go on.
func (a *attempt) leave() {
	again := false
	a.whileHolding(func() {
		again = !a.w.probed
		a.w.upset.Store(false)
	})
	a.w.deafen(a.in)
	a.sendOff()
	a.handOver()
	close(a.left)
	a.w.delist(a)
	if a.Saves {
		a.w.Relist()
	}
	if again {
		a.w.recheck()
	}
}

// sendOff says that Run may ask for more.
func (a *attempt) sendOff() {
	if !closed(a.sentOff) {
		close(a.sentOff)
	}
}

// closed is for channels that one goroutine closes, its own.
func closed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// lastHeard notes that ComfyUI is done with the job. After one that went well the
// next is sent at once, whatever is still to be brought home. The socket's
// reader calls it.
func (a *attempt) lastHeard(well bool) {
	a.done.Store(true)
	if well {
		a.vram.release(true)
		a.handOver()
		a.freed()
	}
}

// endProcess restarts ComfyUI; what waits for it is not sent to the old one.
func (w *Worker) endProcess(why string) {
	w.connection().Doomed.Store(true)
	w.cfg.Process.Restart(why)
}

// run works until the job is reported; nil means that it is.
func (a *attempt) run(ctx context.Context) error {
	a.busy.Store(true)
	body, err := a.prepare(ctx)
	if errors.Is(err, errNoSecrets) {
		return a.w.insist(ctx, func(ctx context.Context) error { return a.w.cfg.Queue.Hold(ctx, a.Lease, jobs.Because(jobs.WhySignIn)) })
	}
	if err != nil {
		return err
	}
	if a.stopping() {
		return outcome.ErrStopped
	}
	if err := a.queueUp(ctx); err != nil {
		return err
	}
	a.holds.Store(true)
	a.show(Staging)
	if err := a.awaitVRAM(ctx); err != nil {
		return err
	}
	l := a.w.connection()
	if l.Worn && !l.Dead() && !l.Doomed.Load() && a.w.dial(ctx, "", true) == nil {
		l = a.w.connection()
	}
	if l.Dead() || l.Doomed.Load() {
		// Nobody would hear the prompt's events.
		return outcome.GiveUp(false, jobs.WhyUnsent)
	}
	if err := a.checkBeforeSending(ctx); err != nil {
		return err
	}
	if l != a.link { // what was uploaded may be gone
		a.link = l
		if body, err = a.prepare(ctx); err != nil {
			return err
		}
	}
	if err := a.files.begin(ctx); err != nil {
		return err
	}
	if a.Row.APINodes { // Once this is committed, no other attempt can pay for the job again.
		if err := a.commitStart(ctx); err != nil {
			return err
		}
		if a.stopping() {
			return outcome.ErrStopped
		}
	}
	a.w.listen(a.in)
	a.w.loaded.Store(true)
	a.busy.Store(false)
	generation := a.w.run
	a.lastEvent.Store(time.Now().UnixNano())
	if err := a.follow(ctx, body); err != nil {
		return a.explainCrash(err, generation)
	}
	a.busy.Store(true)
	ctx, cancel := outcome.Linger(ctx, a.w.cfg.Patience.Bye)
	defer cancel()
	return a.report(ctx)
}

// conclude reports the ends that need no ComfyUI.
func (a *attempt) conclude(ctx context.Context, err error) error {
	var refused *outcome.Refusal
	switch {
	case errors.Is(err, outcome.ErrStopped):
		return a.finish(ctx, a.Interrupted(), nil)
	case errors.As(err, &refused):
		return a.finish(ctx, a.Failed(refused.Failure), nil)
	}
	return err
}

// letGo ends an attempt without a result: ComfyUI is told to stop, and the job
// is put back unless it is lost.
func (a *attempt) letGo(ctx context.Context, why error) {
	// A ComfyUI that hangs answers nothing for seconds: the job does not wait for it.
	var aside sync.WaitGroup
	defer aside.Wait()
	aside.Go(a.interrupt)
	if errors.Is(why, outcome.ErrLost) {
		return
	}
	give := outcome.GiveUp(true, jobs.WhyTrouble)
	switch {
	case errors.As(why, &give):
	case ctx.Err() != nil:
		give = outcome.GiveUp(false, jobs.WhyNodeStopped)
	case errors.Is(why, outcome.ErrStopped): // It was cancelled, and its history found no room.
		give = outcome.GiveUp(false, jobs.WhyServerDiskFull)
	}
	requeue := func(ctx context.Context) error {
		return a.w.cfg.Queue.Requeue(ctx, a.Lease, give.Strike, give.Reason)
	}
	err := a.w.insist(ctx, requeue)
	if ctx.Err() != nil && err != nil && !errors.Is(err, outcome.ErrLost) {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.w.cfg.Patience.Bye)
		defer cancel()
		err = a.w.insist(last, requeue)
	}
	if err != nil && !errors.Is(err, outcome.ErrLost) {
		a.w.log.Error("could not return a job to the queue", "user", a.Row.ID.User, "job", a.Row.ID.Prompt, "err", err)
	}
}

// stop notes that the user has cancelled.
func (a *attempt) stop() { a.stopOnce.Do(func() { close(a.stopped) }) }

func (a *attempt) stopping() bool {
	select {
	case <-a.stopped:
		return true
	default:
		return false
	}
}

// insist repeats a report to the queue until it is taken or refused, or ctx ends.
func (w *Worker) insist(ctx context.Context, report func(context.Context) error) error {
	return outcome.Insist(ctx, w.backoff(), report)
}

// backoff is a growing pause between tries.
func (w *Worker) backoff() *outcome.Pause { return outcome.NewPause(w.cfg.Patience.Backoff) }
