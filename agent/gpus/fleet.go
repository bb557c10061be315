package gpus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus/internal/readahead"
	"github.com/ahelme/comfyume/agent/gpus/internal/volume"
	"github.com/ahelme/comfyume/agent/gpus/internal/vram"
	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/proxies"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/gpu/sensors"
	"github.com/ahelme/comfyume/roles/gpu/transfer"
	"github.com/ahelme/comfyume/roles/gpu/turns"
	"github.com/ahelme/comfyume/roles/library"
)

// Fleet is this node's ComfyUIs and the workers that drive them: those that are
// there already, by address, and those that it starts itself.
type Fleet struct {
	node    *node.Node
	cfg     *config.Config
	log     *slog.Logger
	meter   *meter
	proxies *proxies.Maker
	footage *transfer.FootageCache
	uploads chan struct{}     // see transfer.LimitedDepot
	library *library.Library  // nil without folders of models
	reader  *readahead.Reader // likewise
	own     []string          // the folder of people's own models, if it is one by itself
	dog     *watchdog
	keeper  *software.Keeper    // nil unless ComfyUI is started here
	memory  *comfyui.MemoryPool // nil if ComfyUI's memory is not limited here

	paidWorkers int // how many to start on a machine for paid services, else 0

	volumes       *volume.Monitor
	awaitingMount atomic.Bool // the default models folder does not exist yet
	switched      atomic.Bool // to another ComfyUI version since the agent started
	stopOnce      sync.Once   // sets stopBegan
	stopBegan     time.Time

	mu      sync.Mutex
	all     []*worker
	beside  []*worker // further ComfyUIs, each with the id of the worker whose GPU it shares
	port    int       // the last that was given out
	trouble error     // why there are no workers yet
	cards   []sensors.GPU
	sensed  time.Time
	blind   string // why the cards cannot be read
	leave   *leaving
	users   *sandbox.Users // as which its ComfyUIs run; nil before any is started

	writable []string // shared folders that workflows can change

	plannedChecks []operations.GPUCheck // see gpuChecks

	dynamicVRAMErrors dynamicvram.Errors
}

// worker is one ComfyUI of this node and its driver.
type worker struct {
	id      cluster.WorkerID
	gpu     *gpu.Worker
	depot   *copies.Depot
	process *comfyui.Process   // nil when others started it
	sketch  *comfyui.InProcess // nil unless it runs in place of ComfyUI
	card    card
	turns   *turns.Worker
	member  *turns.Member
	tenant  *vram.Tenant    // nil unless its card has a vram
	remote  bool            // its ComfyUI is on another machine
	extra   *software.Extra // nil for a worker's plain ComfyUI
	spent   atomic.Int64    // processor time that was seen last, in milliseconds
}

// workersPerCard counts a machine without a GPU as one card.
func (f *Fleet) workersPerCard() int { return cmp.Or(f.paidWorkers, f.cfg.WorkersPerGPU) }

// workers are those that there are now.
func (f *Fleet) workers() []*worker {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.all)
}

// everyone is the workers and the ComfyUIs beside them.
func (f *Fleet) everyone() []*worker {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Concat(f.all, f.beside)
}

// find looks for a worker by its id, or the number after the node's name.
func (f *Fleet) find(id cluster.WorkerID) (*worker, error) {
	for _, w := range f.workers() {
		if w.id == id {
			return w, nil
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "there is no GPU %q on this machine: %s", id, cure.SeeWorkers.Say())
}

// attach builds a worker for a ComfyUI that is there already: sketch, or else the one at url.
func (f *Fleet) attach(url string, sketch *comfyui.InProcess) (*worker, error) {
	if sketch != nil {
		url = sketch.URL()
	}
	w := &worker{id: f.nextID(), card: card{index: -1}, remote: !onThisMachine(url), sketch: sketch}
	return w, f.enlist(w, url, 1)
}

func (f *Fleet) nextID() cluster.WorkerID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.workerID(len(f.all))
}

// depotFor returns where a worker stores its results, or nil if this machine's own copy is enough.
func (f *Fleet) depotFor(w *worker, blobs blob.Store) transfer.Depot {
	n := f.node
	w.depot = &copies.Depot{Client: n.Client, Local: n.Blobs, Holders: n.Holders, FindHolders: n.FindHolders, HasHolders: n.HasHolders, Acks: f.cfg.BlobAck, Logger: f.cfg.Logger}
	switch {
	case !f.cfg.Has(cluster.Gateway):
		return transfer.LimitedDepot{Depot: w.depot, Slots: f.uploads}
	case f.cfg.BlobAck > 1:
		return transfer.LimitedDepot{Depot: transfer.Replicated{Here: transfer.Here{Blobs: blobs}, Replicate: w.depot.Replicate}, Slots: f.uploads}
	}
	return nil
}

