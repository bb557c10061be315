// Package software keeps a GPU machine's software as the workshop wants it: ComfyUI's version, one on trial,
// environments of custom nodes. It promises that what runs goes on until what replaces it has started, and
// that what failed is tried again and reported with its last lines. It refuses to decide what is wanted.
package software

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// Keeper is that of one machine.
type Keeper struct {
	// Check tests the newest release before a new workshop adopts it. Set it before calling SetUp.
	Check Check

	releases releases
	cfg      *config.Config
	log      *slog.Logger
	in       *install.Installer
	leader   func(context.Context, operations.Report) (operations.Orders, error)

	mu        sync.Mutex
	orders    *operations.Orders // nil until the leader has answered
	report    operations.Report
	since     map[string]time.Time // of each task's phase
	failedAt  map[string]time.Time // when that phase first failed
	base      install.Base
	installed install.Installed                   // what base is, if the agent installed it
	folders   map[string]string                   // that tasks use
	working   map[install.Base][][]operations.Pin // lists of packs that have started

	failedStarts []status.Line
}

// Installer is that of a machine with these settings.
func Installer(cfg *config.Config) *install.Installer {
	return &install.Installer{
		Dir: filepath.Join(cfg.Rooms(), "software"), Source: cfg.ComfyUISource, Python: cfg.ComfyUIPython, Index: cfg.PackageIndex, Share: cfg.Share, Logger: cfg.Logger,
		User: cfg.ComfyUIUser, Hidden: append(cfg.KeepFolders(), cfg.StateDir),
	}
}

// New does nothing yet. Run must run while SetUp and then Keep are called.
func New(cfg *config.Config, leader func(context.Context, operations.Report) (operations.Orders, error)) *Keeper {
	in := Installer(cfg)
	return &Keeper{
		cfg: cfg, log: cfg.Logger.With("component", "software"), in: in, releases: in, leader: leader, since: map[string]time.Time{}, folders: map[string]string{},
		working: map[install.Base][][]operations.Pin{},
		report:  operations.Report{Installs: cfg.Installs(), FetchesSources: true, Tasks: map[string]operations.Progress{}},
	}
}

// Rest waits, and reports whether ctx goes on.
func Rest(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func (k *Keeper) locked(do func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	do()
}

// Run reports to the leader until ctx ends. Without one, the last orders hold.
func (k *Keeper) Run(ctx context.Context) error {
	for Rest(ctx, time.Second) {
		var r operations.Report
		k.locked(func() {
			r = k.report
			r.Tasks = maps.Clone(r.Tasks)
			for key, p := range r.Tasks {
				p.Seconds = int64(time.Since(k.since[key]).Seconds())
				r.Tasks[key] = p
			}
		})
		soon, cancel := context.WithTimeout(ctx, 10*time.Second)
		if orders, err := k.leader(soon, r); err == nil {
			k.locked(func() { k.orders = &orders })
		}
		cancel()
	}
	return nil
}

// tell notes a task's phases. A failure stays in sight until a new try has got past it.
func (k *Keeper) tell(key string) install.Tell {
	return func(phase operations.Phase) {
		k.mu.Lock()
		defer k.mu.Unlock()
		was, all := k.report.Tasks[key], operations.Phases()
		if was.Phase == phase || was.Failed && slices.Index(all, phase) < slices.Index(all, was.Phase) {
			return
		}
		k.report.Tasks[key], k.since[key] = operations.Progress{Phase: phase}, time.Now()
		k.log.Info("software setup progress", "task", key, "phase", phase)
	}
}

// failed notes why a task does not get on, and reports whether trying again may help.
func (k *Keeper) failed(key string, err error) (passes bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.report.Tasks[key]
	p := operations.Progress{Phase: cmp.Or(was.Phase, operations.Libraries), Failed: true, Lines: install.Last(err.Error())}
	if k.failedAt == nil {
		k.failedAt = map[string]time.Time{}
	}
	if !was.Failed {
		k.failedAt[key] = time.Now()
	}
	p.FailingSeconds = int64(time.Since(k.failedAt[key]).Seconds())
	p.Unwritable = errors.Is(err, errUnwritableShare)
	if f, ok := errors.AsType[*install.Failure](err); ok {
		p.Blames, p.Faults = f.Blames, f.Faults
	}
	k.report.Tasks[key] = p
	level := slog.LevelWarn
	if p.Phase == operations.Driver && k.cfg.Dev && k.cfg.Installs() { // Package localsetup prints it, with advice.
		level = slog.LevelInfo
	}
	if !was.Failed || p.Phase == operations.Driver && !slices.Equal(was.Lines, p.Lines) {
		k.log.Log(context.Background(), level, "software setup failed", "task", key, "phase", p.Phase, "err", err)
	}
	return p.Blames == "" || p.Phase == operations.Download // a missing repository can come back
}

// insist does a task until it works, cannot, or ctx ends.
func (k *Keeper) insist(ctx context.Context, key string, do func(install.Tell) error) {
	for pause := 2 * time.Second; ; pause = min(2*pause, 2*time.Minute) {
		if err := do(k.tell(key)); err == nil || ctx.Err() != nil || !k.failed(key, err) || !Rest(ctx, pause) {
			return
		}
	}
}
