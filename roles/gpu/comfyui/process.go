package comfyui

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// Phase is what a process is doing.
type Phase string

// The phases.
const (
	Booting   Phase = "booting"
	Importing Phase = "importing nodes"
	Ready     Phase = "ready"
	Again     Phase = "starting again" // it has ended and is started after a pause
	Looping   Phase = "crash loop"     // it ends again and again; still tried, once a minute
	Stopping  Phase = "stopping"
	Stopped   Phase = "stopped" // by a person
)

// Phases lists them.
func Phases() []Phase {
	return []Phase{Booting, Importing, Ready, Again, Looping, Stopping, Stopped}
}

// State is a process at a moment, for pages.
type State struct {
	Phase   Phase
	Since   time.Time
	Problem string // why it does not run, in a sentence
	// OutOfMemory reports that the last run was killed for lack of system memory, or may have been.
	OutOfMemory bool
	PID         int // 0 = it does not run
	Starts      int // since this agent began
	// Lacks are custom nodes that could not be imported; the rest works.
	Lacks []string
	// Unlisted says that model files are not found by ComfyUI.
	Unlisted string
	GPUCheck GPUCheck
	// OptionalArg is the Config.OptionalArg that it was last started with, or "".
	OptionalArg string
	// LoopProblem is the Problem of a crash loop. It is kept through further starts, until one succeeds.
	LoopProblem string
}

// Config of a Process.
type Config struct {
	Name      string // for logs
	Dir       string // ComfyUI's folder, with main.py. Required
	Python    string // "" = the folder's own venv, else python3
	Args      []string
	Port      int      // on 127.0.0.1. Required
	Work      string   // this process's own inputs, outputs and temporary files. Required
	ModelDirs []string // folders with checkpoints/, loras/ and so on
	PackDir   string   // a further folder of custom nodes, "" = none
	Env       []string // KEY=value; no secrets of the agent's
	Users     sandbox.Users
	// OptionalArg returns a --disable flag, or "". It is called at each start, and the flag is passed only if
	// this version of ComfyUI accepts it. It may be nil.
	OptionalArg func() string
	// Workspaces gives each job a private folder. With nil, all jobs share the folders in Work.
	Workspaces *Workspaces
	// Memory is the limit that it shares with the machine's other ComfyUIs; nil for none.
	Memory *MemoryPool
	// Busy reports whether a job is there: then a silent ComfyUI is left alone.
	Busy   func() bool
	Logger *slog.Logger // nil discards
	Pace   Pace
}

// Pace is how long a process is waited for. A zero field has the standard value.
type Pace struct {
	Probe    time.Duration // between two looks whether it answers: 0.3 s, later 5 s
	Patience time.Duration // a start may print nothing for so long: 10 min
	Deaf     time.Duration // a ready ComfyUI without a job may be silent for so long: 2 min
	Polite   time.Duration // between SIGTERM and SIGKILL: 5 s
	Backoff  time.Duration // the first pause before a start: 0.5 s, doubled up to 1 min
	Steady   time.Duration // ready for so long, it counts as well: 1 min
	Settle   time.Duration // a GPU error that is common after booting may last for so long: 90 s
}

func (p *Pace) fill() {
	for _, f := range []struct {
		value    *time.Duration
		standard time.Duration
	}{
		{&p.Probe, 300 * time.Millisecond},
		{&p.Patience, 10 * time.Minute},
		{&p.Deaf, 2 * time.Minute},
		{&p.Polite, 5 * time.Second},
		{&p.Backoff, 500 * time.Millisecond},
		{&p.Steady, time.Minute},
		{&p.Settle, 90 * time.Second},
	} {
		if *f.value == 0 {
			*f.value = f.standard
		}
	}
}

// What makes a crash loop: so many ends in so long a time, none after a steady run.
const (
	loopEnds   = 4
	loopWithin = 10 * time.Minute
	maxPause   = time.Minute
)

// Process is one ComfyUI. All methods but Run may be called at any time.
type Process struct {
	cfg    Config
	log    *slog.Logger
	client *client.Client
	host   *workspace.Host // nil without workspaces
	out    ring
	public publicOutput
	user   atomic.Pointer[sandbox.User] // nil = this agent's own, or not chosen yet

	checker gpuChecker

	mu     sync.Mutex
	state  State
	wanted bool
	next   string                  // the folder of its next start, "" = the same
	end    context.CancelCauseFunc // of the run that is on; nil when none is
	spoke  time.Time               // when it last printed something
	ends   []time.Time             // of runs that were not steady
	kick   chan struct{}           // one token: do not wait any longer

	memoryKills []memoryKill // the most recent ones
	accepted    []string     // the result of probeArguments at the last start
}