// secondCopyProblems reports results that are waiting because of --blob-ack=2.
func (f *Fleet) secondCopyProblems() []reports.Wrong {
	if slices.ContainsFunc(f.everyone(), func(w *worker) bool { return w.depot != nil && w.depot.AwaitsSecondCopy() }) {
		return []reports.Wrong{{Kind: reports.WrongOneCopy}}
	}
	return nil
}

// enlist gives a worker its driver and enters it.
func (f *Fleet) enlist(w *worker, url string, share int) error {
	n := f.node
	work := n.Work()
	blobs := blob.Store(n.Blobs)
	if !n.Alone {
		blobs = n.Store() // an input may have come in at another gateway
	} else if n.Core.Mirror != nil {
		blobs = n.Core.Mirror.Direct() // or be offloaded
	}
	key, err := node.KeptKey(f.cfg.StateDir, roomsFile)
	if err != nil {
		return err
	}
	cfg := gpu.Config{
		ID: w.id, Node: n.Self.ID, URL: url, Queue: refreshingQueue{work, n}, Blobs: blobs, Deliver: work.Deliver, Secrets: work.Secrets, Publish: n.Links.Publish, Flush: n.Links.Flush, FlushAll: n.Links.FlushAll,
		Register: func(ctx context.Context, row models.Worker) error { return work.Register(ctx, row) }, Logger: f.cfg.Logger,
		Proxies: f.proxies.Make, LateProxies: n.AcceptsLateProxies, Key: key, TimesArchived: f.timesArchived, Version: f.cfg.FixedComfyUIVersion(), Share: share, Working: func() bool { return f.working(w) }, Patience: gpu.Patience{Stuck: f.cfg.NoProgress},
	}
	if f.paidWorkers > 0 {
		requireAdmission(&cfg, n)
	}
	if f.library != nil {
		cfg.Queue = wary{cfg.Queue, f.library}
		cfg.ModelDenied = func(model string) bool { return !f.stalled() && f.library.Denied(model) }
	}
	if f.cfg.Installs() {
		cfg.Version = "" // the workshop may have moved on
	}
	cfg.DynamicVRAMFailed = f.recordDynamicVRAMError(w)
	cfg.OthersHoldMemory = func() bool { return f.othersHoldMemory(w) }
	w.shareVRAM(&cfg)
	w.join(&cfg, n.Self.Name)
	cfg.Footage.Cache, cfg.DiskFull, cfg.ExpectsSpace = f.footage, f.diskFull, f.expectsSpace
	if w.process != nil || w.sketch != nil { // An attached ComfyUI may write to any disk.
		cfg.ComfyUIDiskLow = f.diskLow
	}
	if w.process != nil {
		cfg.Process, cfg.Dial, cfg.Workspaces = w.process, w.process.Dial, w.process.Workspaces()
		cfg.KilledForMemory = w.process.KilledForMemory
		cfg.Queue = privateOutputQueue{cfg.Queue, w.process}
	}
	if w.sketch != nil {
		cfg.Process, cfg.Workspaces = w.sketch, w.sketch.Workspaces()
	}
	if n.Core != nil {
		cfg.Await = f.await
	}
	cfg.Depot = f.depotFor(w, blobs)
	cfg.AwaitsSecondCopy = w.depot.AwaitsSecondCopy
	if w.gpu, err = gpu.New(cfg); err != nil {
		return err
	}
	if f.stalled() {
		w.gpu.Cordon(stalledKey, stalledReason)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if w.extra != nil {
		f.beside = append(f.beside, w)
		return nil
	}
	f.all = append(f.all, w)
	if f.leave != nil {
		w.gpu.Cordon(gpu.Leaving, f.leave.why)
	}
	return nil
}

// standing is what was said of the jobs that run.
func (f *Fleet) standing() (out []jobs.Event) {
	for _, w := range f.everyone() {
		out = append(out, w.gpu.Standing()...)
	}
	return out
}

// lookForGPU is how often a machine without a GPU is looked at again: a driver
// may come up late.
const lookForGPU = 30 * time.Second

// supervise starts a ComfyUI for each GPU, or several, and keeps them running
// until ctx ends. The workers end first: they give their jobs back.
func (f *Fleet) supervise(ctx context.Context) error {
	cards, users, err := f.survey(ctx)
	for err != nil {
		if errors.Is(err, errKeyExposed) {
			f.unavailable(err)
		} else {
			f.mu.Lock()
			f.trouble = err
			f.mu.Unlock()
			f.keeper.NoGPU(err) // This also logs it.
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(lookForGPU):
		}
		cards, users, err = f.survey(ctx)
	}
	f.mu.Lock()
	f.users, f.trouble = &users, nil
	f.mu.Unlock()
	f.planChecks(cards)
	f.keeper.Check = f.checkRelease(cards)
	base, err := f.keeper.SetUp(ctx)
	if err != nil {
		return nil // it tries until ctx ends
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var drivers, processes sync.WaitGroup
	defer processes.Wait()
	defer stop()
	for _, c := range cards {
		for range f.workersPerCard() {
			w := &worker{id: f.nextID(), card: c}
			err := f.launch(w, base, "", path.Base(string(w.id)))
			if err == nil {
				err = f.enlist(w, w.process.URL(), f.workersPerCard())
			}
			if err != nil {
				f.unavailable(err)
				break
			}
			processes.Go(func() { _ = w.process.Run(running) }) // ends with running only
			drivers.Go(func() { _ = w.gpu.Run(ctx) })
		}
	}
	f.keeper.Keep(ctx, base, machine{f, ctx.Done()})
	drivers.Wait()
	return nil
}

// unavailable notes why the role cannot work on this machine. Nothing else of
// the node minds.
func (f *Fleet) unavailable(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.trouble == nil || f.trouble.Error() != err.Error() {
		f.trouble = err
		f.log.Warn("the gpu role is unavailable", "why", err)
	}
}

// card is one GPU on which ComfyUI is started.
type card struct {
	index int       // -1 = not known
	env   []string  // which of them ComfyUI sees
	vram  *vram.GPU // nil unless several workers share it and its memory can be measured
}

// rooms is the folder with the working folders of the ComfyUIs that are started
// here. It lies beside the state folder, not in it: ComfyUI may not look in there.
func (f *Fleet) rooms() string { return f.cfg.Rooms() }

// survey finds the GPUs, and the users that shall run ComfyUI.
func (f *Fleet) survey(ctx context.Context) ([]card, sandbox.Users, error) {
	users, err := sandbox.FindUsers(f.cfg.ComfyUIUser)
	if err == nil && f.cfg.ProtectKey {
		err = f.protectKey(users)
	}
	if err == nil {
		err = sandbox.Clear(f.rooms()) // what an agent left that was killed would hold the ports and the GPUs
	}
	if err == nil {
		err = comfyui.RemoveCachedInputs(f.rooms())
	}
	if err != nil {
		return nil, users, err
	}
	if f.cfg.OnCPU() || runtime.GOOS == "darwin" {
		return []card{{index: -1}}, users, nil
	}
	all, tool, err := sensors.Reader{}.Read(ctx)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("%s found no GPUs", tool)
	}
	if err != nil {
		return nil, users, fmt.Errorf("%w (to run without a GPU, use --comfyui-args=--cpu)", err)
	}
	var out []card
	for nth, g := range all {
		env := []string{"CUDA_DEVICE_ORDER=PCI_BUS_ID", "CUDA_VISIBLE_DEVICES=" + strconv.Itoa(g.Index)}
		if tool == sensors.ROCm {
			env = []string{"HIP_VISIBLE_DEVICES=" + strconv.Itoa(g.Index)}
		}
		out = append(out, card{g.Index, env, f.shareGPU(nth, g)})
	}
	return out, users, nil
}

// freePort is the first from a port on that nobody has.
func freePort(port int) int {
	for ; port < 1<<16-1; port++ {
		ln, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err == nil {
			_ = ln.Close()
			break
		}
	}
	return port
}

// launch makes a worker's process, with a working folder of that name. It does not run yet.
func (f *Fleet) launch(w *worker, from install.Base, packs, room string) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.port = freePort(max(f.port+1, f.cfg.ComfyUIPort))
	workspaces := f.workspaces()
	workspaces.Strict = w.extra != nil && w.extra.Environment.Strict
	w.process, err = comfyui.New(comfyui.Config{
		Name: string(w.id), Dir: from.Dir, Python: from.Python, PackDir: packs, Args: strings.Fields(f.cfg.ComfyUIArgs), Port: f.port,
		Work: filepath.Join(f.rooms(), room), ModelDirs: f.cfg.ModelDirs, Workspaces: workspaces, Memory: f.memory, OptionalArg: f.dynamicVRAMFlag,
		Env: append(sandbox.Environment(os.Environ(), f.cfg.ComfyUIEnv), w.card.env...), Users: *f.users, Logger: f.cfg.Logger,
		Busy: func() bool { return slices.Contains(f.everyone(), w) && w.gpu.Busy() },
	})
	return err
}

