package comfyui

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

// InProcessConfig configures an InProcess. All fields are required.
type InProcessConfig struct {
	// Work is the server's own folder. Its parent must hold nothing but such folders.
	Work string
	// URL is the server's address, which stays the same when it restarts.
	URL string
	// Open creates a server that implements the workspace hook's routes, and finds each job's files
	// in jobDir. The returned function serves until its context ends or the server fails.
	Open   func(jobDir string) (serve func(context.Context) error, err error)
	Logger *slog.Logger
}

// InProcess supervises a substitute for ComfyUI that runs inside the agent. Like a Process, it has
// workspaces, can be restarted, and starts again when it fails.
type InProcess struct {
	cfg   InProcessConfig
	host  *workspace.Host
	serve func(context.Context) error // used by Run

	mu     sync.Mutex
	starts int
	stop   context.CancelFunc // nil while the server is not running
}

// reopenPause is the wait after a server could not be created again.
const reopenPause = 500 * time.Millisecond

// NewInProcess creates the server, which responds once Run is called.
func NewInProcess(cfg InProcessConfig) (*InProcess, error) {
	work, err := filepath.Abs(cfg.Work)
	if err != nil {
		return nil, err
	}
	comfyUI, err := client.New(client.Config{BaseURL: cfg.URL, Logger: cfg.Logger})
	if err != nil {
		return nil, err
	}
	cfg.Work = work
	p := &InProcess{cfg: cfg, host: workspace.New(workspace.Config{Work: work, Machine: filepath.Dir(work), Client: comfyUI, Logger: cfg.Logger})}
	if err := p.open(); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *InProcess) open() error {
	noCode := filepath.Join(p.cfg.Work, "code") // never created: there are no Python files or node packs to copy
	err := p.host.Reset(workspace.Launch{Dir: noCode, UID: os.Geteuid(), GID: os.Getegid(), InProcess: true})
	if err != nil {
		return fmt.Errorf("could not prepare the workspaces: %w", err)
	}
	p.host.Started(childless{})
	p.serve, err = p.cfg.Open(p.host.JobDir())
	return err
}

// Run keeps the server running until ctx ends, then deletes the workspaces.
func (p *InProcess) Run(ctx context.Context) error {
	for {
		if err := p.serveOnce(ctx); err != nil {
			p.cfg.Logger.Warn("the built-in ComfyUI substitute stopped; restarting it", "err", err)
		}
		if !p.reopen(ctx) {
			break
		}
	}
	if err := p.host.Close(); err != nil {
		p.cfg.Logger.Warn("could not delete the workspaces; they will be deleted at the next start", "err", err)
	}
	return nil
}

func (p *InProcess) serveOnce(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	p.mu.Lock()
	p.starts, p.stop = p.starts+1, stop
	p.mu.Unlock()
	err := p.serve(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stop = nil
	return err
}

// reopen retries until it has created a server. It returns false if ctx ends first.
func (p *InProcess) reopen(ctx context.Context) bool {
	for ctx.Err() == nil {
		err := p.open()
		if err == nil {
			return true
		}
		p.cfg.Logger.Warn("could not restart the built-in ComfyUI substitute; retrying", "err", err)
		select {
		case <-time.After(reopenPause):
		case <-ctx.Done():
		}
	}
	return false
}

// URL returns the server's address.
func (p *InProcess) URL() string { return p.cfg.URL }

// Workspaces returns the manager of the server's workspaces.
func (p *InProcess) Workspaces() *workspace.Host { return p.host }

// Generation numbers the running server. It is 0 while there is none.
func (p *InProcess) Generation() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stop == nil {
		return 0
	}
	return p.starts
}

// Restart stops the server, which Run then starts again. It does not wait.
func (p *InProcess) Restart(why string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stop != nil {
		p.cfg.Logger.Warn(why)
		p.stop()
	}
}

// childless is a server whose jobs start no processes that could outlast them.
type childless struct{}

func (childless) Children() []int                          { return nil }
func (childless) EndChildren(context.Context, []int) error { return nil }