// New checks the configuration. Nothing is started before Run.
func New(cfg Config) (*Process, error) {
	if cfg.Dir == "" || cfg.Port == 0 || cfg.Work == "" {
		return nil, errors.New("could not start ComfyUI: an installation folder, a port and a working folder are required")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Busy == nil {
		cfg.Busy = func() bool { return false }
	}
	cfg.Pace.fill()
	if cfg.Python == "" {
		cfg.Python = FindPython(cfg.Dir)
	}
	p := &Process{cfg: cfg, log: cfg.Logger.With("component", "comfyui", "worker", cfg.Name), wanted: true, kick: make(chan struct{}, 1)}
	var err error
	if p.client, err = client.New(client.Config{BaseURL: p.URL(), Dial: p.Dial}); err != nil {
		return nil, err
	}
	if cfg.Workspaces != nil {
		p.host = p.newHost()
	}
	p.state = State{Phase: Booting, Since: time.Now()}
	return p, nil
}

// FindPython looks for the environment that people make beside ComfyUI.
func FindPython(dir string) string {
	for _, venv := range []string{".venv", "venv"} {
		if path := filepath.Join(dir, venv, "bin", "python"); exists(path) {
			return path
		}
	}
	return "python3"
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// URL is where ComfyUI answers when it is ready.
func (p *Process) URL() string { return fmt.Sprintf("http://127.0.0.1:%d", p.cfg.Port) }

// State says how the process is.
func (p *Process) State() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.state
	s.Lacks = append([]string(nil), s.Lacks...)
	return s
}

// Alive reports whether the process runs, ready or not.
func (p *Process) Alive() bool { return p.State().PID != 0 }

// Generation numbers the run that is on, 0 when it does not run.
func (p *Process) Generation() int {
	s := p.State()
	if s.PID == 0 {
		return 0
	}
	return s.Starts
}

// Tail is what it printed last, of earlier runs too: at most n lines, all for n <= 0.
func (p *Process) Tail(n int) []Line { return p.out.tail(n) }

// Restart ends the process, politely at first, and starts it again. It also
// starts one that was stopped, and ends the pause of a crash loop.
func (p *Process) Restart(why string) { p.want(true, why) }

// Move restarts it from another folder, with the Python in there.
func (p *Process) Move(dir string) {
	p.mu.Lock()
	p.next = dir
	p.mu.Unlock()
	p.want(p.isWanted(), "switched to "+filepath.Base(dir))
}

// Stop ends the process until Start or Restart.
func (p *Process) Stop(why string) { p.want(false, why) }

// Start starts a process that was stopped, or is about to be, now.
func (p *Process) Start() {
	p.mu.Lock()
	running := p.end != nil && p.wanted // one that is being stopped is not
	p.mu.Unlock()
	if !running {
		p.want(true, "")
	}
}

func (p *Process) want(on bool, why string) {
	p.mu.Lock()
	p.wanted, p.ends = on, nil
	end := p.end
	p.mu.Unlock()
	if why != "" {
		p.say("-- " + why)
	}
	if end != nil {
		end(&asked{why})
	}
	select {
	case p.kick <- struct{}{}:
	default:
	}
}

// asked is the end of a run that somebody wanted.
type asked struct{ why string }

func (a *asked) Error() string { return a.why }

// say adds a line of our own to what the process prints.
func (p *Process) say(text string) { p.out.add("[comfyume] " + text) }

func (p *Process) note(change func(*State)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.state.Phase
	change(&p.state)
	switch p.state.Phase {
	case Looping:
		p.state.LoopProblem = p.state.Problem
	case Ready, Stopped:
		p.state.LoopProblem = ""
	}
	if p.state.Phase != before {
		p.state.Since = time.Now()
	}
}

// Run keeps the process running until ctx ends; then it has ended too.
func (p *Process) Run(ctx context.Context) error {
	defer func() { p.user.Load().Release() }()
	defer p.closeWorkspaces()
	pause := p.cfg.Pace.Backoff
	for ctx.Err() == nil {
		if !p.isWanted() {
			p.note(func(s *State) { s.Phase, s.PID, s.Problem = Stopped, 0, "stopped manually" })
			p.rest(ctx, 0)
			continue
		}
		steady, err := p.once(ctx)
		var by *asked
		if ctx.Err() == nil && !errors.As(err, &by) {
			err = p.reviewFailedStart(ctx, err)
		}
		if ctx.Err() != nil {
			break
		}
		if errors.As(err, &by) {
			pause = p.cfg.Pace.Backoff
			p.log.Info("stopped ComfyUI", "why", by.why)
			continue
		}
		if steady {
			pause = p.cfg.Pace.Backoff
		}
		p.failed(steady, err)
		p.rest(ctx, pause)
		pause = min(2*pause, maxPause)
	}
	p.note(func(s *State) { s.Phase, s.PID = Stopped, 0 })
	return nil
}

func (p *Process) isWanted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wanted
}

// rest waits for a while, without end if d is 0, or until somebody asks for
// something.
func (p *Process) rest(ctx context.Context, d time.Duration) {
	var due <-chan time.Time
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-ctx.Done():
	case <-due:
	case <-p.kick:
	}
}

// failed notes the end of a run that nobody asked for.
func (p *Process) failed(steady bool, err error) {
	p.mu.Lock()
	now := time.Now()
	if steady {
		p.ends = nil
	}
	p.ends = append(p.ends, now)
	recent := 0
	for _, at := range p.ends {
		if now.Sub(at) < loopWithin {
			recent++
		}
	}
	p.mu.Unlock()
	p.say(err.Error())
	p.log.Warn("ComfyUI exited or failed to start; retrying", "err", err)
	p.note(func(s *State) {
		s.Phase, s.PID, s.Problem = Again, 0, err.Error()
		_, s.OutOfMemory = errors.AsType[outOfMemoryError](err)
		if recent >= loopEnds {
			s.Phase = Looping
		}
	})
}