// enoughWork is how much processor time between two looks is a sign of work, and
// idleLoad the load of a GPU, in per cent, that is none.
const (
	enoughWork = 500 * time.Millisecond
	idleLoad   = 5
)

// working reports whether something is seen to work behind a worker whose job
// shows no progress.
func (f *Fleet) working(w *worker) bool {
	f.mu.Lock()
	i := slices.IndexFunc(f.cards, func(g sensors.GPU) bool { return g.Index == w.card.index })
	busy := i >= 0 && f.cards[i].Load > idleLoad && time.Since(f.sensed) < time.Minute
	f.mu.Unlock()
	if busy || w.process == nil {
		return busy
	}
	now := w.process.Spent().Milliseconds()
	before := w.spent.Swap(now)
	return now < before && now > 0 || now-before > enoughWork.Milliseconds() // A new process counts from zero.
}

// The pace at which the cards are read.
const (
	senseEvery = 5 * time.Second
	senseLater = time.Minute // after a failure: a driver that hangs is not asked all the time
)

// sense reads the cards until ctx ends.
func (f *Fleet) sense(ctx context.Context) error {
	for {
		all, _, err := sensors.Reader{}.Read(ctx)
		if ctx.Err() != nil {
			return nil
		}
		pause := senseEvery
		f.mu.Lock()
		f.blind = ""
		switch {
		case errors.Is(err, sensors.ErrNone):
			pause = senseLater
		case err != nil:
			f.blind, pause = err.Error(), senseLater
		default:
			f.cards, f.sensed = all, time.Now()
		}
		f.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
	}
}

