package software

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// Check starts an installation and tests it.
type Check func(context.Context, install.Base) error

// releases is the part of an install.Installer that installs ComfyUI itself.
type releases interface {
	Releases(context.Context) ([]string, error)
	Release(context.Context, operations.Pinned, install.Tell) (install.Installed, error)
	HasRelease() bool
}

// leaderPatience is how long a machine waits for orders before it installs without them.
const leaderPatience = 20 * time.Second

// target returns what this machine should run. Its version is "" if the workshop has not chosen one.
// The instructor's choice comes first, then the machine's setting, then the workshop's default.
// The caller holds k.mu.
func (k *Keeper) target() operations.Pinned {
	o := cmp.Or(k.orders, &operations.Orders{MayChoose: true})
	version := cmp.Or(o.Version, k.cfg.FixedComfyUIVersion(), o.Default)
	if version == "" && !o.MayChoose {
		version = install.LegacyDefault
	}
	return operations.FindPin(o.Pins, version)
}

func (k *Keeper) currentTarget() (pin operations.Pinned) {
	k.locked(func() { pin = k.target() })
	return pin
}

// awaitOrders waits for the leader's first answer. A machine that has nothing installed, or has a
// version of its own, stops waiting after a while; any other would be guessing the workshop's version.
func (k *Keeper) awaitOrders(ctx context.Context) {
	began := time.Now()
	for {
		answered := false
		k.locked(func() { answered = k.orders != nil })
		impatient := time.Since(began) > leaderPatience && (k.cfg.FixedComfyUIVersion() != "" || !k.releases.HasRelease())
		if answered || impatient || !Rest(ctx, 200*time.Millisecond) {
			return
		}
	}
}

// installFirst installs the ComfyUI with which this machine starts.
func (k *Keeper) installFirst(ctx context.Context, tell install.Tell) (install.Installed, error) {
	k.awaitOrders(ctx)
	if ctx.Err() != nil {
		return install.Installed{}, ctx.Err()
	}
	if k.currentTarget().Version == "" {
		installed, fallback, err := k.choose(ctx, tell)
		k.locked(func() { k.report.Fallback = fallback })
		if err != nil || k.currentTarget().Version == "" { // else another machine was faster
			return installed, err
		}
	}
	return k.releases.Release(ctx, k.currentTarget(), tell)
}

func baseOf(i install.Installed) install.Base {
	return install.Base{Dir: i.Dir, Python: install.PythonOf(i.Dir)}
}

// InstallForImage installs the configured version, or the newest, without starting it.
func InstallForImage(ctx context.Context, cfg *config.Config, tell install.Tell) (err error) {
	in, version := Installer(cfg), cfg.FixedComfyUIVersion()
	if version == "" {
		if version, err = in.Newest(ctx); err != nil {
			return fmt.Errorf("could not find the newest ComfyUI release: %w", err)
		}
	}
	_, err = in.ComfyUI(ctx, version, tell)
	return err
}