// gauge is a worker's card as it was read last.
func (f *Fleet) gauge(w *worker) (sensors.GPU, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.sensed) > senseLater {
		return sensors.GPU{}, false
	}
	if w.card.index < 0 && len(f.cards) == 1 && w.process == nil {
		return f.cards[0], true
	}
	for _, g := range f.cards {
		if g.Index == w.card.index {
			return g, true
		}
	}
	return sensors.GPU{}, false
}

// HasJob reports whether any of this node's workers has a job.
func (f *Fleet) HasJob() bool {
	return slices.ContainsFunc(f.everyone(), func(w *worker) bool { return w.gpu.Busy() })
}

func (f *Fleet) isReclaimed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.leave != nil && f.leave.forGood
}

// Rows is what this node's workers say of themselves; nothing without the role gpu.
func (f *Fleet) Rows() (out []status.Worker) {
	if f == nil || f.paidWorkers > 0 && f.node.CheckAdmitted() != nil {
		return nil
	}
	for _, w := range f.workers() {
		for _, o := range f.everyone() {
			if o.id == w.id && o.gpu.Busy() && !w.gpu.Busy() {
				w = o
			}
		}
		s := w.gpu.Status()
		row := status.Worker{
			ID: w.id, State: string(s.Phase), Since: s.Since.UnixMilli(), ComfyUI: s.Version, Device: s.Device,
			VRAM: s.VRAMTotal, VRAMFree: s.VRAMFree, Job: s.Job, Percent: -1, At: s.NodeID, Detail: s.Problem, Load: sensors.Unknown, Heat: sensors.Unknown, Frontend: s.Frontend,
		}
		f.row(w, &row)
		if s.Progress.Stage.Activity != "" {
			row.Percent, row.Stage = s.Progress.Percent, s.Progress.Stage
		}
		out = append(out, row)
	}
	if len(out) == 0 {
		out = append(out, f.absent())
	}
	return out
}

// roomsFile holds what the names of people's folders at this node's ComfyUIs are
// made with. Who has it can name them all.
const roomsFile = "rooms-key"
